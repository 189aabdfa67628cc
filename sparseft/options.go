package sparseft

import (
	"cmp"
	"fmt"
	"math"
	"strings"
)

// Method is a way to fine-tune.
type Method string

// The methods.
const (
	SpIELAG      Method = "spiel-ag"      // sparse, support grown by accumulated gradients, AdamW
	SpIELMA      Method = "spiel-ma"      // sparse, support grown by SM3's momentum approximation, SM3
	StaticRandom Method = "static-random" // sparse, support drawn once, AdamW
	StaticGrad   Method = "static-grad"   // sparse, support at the largest gradients of the first step, AdamW
	LoRA         Method = "lora"          // low rank, AdamW
	DSEE         Method = "dsee"          // low rank plus static sparse, AdamW
	Full         Method = "full"          // every weight, AdamW
	Scales       Method = "scales"        // the scales of quantized weights, AdamW
)

// Methods lists all methods.
var Methods = []Method{SpIELAG, SpIELMA, StaticRandom, StaticGrad, LoRA, DSEE, Full, Scales}

// Dense reports whether the method changes all weights of a matrix without a rank or a budget.
func (m Method) Dense() bool { return m == Full || m == Scales }

// Policy is a schedule of a rate over the steps.
type Policy string

// Policies of learning and reselection rates.
const (
	Constant Policy = "constant" // for the learning rate only
	Linear   Policy = "linear"
	Cosine   Policy = "cosine"
)

// Support determines which weights of a pruned tensor may change.
type Support string

// Supports.
const (
	Restricted Support = "restricted" // only weights in the mask: zeros and N:M patterns are preserved
	Free       Support = "free"       // also as many others as the target's Regrow allows
)

// Candidates selects the gradient that determines the candidates for growth at the start of a
// window.
type Candidates string

// Candidate gradients. They are the same if a step has one microbatch.
const (
	// FirstStep is the gradient of the whole first step, so the choice does not depend on how a
	// batch is split into microbatches. It is summed densely, which takes 4 bytes for each weight
	// of the targets during that step.
	FirstStep Candidates = "first-step"
	// FirstMicrobatch is the gradient of the first microbatch, as in the reference implementation.
	// It is dense only in blocks of rows.
	FirstMicrobatch Candidates = "first-microbatch"
)

// LowRankMode determines how the low-rank product of [LoRA] and [DSEE] applies to a pruned tensor.
type LowRankMode string

// Low-rank modes.
const (
	// W + sBA + S: the factors are stored beside the model; merged, they fill its zeros
	Unmerged     LowRankMode = "unmerged"
	MergedMasked LowRankMode = "merged-masked" // (W + sBA + S)⊙M: trained as it is deployed
)

// Options are the options of a training, constant while it runs.
type Options struct {
	Method Method `json:"method"`
	Seed   uint64 `json:"seed"`
	Base   string `json:"base,omitempty"` // digest of the model that training starts from

	// The budget of trainable weights of the sparse methods and, where Rank is 0, of LoRA:
	// NumTunableWeights, or Density (above 0, at most 1) times ModelParameters, the number of all
	// parameters of the model, embeddings included. It is split over the targets by their sizes: k
	// = ⌊budget·|W|/Σ|W|⌋.
	Density           float64 `json:"density,omitempty"`
	NumTunableWeights int64   `json:"num_tunable_weights,omitempty"`
	ModelParameters   int64   `json:"model_parameters,omitempty"`

	Steps        int    `json:"max_steps"`                   // optimizer steps, 1 or more
	Accumulation int    `json:"gradient_accumulation_steps"` // microbatches in a step, 1 or more
	Warmup       int    `json:"warmup_steps"`                // steps in which the learning rate rises linearly from 0
	Stable       int    `json:"num_stable_steps,omitempty"`  // steps after the warmup before the scheduler lowers the rate
	Scheduler    Policy `json:"lr_scheduler_type"`

	LearningRate float64 `json:"learning_rate"` // above 0, below 10
	Beta1        float64 `json:"adam_beta1"`    // 0 or more, below 1
	Beta2        float64 `json:"adam_beta2"`    // 0 or more, below 1
	// 1e-12 to 1; added to √v before bias correction (Adam), to ν under the root (SM3)
	Epsilon float64 `json:"epsilon"`
	// decoupled, applied to the deltas: weights decay towards their values before training
	WeightDecay float64 `json:"weight_decay"`

	ReselectionSteps int `json:"reselection_steps"` // S: steps between reselections
	// γ: reselections follow steps γ, S+γ, 2S+γ, …; 1 to S-1
	SelectionAccumulationSteps int        `json:"selection_accumulation_steps"`
	InitialReselectionRate     float64    `json:"initial_reselection_rate"` // r0: initial share of weights replaced; 0 to 1
	ReselectionRatePolicy      Policy     `json:"reselection_rate_policy"`
	Candidates                 Candidates `json:"candidates"`
	CandidateFactor            int        `json:"candidate_factor"` // candidates for each trainable weight; 1 as published
	// whether growth may move budget between tensors; false as published
	CrossTensor bool `json:"cross_tensor"`

	Support Support `json:"support"`

	Rank    int         `json:"r,omitempty"`          // rank of LoRA and DSEE
	Alpha   float64     `json:"lora_alpha,omitempty"` // the product is scaled by Alpha/Rank
	LowRank LowRankMode `json:"low_rank,omitempty"`
	Omega   Method      `json:"omega,omitempty"` // support of DSEE's sparse part: static-grad or static-random

	// Divergence stops a training when its loss, averaged over about ten steps, exceeds the lowest
	// such average so far by this factor. 0: never.
	Divergence float64 `json:"divergence"`
}

// Defaults returns the published options of a method, with learning rates for models of about 100M
// parameters. The caller sets the budget, Steps and the fields that identify the run.
func Defaults(m Method) Options {
	o := Options{
		Method: m, Accumulation: 1, Scheduler: Linear, LearningRate: 1e-4, Beta1: 0.9, Beta2: 0.999, Epsilon: 1e-6,
		ReselectionSteps: 20, SelectionAccumulationSteps: 5, InitialReselectionRate: 0.2, ReselectionRatePolicy: Linear,
		Candidates: FirstStep, CandidateFactor: 1, Support: Restricted, Divergence: 3,
	}
	switch m {
	case SpIELMA:
		o.LearningRate, o.Epsilon = 1e-3, 1e-8
	case LoRA, DSEE:
		o.Rank, o.Alpha, o.LowRank = 8, 16, Unmerged
	}
	if m == DSEE {
		o.Omega = StaticGrad
	}
	return o
}

// OptionError is the error of an option, or of what a training cannot do with it.
type OptionError struct {
	Option  string // its name in the JSON of [Options], such as learning_rate
	Problem string // what is said of it, such as "is 20, want 0 to 10"
}

func (e *OptionError) Error() string { return "sparseft: " + e.Option + " " + e.Problem }

// invalid returns an [OptionError].
func invalid(option, format string, args ...any) error {
	return &OptionError{Option: option, Problem: fmt.Sprintf(format, args...)}
}

// between returns an error unless low ≤ v ≤ high.
func between[T int | int64 | float64](option string, v, low, high T) error {
	if v >= low && v <= high {
		return nil
	}
	return invalid(option, "is %v, want %v to %v", v, low, high)
}

// atLeast returns an error unless low ≤ v < 2^31.
func atLeast(option string, v, low int) error {
	if v < low {
		return invalid(option, "is %d, want at least %d", v, low)
	}
	return between(option, v, low, math.MaxInt32)
}

// positive returns an error unless 0 < v ≤ high.
func positive(option string, v, high float64) error {
	switch {
	case v > 0 && v <= high:
		return nil
	case v == 0:
		return invalid(option, "is 0, want more than 0 and at most %.0f", high)
	}
	return invalid(option, "is %v, want 0 to %.0f", v, high)
}

// below1 returns an error unless 0 ≤ v < 1.
func below1(option string, v float64) error {
	if v >= 0 && v < 1 {
		return nil
	}
	return invalid(option, "is %v, want at least 0 and less than 1", v)
}

// Check returns an [OptionError] for the first invalid option.
func (o Options) Check() error {
	checks := []error{
		oneOf("method", o.Method, Methods...),
		atLeast("max_steps", o.Steps, 1),
		atLeast("gradient_accumulation_steps", o.Accumulation, 1),
		atLeast("warmup_steps", o.Warmup, 0),
		atLeast("num_stable_steps", o.Stable, 0),
		oneOf("lr_scheduler_type", o.Scheduler, Constant, Linear, Cosine),
		positive("learning_rate", o.LearningRate, 10),
		below1("adam_beta1", o.Beta1),
		below1("adam_beta2", o.Beta2),
		between("epsilon", o.Epsilon, 1e-12, 1),
		oneOf("candidates", o.Candidates, FirstStep, FirstMicrobatch),
		between("candidate_factor", o.CandidateFactor, 1, 1024),
		oneOf("support", o.Support, Restricted, Free),
	}
	if !(o.WeightDecay >= 0 && o.WeightDecay <= 1/o.LearningRate) {
		checks = append(checks, invalid("weight_decay", "is %v, want 0 to %.4g (1 divided by the learning rate)", o.WeightDecay, 1/o.LearningRate))
	}
	if !(o.Divergence >= 0 && o.Divergence <= math.MaxFloat64) {
		checks = append(checks, invalid("divergence", "is %v, want at least 0", o.Divergence))
	}
	if o.reselects() {
		checks = append(checks,
			atLeast("reselection_steps", o.ReselectionSteps, 2),
			between("selection_accumulation_steps", o.SelectionAccumulationSteps, 1, o.ReselectionSteps-1),
			between("initial_reselection_rate", o.InitialReselectionRate, 0, 1),
			oneOf("reselection_rate_policy", o.ReselectionRatePolicy, Linear, Cosine))
		// After a single step there is nothing to select for.
		if o.Steps <= o.SelectionAccumulationSteps && (o.Steps > 1 || o.SelectionAccumulationSteps == 1) {
			checks = append(checks, invalid("selection_accumulation_steps", "is %d: a training of %d steps never reselects its weights; want fewer, or method %s, which selects once",
				o.SelectionAccumulationSteps, o.Steps, StaticGrad))
		}
	} else if o.CrossTensor {
		checks = append(checks, invalid("cross_tensor", "moves the budget when the support is reselected, which %s does not", o.Method))
	}
	if o.lowRank() {
		checks = append(checks,
			atLeast("r", o.Rank, 0),
			positive("lora_alpha", o.Alpha, 1e6),
			oneOf("low_rank", o.LowRank, Unmerged, MergedMasked))
		if o.Method == DSEE {
			checks = append(checks, atLeast("r", o.Rank, 1), oneOf("omega", o.Omega, StaticGrad, StaticRandom))
		}
	}
	if o.budgeted() {
		switch {
		case o.NumTunableWeights != 0 && o.Density != 0:
			checks = append(checks, fmt.Errorf("sparseft: both density and num_tunable_weights are given"))
		case o.NumTunableWeights != 0:
			checks = append(checks, between("num_tunable_weights", o.NumTunableWeights, 1, 1<<52))
		default:
			checks = append(checks, positive("density", o.Density, 1), between("model_parameters", o.ModelParameters, 1, 1<<52))
		}
	}
	return cmp.Or(checks...)
}

// reselects reports whether the support changes during training.
func (o Options) reselects() bool { return o.Method == SpIELAG || o.Method == SpIELMA }

// lowRank reports whether the method trains low-rank factors.
func (o Options) lowRank() bool { return o.Method == LoRA || o.Method == DSEE }

// budgeted reports whether the number of trainable weights comes from the budget.
func (o Options) budgeted() bool {
	return !o.Method.Dense() && (o.Method != LoRA || o.Rank == 0)
}

// oneOf returns an error if v is not one of the values of an option.
func oneOf[T ~string](name string, v T, values ...T) error {
	var names []string
	for _, known := range values {
		if v == known {
			return nil
		}
		names = append(names, string(known))
	}
	last := len(names) - 1
	return invalid(name, "is %q, want %s or %s", v, strings.Join(names[:last], ", "), names[last])
}
