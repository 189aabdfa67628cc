package rundir

import (
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Refining is a mix that is refined on some text. Its levels keep their names, in a bank of their
// own in the run folder.
type Refining struct {
	Candidate search.Candidate `json:"candidate"`
	Levels    string           `json:"levels"`  // see [Run.Phenotype]
	Given     int              `json:"given"`   // windows of the job's text
	Written   int              `json:"written"` // windows that the model writes itself
	Bank      bank.Header      `json:"bank"`
	// Head is set if the last matrix compensates for a tied head. Earlier versions did not do that.
	Head bool `json:"head,omitempty"`
	// TrialBlocks is the number of blocks that are refined first, as a trial. It is 0 if there is none.
	TrialBlocks int `json:"trial_blocks,omitempty"`
	// FixedShare is the fraction of the estimated KL cost that refinement leaves alone, such as that
	// of tied embeddings. It is 0 without a trial or without estimated costs.
	FixedShare float64 `json:"fixed_share,omitempty"`
	// Trial is nil until the trial has ended.
	Trial *payload.RefinementTrial `json:"trial,omitempty"`
	// Verdict is nil until the mix is refined.
	Verdict *payload.Verdict `json:"verdict,omitempty"`
}

// Windows returns the number of windows of the text.
func (r Refining) Windows() int { return r.Given + r.Written }

// OnTrial reports whether the next step of the refinement is its trial.
func (r Refining) OnTrial() bool { return r.TrialBlocks > 0 && r.Trial == nil && r.Verdict == nil }

// Stopped reports whether the refinement has ended with its trial.
func (r Refining) Stopped() bool { return r.Trial != nil && r.Trial.Stopped }

// Refinings is the content of jobdir.Refinings, in the order in which they were planned.
type Refinings []Refining

// ReadRefinings reads what the run refines; there may be nothing.
func (r *Run) ReadRefinings() (all Refinings, err error) {
	if err = durable.ReadJSON(filepath.Join(r.Folder, jobdir.Refinings), &all); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return all, err
}

// WriteRefinings replaces what the run refines.
func (r *Run) WriteRefinings(all Refinings) error {
	return durable.Write(filepath.Join(r.Folder, jobdir.Refinings), durable.EncodeJSON(all))
}

// Best returns the refined form that stands for a mix, given its phenotype: the one with the least
// KL divergence, if that is below the mix's own. Otherwise it returns nil.
func (all Refinings) Best(levels string) (best *Refining) {
	for i, r := range all {
		if v := r.Verdict; r.Levels == levels && v != nil && v.Better() && (best == nil || v.After < best.Verdict.After) {
			best = &all[i]
		}
	}
	return best
}

// Trial returns the result of the trial of a mix, given its phenotype, or nil if there is none. A
// stop no longer counts once a later refinement of the mix is planned.
func (all Refinings) Trial(levels string) (trial *payload.RefinementTrial) {
	for _, r := range all {
		switch {
		case r.Levels != levels:
		case r.Trial != nil:
			trial = new(*r.Trial)
		case trial != nil:
			trial.Stopped = false
		}
	}
	return trial
}

// Banks returns the banks of the forms that stand for their mixes, by phenotype; nil if there are
// none.
func (all Refinings) Banks() (banks map[string]bank.Header) {
	for _, r := range all {
		if best := all.Best(r.Levels); best != nil {
			if banks == nil {
				banks = map[string]bank.Header{}
			}
			banks[r.Levels] = best.Bank
		}
	}
	return banks
}

// RefinedBank returns the folder of a bank with refined levels, below the run folder and with
// slashes.
func RefinedBank(h bank.Header) string { return path.Join(jobdir.Refined, h.ID()[:16]) }

// RefinedDir is [RefinedBank] as a path on this machine.
func (r *Run) RefinedDir(h bank.Header) string {
	return filepath.Join(r.Folder, filepath.FromSlash(RefinedBank(h)))
}

// additiveKL is the KL divergence up to which the prices of quantized levels add up. Below it, the
// steps of a search find no better mix on other texts.
const additiveKL = 0.1

// SkipsSteps reports whether a run with a budget in force goes from its first answers straight to
// refining: if nobody has asked for that budget, and prices say that steps cannot gain.
func (r *Run) SkipsSteps(budget int64) (bool, error) {
	j := r.Job
	if !j.Refines() || j.Method != jobs.MethodGuided || j.Space != jobs.SpaceQuant || budget != j.FirstTokens() && budget != jobs.NoBudget {
		return false, nil
	}
	first, err := r.Cheapest()
	return !slices.ContainsFunc(first, func(c search.Candidate) bool { return r.Price(c) > additiveKL }), err
}

// Price returns the sum of the prices of a candidate's levels. The run must have its costs.
func (r *Run) Price(c search.Candidate) (sum float64) {
	costs := r.Costs.Costs()
	for u, l := range c {
		sum += costs[u][l]
	}
	return sum
}
