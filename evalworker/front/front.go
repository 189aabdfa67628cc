package front

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Front is the content of front.json: the result of a run. It has no host names and nothing of when
// or how fast the run was done, so the same job on the same model and text gives the same bytes; if
// times are an objective, with the same speed.json. Lists are sorted by bytes, then by id.
//
// All KL divergences and NLLs are in nats per token: KL from the original model's predictions to
// the candidate's, over the whole vocabulary; NLL over positions 1 … L-1 of windows of L tokens.
type Front struct {
	Version     int       `json:"version"`         // of this format: 1
	Model       string    `json:"model"`           // SHA-256 of the model's content
	Text        string    `json:"text"`            // SHA-256 of the text
	HeldOutText string    `json:"held_out_text"`   // SHA-256 of the held-out text; the same as Text if there is only one text
	Space       string    `json:"space"`           // sparsity, quant or drop
	Target      string    `json:"target"`          // target of the job; empty: the whole front
	Method      string    `json:"method"`          // of the search
	Seed        uint64    `json:"seed"`            // of the search
	Numerics    string    `json:"numerics"`        // of the evaluation
	SeqLen      int       `json:"seq_len"`         // tokens per window
	Windows     TextSplit `json:"windows"`         // the windows of each part of the text
	Units       int       `json:"units"`           // number of units, the parts of the model that have a level each
	UnitWeights int64     `json:"unit_weights"`    // number of weights in the units
	FixedBytes  int64     `json:"fixed_bytes"`     // stored bytes of everything outside the units
	DenseBytes  int64     `json:"dense_bytes"`     // stored bytes of the dense model, 16 bits per weight
	Steps       int       `json:"steps"`           // of the search
	Candidates  int       `json:"candidates"`      // evaluations in the search, failed ones included
	Failed      int       `json:"failed"`          // evaluations without a score
	Tokens      int64     `json:"tokens"`          // tokens that candidates were evaluated on in the search
	Ended       string    `json:"ended,omitempty"` // why the search ended before its budget was spent; empty if it was
	// Fitness is what the search went by, if not KL. Failures has the first few candidates on which
	// its command has failed, and why.
	Fitness  objective.Fitness `json:"fitness,omitempty"`
	Failures []string          `json:"failures,omitempty"`
	// Hypervolume is the hypervolume of the search's front, with KL on the windows of the search,
	// for the objectives bytes/DenseBytes and KL and the reference point (1, ln of the vocabulary
	// size), which is the same for every run on the model. It is 0 if the search scored nothing.
	Hypervolume float64    `json:"hypervolume,omitempty"`
	Dense       *Measured  `json:"dense"`     // the dense model on held-out text; null if not measured
	Points      []Point    `json:"points"`    // the front: each better than all smaller ones beyond the noise, or an answer
	Baselines   []Baseline `json:"baselines"` // models to compare the points with
	// Mixes are the mixes of levels that healing chooses the answer from, the best before it first.
	Mixes  []Compressed `json:"mixes,omitempty"`
	Healed []Healed     `json:"healed,omitempty"` // points after fine-tuning, in the order of Points
	Files  []File       `json:"files,omitempty"`  // that the run writes, from the smallest to the largest
	Shares *jobs.Shares `json:"memory,omitempty"` // how the memory that the job gives is shared out
	// Original has the times of the model in 16 bits on the job's device, if it has one.
	Original *objective.Times `json:"original,omitempty"`
	Partial  bool             `json:"partial,omitempty"` // the run had not finished when this was written

	denseName string              // see [jobs.Run.DenseName]
	quality   objective.Objective // that picks among models; zero: KL
	listed    bool                // Files were read, and not derived for a run of an earlier version
}

// Of returns the front with what its job says and front.json does not: what to call the dense model,
// and that the first of the job's objectives that is not a size or a time picks among models.
func (f Front) Of(job jobs.Run) Front {
	f.denseName, f.quality = job.DenseName(), objective.Objective{}
	for _, name := range slices.Backward(job.FrontObjectives()) {
		for _, o := range append(objective.List(), objective.Error) {
			if o.Name == name {
				f.quality = o
			}
		}
	}
	return f
}

// DenseName returns what Dense, DenseBytes and Original are of: "original" or, in a run whose KL is
// measured from another model, a name such as "subnetwork".
func (f Front) DenseName() string { return cmp.Or(f.denseName, "original") }

// TextSplit lists the numbers of the windows of each part of the text.
type TextSplit struct {
	Calibration []int `json:"calibration"`
	Search      []int `json:"search"`
	HeldOut     []int `json:"held_out"`
}

// Measured holds the mean scores of a candidate on some windows.
type Measured struct {
	Windows int   `json:"windows"` // number of windows
	Tokens  int64 `json:"tokens"`  // scored positions

	objective.Scores[objective.Mean]
	*objective.PerToken // only with scores on held-out text

	Domains []DomainScore `json:"domains,omitempty"` // of held-out text, if the job has several texts

	Numbers objective.Numbers `json:"numbers,omitempty"` // if the fitness is a task's or a command's

	Task *TaskScore `json:"task,omitempty"` // on the job's task; only with scores on held-out text
}

// DomainScore holds the mean scores on the held-out windows of one of several texts.
type DomainScore struct {
	Name string `json:"name"`

	objective.Scores[objective.Mean]
}

// Compressed is a compressed model.
type Compressed struct {
	ID     string `json:"id"`     // first digits of Levels
	Levels string `json:"levels"` // SHA-256 of the units that are not dense, with their levels
	Config string `json:"config"` // file below the run folder that lists them
	objective.Size

	Bits    float64   `json:"bits_per_weight"`   // stored bits per weight of the units
	Removed string    `json:"removed,omitempty"` // such as "3 of 12 sub-blocks"; see [search.Space.Removed]
	HeldOut *Measured `json:"held_out"`          // null if not measured
	// Refined is set if the levels were built again after the search. The point's files and HeldOut
	// are then of that form; its scores in the search are not.
	Refined *Refined `json:"refined,omitempty"`
	// RefinementTrial is set if refinement was first tried on a few blocks.
	RefinementTrial *payload.RefinementTrial `json:"refinement_trial,omitempty"`
}

// Refined describes the refined form of a model.
type Refined struct {
	Bank   string `json:"bank"`   // folder below the run folder that has the levels of Config
	Tokens int64  `json:"tokens"` // that it was refined on
	// Before and After are the KL divergences without and with refining, on some windows of the
	// search.
	Before float64 `json:"kl_before"`
	After  float64 `json:"kl_after"`
}

// String says in a sentence without its end what refining has gained.
func (r Refined) String() string {
	return fmt.Sprintf("refined on %d tokens, which lowered the KL divergence on the search text by %.0f %%", r.Tokens, 100*(1-r.After/r.Before))
}

// Point is a model on the front.
type Point struct {
	Compressed
	// Answer is set for the search's answers: for the job's target or, without one, for targets
	// that the search chose. If healing chose among several mixes, it is set for the one that is
	// best after it.
	Answer bool `json:"answer,omitempty"`
	// Baseline is the kind of the baseline that became the answer, because the search found nothing
	// better of its size, or nothing that is better after healing. Its scores on held-out text
	// decided that, so they are a little too good.
	Baseline string `json:"baseline,omitempty"`
	// Search holds the scores on the windows that the point was last scored on in the search. It is
	// null for an answer without a score.
	Search  *Measured `json:"search"`
	Uniform *Gain     `json:"uniform"` // compared with the uniform candidate of its size; null if not measured
}

// Healed is a point after fine-tuning: its levels with a delta. The delta is merged into pruned and
// dense weights, and stored beside all others, which adds to the bytes.
type Healed struct {
	ID          string    `json:"id"`              // id of the point with the suffix "-healed"
	Parent      string    `json:"parent"`          // id of the point
	Config      string    `json:"config"`          // config file of the point
	Delta       string    `json:"delta"`           // file below the run folder
	DeltaDigest string    `json:"delta_sha256"`    // SHA-256 of that file
	Method      string    `json:"method"`          // of the training
	Steps       int       `json:"steps"`           // of the training
	Tokens      int64     `json:"tokens"`          // tokens that the training used
	Bytes       int64     `json:"bytes"`           // stored size of the whole model, with embeddings
	Beside      int64     `json:"beside"`          // the part of Bytes for the delta that is not merged
	Bits        float64   `json:"bits_per_weight"` // as for the point, with the bits of Beside
	HeldOut     *Measured `json:"held_out"`
	Gain        *Gain     `json:"gain"` // scores of the point minus these
}

// Gain is the paired difference of a baseline's scores minus a point's, on the same
// held-out windows. It is positive if the point is better. Its standard errors belong to the
// differences.
type Gain struct {
	ID    string `json:"id"`    // of the baseline
	Bytes int64  `json:"bytes"` // of the baseline, never more than the point has

	objective.Scores[objective.Mean]
}

// Baseline is a model to compare points with, which was not found by the search.
type Baseline struct {
	Compressed
	// Kinds are uniform (every unit at nearly the same level, with about the size of a point),
	// level (the same level for every unit), random (a random candidate of the target's size),
	// weight-error (the least weight error, as llama.cpp chooses), gradient-error (the least
	// (gradient · error)², as llamap does), owl (a lower sparsity for blocks with many outliers),
	// or the name of the preset of llama.cpp that has these types, such as Q4_K_M.
	// A search by a task or a command also has first-pick, the mix that it began with.
	Kinds []string `json:"kinds"`
	// Search is as in [Point], if such a search has measured the baseline.
	Search *Measured `json:"search,omitempty"`
}

// Start returns the command that runs the file of a run with a budget of memory, with one of the
// caches that fit into that; "" if the run has no such file.
func (f Front) Start(c jobs.Cache) string {
	if f.Shares == nil || len(f.Files) == 0 {
		return ""
	}
	return strings.TrimSpace(c.Start(f.Files[0].Path) + " " + f.Files[0].Split)
}

// TaskScore says how well a model answers multiple-choice questions; see package task.
type TaskScore struct {
	Questions int            `json:"questions"`
	Chance    float64        `json:"chance"`    // expected share of right answers if each is drawn at random
	Accuracy  objective.Mean `json:"accuracy"`  // share of right answers
	Agreement objective.Mean `json:"agreement"` // share of answers that agree with the dense model's
}

// AtChance reports whether the accuracy is not above chance by more than two
// standard errors. Compressed versions of a dense model at this level cannot be told apart.
func (s TaskScore) AtChance() bool { return s.Accuracy.Value <= s.Chance+float64(2*s.Accuracy.Error) }

// Presets returns the names of the runtime's presets that have the types of the baseline.
func (b Baseline) Presets() []string {
	return slices.DeleteFunc(slices.Clone(b.Kinds), func(kind string) bool { return export.PresetOf(kind) == "" })
}

// PointID returns the short name of a model in a report: the first digits of its phenotype.
func PointID(phenotype string) string { return phenotype[:12] }

func Compare(a, b Compressed) int {
	return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.ID, b.ID))
}
