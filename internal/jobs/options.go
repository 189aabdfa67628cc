package jobs

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/nas"
	"github.com/paretopress/paretopress/sparseft"
)

// Options returns the trainer's options. Fields that the job leaves zero get the defaults of the
// method. digest is the SHA-256 of the model, parameters the number of its parameters.
func (j Training) Options(digest string, parameters int64) (sparseft.Options, error) {
	if !slices.Contains(sparseft.Methods, sparseft.Method(j.Method)) {
		return sparseft.Options{}, fault.Job("--method: %q is not one of %v", j.Method, sparseft.Methods)
	}
	o := sparseft.Defaults(sparseft.Method(j.Method))
	o.Seed, o.Base, o.Steps, o.Accumulation, o.Warmup = j.Seed, digest, j.Steps, j.Accumulation, j.Warmup
	o.Density, o.NumTunableWeights, o.CrossTensor, o.WeightDecay = j.Density, j.Params, j.CrossTensor, j.WeightDecay
	if o.Density != 0 {
		o.ModelParameters = parameters
	}
	if o.Method == sparseft.LoRA && (j.Density != 0 || j.Params != 0) {
		o.Rank = 0 // unless it is given, the budget determines it
	}
	o.Rank, o.Alpha, o.LearningRate = cmp.Or(j.Rank, o.Rank), cmp.Or(j.Alpha, o.Alpha), cmp.Or(j.LearningRate, learningRate(o.Method, parameters))
	o.Scheduler, o.Support, o.LowRank = cmp.Or(sparseft.Policy(j.Scheduler), o.Scheduler), cmp.Or(sparseft.Support(j.Support), o.Support), cmp.Or(sparseft.LowRankMode(j.LowRank), o.LowRank)
	if o.Support == sparseft.Free && slices.Contains([]sparseft.Method{sparseft.LoRA, sparseft.DSEE, sparseft.Full, sparseft.Scales}, o.Method) {
		return o, fault.Job("--support %s: %s does not select individual weights to train; use a sparse method such as %s", o.Support, o.Method, sparseft.SpIELAG)
	}
	o.ReselectionSteps = cmp.Or(j.ReselectionSteps, o.ReselectionSteps)
	o.SelectionAccumulationSteps = cmp.Or(j.SelectionAccumulationSteps, selectionSteps(o))
	o.InitialReselectionRate = cmp.Or(j.InitialReselectionRate, o.InitialReselectionRate)
	if j.Subnets != "" {
		o.Accumulation *= nas.PerStep
	}
	return o, OptionError(o.Check())
}

// selectionSteps returns over how many steps gradients are summed for a selection by default: as
// many as published, or fewer where a short training or frequent selections leave no room for them.
func selectionSteps(o sparseft.Options) int {
	n := o.SelectionAccumulationSteps
	if o.Steps > 1 && o.Steps <= n {
		n = o.Steps / 2
	}
	return min(n, max(1, o.ReselectionSteps-1))
}

// flags has the flags of the options of package sparseft that have another name.
var flags = map[string]string{
	"max_steps": "steps", "gradient_accumulation_steps": "accumulation", "warmup_steps": "warmup", "lr_scheduler_type": "scheduler",
	"num_tunable_weights": "params", "r": "rank", "lora_alpha": "alpha",
}

// OptionError returns an error of package sparseft as a job's error, by the name of its flag.
func OptionError(err error) error {
	if o, ok := errors.AsType[*sparseft.OptionError](err); ok {
		return fault.Job("--%s %s", cmp.Or(flags[o.Option], strings.ReplaceAll(o.Option, "_", "-")), o.Problem)
	}
	return fault.Mark(fault.ErrJob, err)
}

// learningRate returns the default learning rate of a method for a model with the given number of
// parameters. Smaller models take larger steps: the rates were measured on models of 1.7 and 135
// million parameters, the rate for scales on the former only, and fall with the square root of the
// size to the rate that SpIEL's authors used for 7 billion. At the best rate of each, LoRA and
// SpIEL by accumulated gradients heal a pruned model about equally well, and fixed supports a tenth
// worse.
func learningRate(m sparseft.Method, parameters int64) float64 {
	at100M := map[sparseft.Method]float64{sparseft.SpIELMA: 1.2e-3, sparseft.LoRA: 1e-3, sparseft.Full: 1e-4, sparseft.Scales: 1e-3}
	return cmp.Or(at100M[m], 3e-4) * min(10, math.Sqrt(1e8/float64(parameters)))
}
