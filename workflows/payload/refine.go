package payload

import (
	"fmt"
	"time"
)

// SearchShare is the part of a job's time that its search may take if refining follows: one in so
// many.
const SearchShare = 4

// PlanRefiningInput is the input of activity workflows.ActivityPlanRefining, which notes what has
// been refined and says what to refine next.
type PlanRefiningInput struct {
	Folder string `json:"folder"`
	// Left is what remains of the job's time; 0 if it has no limit.
	Left time.Duration `json:"left,omitempty"`
	// Verdict is that of the refining with the number Judged; nil: none has ended.
	Verdict *Verdict `json:"verdict,omitempty"`
	Judged  int      `json:"judged,omitempty"`
}

// PlanRefiningResult is the result of workflows.ActivityPlanRefining.
type PlanRefiningResult struct {
	Next *Refining `json:"next,omitempty"` // nil: nothing is left to do
	// Note says why the answers are not refined, or not on more text, if the user would expect it.
	Note   string `json:"note,omitempty"`
	Shared string `json:"shared,omitempty"` // see [PrepareResult]
}

// Refining is an answer of a run that is refined on some text.
type Refining struct {
	Number int    `json:"number"` // among all that the run has planned
	ID     string `json:"id"`     // of the point
	Tokens int64  `json:"tokens"`
	// Fits is set if the tokens were chosen to fit the time. Such work is finished even if it takes
	// longer, since a part of it is of no use.
	Fits    bool     `json:"fits,omitempty"`
	Verdict *Verdict `json:"verdict,omitempty"` // nil until it has ended
	// Trial is the result of the trial after which the refinement continues, if there was one.
	Trial *RefinementTrial `json:"trial,omitempty"`
}

// MinRefinementGain is the predicted gain below which refinement stops, unless the user forces it.
const MinRefinementGain = 0.08

// RefinementTrial is the result of refining only the first blocks of a model.
type RefinementTrial struct {
	// Gain is the fraction by which refining the whole model is predicted to lower its KL divergence.
	Gain float64 `json:"predicted_gain"`
	// Stopped is set if the gain is too small and the user has not forced the refinement since.
	Stopped bool  `json:"stopped"`
	Tokens  int64 `json:"tokens"` // The blocks were refined on so many tokens.
}

// String returns the prediction as a sentence without a period, and says how to overrule a stop.
func (t RefinementTrial) String() string {
	gain := "no gain"
	if percent := int(100 * t.Gain); percent > 0 {
		gain = fmt.Sprintf("%d %% lower KL divergence", percent)
	}
	text := "a trial on the first blocks predicts " + gain
	if !t.Stopped {
		return text
	}
	return fmt.Sprintf("%s (the minimum is %.0f %%); to refine anyway, add --resume --refine %d", text, 100*MinRefinementGain, t.Tokens)
}

// String says in a line what has come of the refining.
func (r Refining) String() string {
	text := fmt.Sprintf("%s on %d tokens", r.ID, r.Tokens)
	switch v := r.Verdict; {
	case v == nil:
		return text
	case v.Failed != "":
		return text + " failed, so the model is unchanged: " + v.Failed
	case v.Trial != nil:
		return fmt.Sprintf("%s: %v", text, v.Trial)
	case v.Better():
		return fmt.Sprintf("%s: KL divergence is %.0f %% lower than before refinement, on the search text", text, 100*(1-v.After/v.Before))
	default:
		return fmt.Sprintf("%s: KL divergence is %.3g, so the unrefined model (%.3g) is kept", text, v.After, v.Before)
	}
}

// RefineInput is the input of activity workflows.ActivityRefine, which goes on with a refining
// where it stood.
type RefineInput struct {
	Folder string `json:"folder"`
	Number int    `json:"number"`
	Shared string `json:"shared,omitempty"` // see [PrepareResult]
}

// RefineResult is the result of workflows.ActivityRefine.
type RefineResult struct {
	Verdict *Verdict `json:"verdict,omitempty"` // nil: the activity has to be sent again
}

// Verdict compares a mix before and after refining, on windows that neither form was built on.
type Verdict struct {
	Before float64 `json:"before"` // KL divergence, nats a token
	After  float64 `json:"after"`
	Failed string  `json:"failed,omitempty"` // why there is no refined form
	// Seconds is how long the work took, without the time that it lay still.
	Seconds float64 `json:"seconds"`
	// Trial is set in place of the other fields if only the trial of the refinement has ended.
	Trial *RefinementTrial `json:"trial,omitempty"`
}

// Better reports whether refining has improved the mix.
func (v Verdict) Better() bool { return v.Failed == "" && v.After < v.Before }

// UnitWork is the unit of the progress of workflows.ActivityRefine, in all of its steps. It is the
// time to score one token, as in [Work].
const UnitWork = "work units"

// Notes of the progress of workflows.ActivityRefine before and after the blocks.
const (
	NoteWriting   = "the model writes its text"
	NoteGradients = "gradients"
	NoteJudging   = "comparing"
	// NoteTrial begins all notes of a trial. Its progress counts only the work of the trial.
	NoteTrial = "trial: "
)
