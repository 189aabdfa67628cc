package payload

import (
	"cmp"
	"fmt"
	"time"

	"github.com/paretopress/paretopress/objective"
)

// RunInput is the input of workflows.Compress. The job itself is in the folder's job.yaml, which
// the activities read; fields that repeat the job here are only displayed in the Temporal UI,
// except Budget. A [Submission] is the input that needs no folder; it is read as a RunInput with
// Job.
type RunInput struct {
	// Job is a whole job as YAML or JSON, for which a worker makes a folder in its store. Of the
	// other fields only Quick, Tuning.Team and Tuning.Weight count then.
	Job string `json:"job,omitempty"`
	// Store is the address of the run's store, if it has one, for clients that were not told.
	Store  string `json:"store,omitempty"`
	Folder string `json:"folder"`           // absolute path of the run folder, the same on every worker, or one in the store: see [Hosted]
	ID     string `json:"id"`               // the run's id, which is the workflow's id
	Model  string `json:"model"`            // short name of the model
	Space  string `json:"space"`            // sparsity, quant, drop
	Target string `json:"target,omitempty"` // as given
	Method string `json:"method"`           // evopress, random
	Seed   uint64 `json:"seed"`
	Budget int64  `json:"budget"` // tokens; the update "extend" adds to it
	// Time limits the search, beside the budget, and refining: 0 means no limit.
	Time   time.Duration `json:"time,omitempty"`
	Heal   string        `json:"heal,omitempty"`
	Refine bool          `json:"refine,omitempty"` // the answers are refined after the search
	Quick  bool          `json:"quick,omitempty"`  // end with the first answer, before any step, if the method has one
	// Check has the GGUF files of a run that is not quick timed and their answers checked at its
	// end. Timed has them timed in any case.
	Check  bool   `json:"check,omitempty"`
	Timed  bool   `json:"timed,omitempty"`
	Needs  Needs  `json:"needs,omitzero"`
	Tuning Tuning `json:"tuning,omitzero"`
	// Attributes reports whether the namespace has the search attributes of this package, so that
	// the workflows may set them; see workflows.RegisterAttributes. Setting a missing one would
	// block them.
	Attributes bool `json:"attributes,omitempty"`
}

// Tuning changes how activities are monitored and retried, never the result. Zero fields take the
// defaults in brackets.
type Tuning struct {
	Heartbeat   time.Duration `json:"heartbeat,omitempty"`     // silence after which a worker counts as dead [20 s]
	Timeout     time.Duration `json:"timeout,omitempty"`       // longest one attempt of Evaluate or BuildLevels may take [6 h]
	Retry       time.Duration `json:"retry,omitempty"`         // wait before the second attempt, doubling up to 30 s [1 s]
	Attempts    int           `json:"attempts,omitempty"`      // attempts of an activity before it counts as failed [5]
	StepsPerRun int           `json:"steps_per_run,omitempty"` // steps before continue-as-new; 0 = when Temporal suggests it
	Queues      Queues        `json:"queues,omitzero"`
	Needs       Needs         `json:"needs,omitzero"` // the workflow takes them from [RunInput]
	// Key is the id of the key that the job is encrypted with. It has queues of its own, which only
	// workers with that key poll.
	Key string `json:"key,omitempty"`
	// Team is Temporal's fairness key: while tasks of several teams wait, each gets a share in
	// proportion to its Weight [1], however many jobs it has.
	Team   string  `json:"team,omitempty"`
	Weight float32 `json:"weight,omitempty"`
	// Queue is the run's own task queue: see workflows.JobQueue. If it is empty, the run uses the
	// shared queue. It is ignored if Queues is set.
	Queue string `json:"queue,omitempty"`
}

// Needs names what only some workers have. The steps that need it go to queues that only they poll.
type Needs struct {
	Command   string `json:"command,omitempty"`   // that measures the fitness, for Evaluate
	Optimizer string `json:"optimizer,omitempty"` // a method that a program has added, for the steps on the folder
}

// Elsewhere reports whether machines without the job's folder do a part of it.
func (t Tuning) Elsewhere() bool { return t.Queues != Queues{} }

// Queues are the task queues of a run whose workers share no folder but a store. Workers of both
// find in the store what the others have made. Zero: all workers have the run folder.
type Queues struct {
	Home string `json:"home"` // of the machine that has the run folder
	Pool string `json:"pool"` // of all that build levels, measure costs and evaluate
}

// Machine is a process with workers for runs with [Queues].
type Machine struct {
	Host       string   `json:"host"`
	Slots      int      `json:"slots"` // evaluations at once
	Threads    int      `json:"threads"`
	Evaluators []string `json:"evaluators,omitempty"` // beside the engine
	Card       string   `json:"card,omitempty"`       // graphics card for llama.cpp
	Speed      float64  `json:"speed,omitempty"`      // tokens a second of the last evaluation, on one slot
}

// String names the machine with what it has and, if known, how fast it is.
func (m Machine) String() string {
	text := fmt.Sprintf("%s, %d at once on %d threads", m.Host, m.Slots, m.Threads)
	if m.Card != "" {
		text += ", " + m.Card
	}
	if m.Speed > 0 {
		text += fmt.Sprintf(", %.0f tokens/s each", m.Speed)
	}
	return text
}

// RunResult is the result of workflows.Compress, a summary of the run folder.
type RunResult struct {
	Folder  string       `json:"folder"`
	Steps   int          `json:"steps"`
	Tokens  int64        `json:"tokens"` // tokens that the search evaluated candidates on
	Stopped bool         `json:"stopped,omitempty"`
	Report  ReportResult `json:"report"`
	Budget  int64        `json:"budget,omitempty"` // in tokens, if it was extended
	Checked Checked      `json:"checked,omitzero"`
}

// PrepareInput is the input of activity workflows.ActivityPrepare, which reads job.yaml, opens
// the model and the text, writes space.json and tokens/ into the folder, and returns what is left
// to do.
type PrepareInput struct {
	Folder string `json:"folder"`
	// Whole wants all levels of the space in the bank, whatever the search needs.
	Whole bool `json:"whole,omitempty"`
}

// PrepareResult is the result of workflows.ActivityPrepare.
type PrepareResult struct {
	ModelDigest string `json:"model_digest"`
	BankID      string `json:"bank_id,omitempty"` // digest of the bank's inputs; part of the id of the BuildBank workflow
	BankDir     string `json:"bank_dir,omitempty"`
	Journal     string `json:"journal,omitempty"` // name under which the store keeps the folder of a run that is not hosted
	Blocks      int    `json:"blocks"`            // transformer blocks of the model
	// Ranges are the block ranges [from,to) whose levels are missing, one BuildLevels each; empty
	// if no bank is needed or it is complete.
	Ranges [][2]int `json:"ranges,omitempty"`
	// Costs are the batches of text [from,to) whose costs of levels are missing, one MeasureCosts
	// each; empty if the method needs none or the bank has them.
	Costs [][2]int `json:"costs,omitempty"`
	// Samples are the block ranges [from,to) whose samples, which price levels, are missing, one
	// BuildLevels each before the costs are measured.
	Samples [][2]int `json:"samples,omitempty"`
	// RelayWorkers is the number of workers that share Ranges or Samples as a [Relay]. If it is 0,
	// each range is one activity.
	RelayWorkers int `json:"relay_workers,omitempty"`
	// Picks reports whether the costs of levels pick the first candidates, one Pick.
	Picks      bool      `json:"picks,omitempty"`
	Step       int       `json:"step"`               // last step present in log/, -1 if none: where to resume
	Model      string    `json:"model"`              // "SmolLM2-135M-Instruct llama 134.5 M parameters"
	SpaceText  string    `json:"space_text"`         // "210 modules x 5 levels (gptq, 2-6 bits, group 64), target bpw=3"
	DenseBytes int64     `json:"dense_bytes"`        // size of the model with every unit dense in 16 bits
	Files      int       `json:"files,omitempty"`    // that the run writes for a runtime
	Machines   []Machine `json:"machines,omitempty"` // that work on runs with this store
	Work       Work      `json:"work,omitzero"`
	// Shared is the digest of what the next steps need of the run folder, in the store of a run with
	// [Queues]. Every step that asks for work has one.
	Shared string `json:"shared,omitempty"`
}

// Work estimates how long the steps of a run take relative to each other. Each is given as the number
// of tokens that the model scores in the same time. It is zero if the proportions are not known.
type Work struct {
	Window      int64 `json:"window"`         // scoring one window
	Calibration int64 `json:"calibration"`    // with the samples of levels
	Costs       int64 `json:"costs"`          // estimating the KL costs
	Blocks      int64 `json:"blocks"`         // compressing the matrices of all blocks once
	Head        int64 `json:"head"`           // compressing the embeddings and the output head once
	Finalists   int64 `json:"finalists"`      // measuring the result and its baselines
	File        int64 `json:"file,omitempty"` // writing a file and checking it; see [Work.Initial]
}

// Initial returns the work of the stages until a run has written so many initial files.
func (w Work) Initial(files int) (calibration, costs, quantization, writing float64) {
	file := cmp.Or(w.File, 5*w.Window) // Earlier versions did not count a file, and assumed this.
	quantization = float64(max(1, files)) * float64(w.Blocks+w.Head)
	return float64(w.Calibration), float64(w.Costs), quantization, float64(files) * float64(file)
}

// GroupWork is the work of a [FinalistsGroup].
type GroupWork struct {
	Windows int     `json:"windows"` // to be scored, summed over the candidates
	Models  float64 `json:"models"`  // the matrices to be compressed, in whole models
}

// BankInput is the input of workflows.BuildBank.
type BankInput struct {
	Folder string   `json:"folder"` // a run folder that needs this bank
	BankID string   `json:"bank_id"`
	Ranges [][2]int `json:"ranges"`
	Shared string   `json:"shared,omitempty"` // see [PrepareResult]
	Tuning Tuning   `json:"tuning,omitzero"`

	RelayWorkers int `json:"relay_workers,omitempty"` // see [PrepareResult]
}

// BankResult is the result of workflows.BuildBank: the sums over its ranges.
type BankResult struct {
	Units   int     `json:"units"`
	Levels  int     `json:"levels"`
	Bytes   int64   `json:"bytes"`             // written by this build
	Reused  int     `json:"reused"`            // levels that the bank already had
	Seconds float64 `json:"seconds,omitempty"` // summed over activities
	Experts Experts `json:"experts,omitzero"`

	// The following fields describe a single activity, so they are not summed.
	Worker  string `json:"worker,omitempty"`  // process ID and host, as in Temporal's UI
	Stalled bool   `json:"stalled,omitempty"` // It gave up after [Relay.Patience] and must run again.
}

// Experts says how much of the calibration text reached the experts of a model, in all its blocks.
type Experts struct {
	All    int   `json:"all"`
	Unread int   `json:"unread,omitempty"` // those that no token reached
	Tokens int64 `json:"tokens"`           // that they read, summed
}

// Count adds the experts of a block, given how many tokens each read.
func (e *Experts) Count(tokens []int) {
	for _, n := range tokens {
		e.All++
		e.Tokens += int64(n)
		if n == 0 {
			e.Unread++
		}
	}
}

// BuildLevelsInput is the input of activity workflows.ActivityBuildLevels, which calibrates the
// blocks [From,To) and puts the levels of their units that the bank lacks into it: all, those that
// an ask needs, or samples.
type BuildLevelsInput struct {
	Folder  string `json:"folder"`
	From    int    `json:"from"`
	To      int    `json:"to"`
	Ask     string `json:"ask,omitempty"`     // path below the folder; empty: all levels of the space
	Samples bool   `json:"samples,omitempty"` // only samples of the levels, to price them
	// Candidates is the range [from,to) of the ask's candidates whose levels are built; zero: all.
	Candidates [2]int `json:"candidates,omitzero"`
	Shared     string `json:"shared,omitempty"` // see [PrepareResult]
	Relay      Relay  `json:"relay,omitzero"`
	Reports    bool   `json:"reports,omitempty"` // The workflow wants a [RangeReport] from time to time.
	// Step, if it is not zero, is what the activity's progress continues: Done of the step's Total
	// blocks come before this one.
	Step BlockProgress `json:"step,omitzero"`
}

// RangeReport tells a workflow who runs one of its BuildLevels activities, and how far that is.
type RangeReport struct {
	Range    [2]int   `json:"range"`         // From and To of the activity
	Ask      string   `json:"ask,omitempty"` // of the activity
	Worker   string   `json:"worker"`        // process ID and host
	Progress Progress `json:"progress"`
}

// Relay makes a BuildLevels activity one stage of a pipeline. The activity takes the hidden states
// of each calibration window from the block before From as soon as they exist, so neighboring
// blocks run at the same time and none is computed twice. An activity with a Relay and without any
// blocks removes the hidden states that are left.
type Relay struct {
	Workers int `json:"workers"` // that are expected to take part; 0 means that there is no relay
	// Patience is how long to wait for the hidden states of a window. The first window may take
	// Workers times as long. If Patience is 0, the activity computes missing states itself.
	Patience time.Duration `json:"patience,omitempty"`
	Last     bool          `json:"last,omitempty"` // No activity needs the resulting hidden states.
}

// BuildLevelsResult is the result of workflows.ActivityBuildLevels.
type BuildLevelsResult = BankResult

// MeasureCostsInput is the input of activity workflows.ActivityMeasureCosts, which measures what
// the levels of the space do to the loss on the batches [From,To) of the calibration text, and puts
// it into the bank.
type MeasureCostsInput struct {
	Folder string `json:"folder"`
	From   int    `json:"from"`
	To     int    `json:"to"`
	Shared string `json:"shared,omitempty"` // see [PrepareResult]
}

// MeasureCostsResult is the result of workflows.ActivityMeasureCosts.
type MeasureCostsResult struct {
	Levels  int     `json:"levels"` // measured, the others were in the bank
	Seconds float64 `json:"seconds"`
}

// PickInput is the input of activity workflows.ActivityPick, which picks the first answers of the
// run by the costs of levels, before any candidate is evaluated.
type PickInput struct {
	Folder string `json:"folder"`
}

// PickResult is the result of workflows.ActivityPick.
type PickResult struct {
	Ask string `json:"ask"` // path below the folder of the file with the candidates
	// Answers has a row for the target, for each size that the job writes, or for one in the middle
	// of the front. KL is the sum of the costs of the levels; nothing else is known yet.
	Answers []FrontRow `json:"answers"`
	// Build are the block ranges [from,to) with levels of theirs that the bank lacks, one
	// BuildLevels each.
	Build  [][2]int `json:"build,omitempty"`
	Shared string   `json:"shared,omitempty"` // see [PrepareResult]

	RelayWorkers int `json:"relay_workers,omitempty"` // that share Build; see [PrepareResult]
}

// SearchInput is the input of workflows.Search.
type SearchInput struct {
	Run   RunInput `json:"run"`
	State State    `json:"state"`
}

// State is the progress of a search, which it carries over continue-as-new. Candidates, scores and
// random state are in the run folder.
type State struct {
	Step       int           `json:"step"`       // last step whose candidates are all scored, -1 at the start
	Steps      int           `json:"steps"`      // steps done by this workflow, over all its runs
	Generation int           `json:"generation"` // as the optimiser counts
	Stage      string        `json:"stage,omitempty"`
	Candidates int64         `json:"candidates"` // asked for, as the log counts
	Failed     int           `json:"failed"`     // candidates recorded as failed
	Tokens     int64         `json:"tokens"`     // spent, as the log counts: resumed runs included
	Best       float64       `json:"best"`       // as in [AdvanceResult], like BestBytes
	BestBytes  int64         `json:"best_bytes,omitempty"`
	Fitness    string        `json:"fitness,omitempty"`
	Front      []FrontRow    `json:"front,omitempty"`
	Ended      string        `json:"ended,omitempty"` // why it ended before its budget was spent; see [EndedTime]
	Control    Control       `json:"control"`
	Started    time.Time     `json:"started,omitzero"`  // when the first run began
	Reported   time.Time     `json:"reported,omitzero"` // when the parent was last told
	Time       time.Duration `json:"time,omitempty"`    // that the search may take; 0: no limit
	Elapsed    time.Duration `json:"elapsed,omitempty"` // of that, at the last step
	Machines   []Machine     `json:"machines,omitempty"`
}

// Reasons for which a search ends, beside the reasons that its optimiser gives.
const (
	EndedBudget      = "its budget was spent" // as displayed; State.Ended is empty then
	EndedSmallBudget = "the budget is too small to compare candidates: the answer is the table's"
	EndedPrices      = "prices say that no other mix is better"
	EndedTime        = "its time was up"
	EndedStopped     = "it was stopped"
	EndedQuick       = "only the first answer was asked for" // see RunInput.Quick; the search has not begun
)

// SearchResult is the result of workflows.Search.
type SearchResult struct {
	State
}

// Control is what the user has asked of a run. workflows.Compress owns it and always sends all of
// it to its search, which therefore needs only the latest one.
type Control struct {
	Seq    int   `json:"seq"` // counts the changes
	Paused bool  `json:"paused,omitempty"`
	Stop   bool  `json:"stop,omitempty"` // finish now with the front so far
	Budget int64 `json:"budget"`         // tokens
}

// ExtendInput is the argument of workflows.UpdateExtend.
type ExtendInput struct {
	Tokens int64 `json:"tokens"` // added to the budget
}

// AdvanceInput is the input of activity workflows.ActivityAdvance. It loads log step Step
// (nothing for -1) and the scores of its candidates, tells them to the optimiser, asks for the next
// candidates, and writes log step Step+1: a pure function of the folder and the budget, so that
// doing it again does nothing. To resume at the last step L of a log the workflow calls it with
// Step L-1.
type AdvanceInput struct {
	Folder string `json:"folder"`
	Step   int    `json:"step"`
	Budget int64  `json:"budget"` // in tokens; the search ends when it is spent
}

// AdvanceResult is the result of workflows.ActivityAdvance.
type AdvanceResult struct {
	Step       int        `json:"step"`                 // AdvanceInput.Step + 1, or AdvanceInput.Step if Done
	Ask        string     `json:"ask,omitempty"`        // path of the ask below the folder: log/000012.json
	Batches    [][2]int   `json:"batches,omitempty"`    // ranges [from,to) of the ask's candidates, one Evaluate each
	Candidates int        `json:"candidates,omitempty"` // in the ask
	Machines   []Machine  `json:"machines,omitempty"`   // that work on runs with this store
	Shared     string     `json:"shared,omitempty"`     // see [PrepareResult]
	Tokens     int64      `json:"tokens"`               // spent by the candidates told so far
	Done       bool       `json:"done,omitempty"`       // nothing is asked any more: the budget is spent or the space is used up
	Generation int        `json:"generation"`
	Stage      string     `json:"stage,omitempty"` // as displayed: "stage 2"
	Front      []FrontRow `json:"front,omitempty"` // at most FrontRows, smallest first
	Ended      string     `json:"ended,omitempty"` // why the search is done although there is budget left
	Build      [][2]int   `json:"build,omitempty"` // as in [PickResult], for the ask's candidates
	Asked      int64      `json:"asked,omitempty"` // candidates in all steps of the log, with this one
	// Best is the lowest KL divergence, in nats a token, that an incumbent has had on a few windows
	// that stay the same for the whole search; 0 before the first is scored. BestBytes is its size
	// if the search has no target.
	Best      float64 `json:"best"`
	BestBytes int64   `json:"best_bytes,omitempty"`
	Fitness   string  `json:"fitness,omitempty"` // what Best is, if it is known and no KL divergence
}

// FrontRows is the maximum number of rows of a front in a payload or on a page.
const FrontRows = 20

// FrontRow is a point of the front for display. Numbers are finite.
type FrontRow struct {
	ID    string  `json:"id"` // as in front.json
	Bytes int64   `json:"bytes"`
	Bits  float64 `json:"bits_per_weight"`

	objective.Scores[float64] // on search windows; left out of JSON if it has none

	HeldOut *HeldOut `json:"held_out,omitempty"`
	Uniform *HeldOut `json:"uniform,omitempty"`  // the uniform baseline of about the same size
	Gain    float64  `json:"gain,omitempty"`     // held-out NLL of Uniform minus held-out NLL of this point
	GainErr float64  `json:"gain_err,omitempty"` // standard error of the paired difference
	Healed  *HeldOut `json:"healed,omitempty"`   // the point after it was healed
}

// Scored reports whether the row has scores on search windows. An answer that prices picked may have
// none.
func (r FrontRow) Scored() bool { return r.Scores != objective.Scores[float64]{} }

// HeldOut is a measurement on held-out windows, in nats a token.
type HeldOut struct {
	Bytes int64 `json:"bytes,omitempty"`

	objective.Scores[float64]
	objective.StdErrors
}

// EvaluateInput is the input of activity workflows.ActivityEvaluate, which scores the candidates
// [From,To) of an ask. It first looks each up by digest, and stores each score at once, so that
// nothing is lost when it is cancelled or its worker dies.
type EvaluateInput struct {
	Folder string `json:"folder"`
	Ask    string `json:"ask"` // path below the folder
	From   int    `json:"from"`
	To     int    `json:"to"`
	// MarkFailed records the candidates that have no score yet as failed instead of scoring them:
	// the last resort for a candidate that kills its worker every time.
	MarkFailed bool   `json:"mark_failed,omitempty"`
	Shared     string `json:"shared,omitempty"` // see [PrepareResult]
}

// EvaluateResult is the result of workflows.ActivityEvaluate.
type EvaluateResult struct {
	Scored  int     `json:"scored"`
	Reused  int     `json:"reused"`
	Failed  int     `json:"failed"` // recorded as failed: not finite, out of memory, or marked so
	Tokens  int64   `json:"tokens"` // that this activity evaluated
	Seconds float64 `json:"seconds"`
	// Next is the first candidate of the batch that a slow worker has left to others, 0 if it has
	// left none.
	Next int `json:"next,omitempty"`
}

// FinalistsInput is the input of activity workflows.ActivityFinalists, which writes the ask of
// the final scoring: the front, the dense model and the baselines of the same sizes, on held-out
// windows.
type FinalistsInput struct {
	Folder string `json:"folder"`
	Step   int    `json:"step"` // last step whose candidates are all scored; the front covers steps 0 to Step
	// Groups says that the workflow measures one group of candidates after another.
	Groups bool `json:"groups,omitempty"`
}

// FinalistsResult is the result of workflows.ActivityFinalists.
type FinalistsResult struct {
	Ask        string   `json:"ask"` // final.json
	Batches    [][2]int `json:"batches"`
	Candidates int      `json:"candidates"`
	Build      [][2]int `json:"build,omitempty"` // as in [PickResult]
	// Later are the groups that come after the answers and the dense model, which Batches and Build
	// are then for; empty: these are for all candidates.
	Later  []FinalistsGroup `json:"later,omitempty"`
	Work   []GroupWork      `json:"work,omitempty"`   // for each of [FinalistsResult.Groups]
	Shared string           `json:"shared,omitempty"` // see [PrepareResult]
}

// Groups returns all groups, in the order in which they are to be measured.
func (r FinalistsResult) Groups() []FinalistsGroup {
	first := FinalistsGroup{Candidates: [2]int{0, r.Candidates}, Batches: r.Batches, Build: r.Build}
	if len(r.Later) > 0 {
		first.Candidates[1] = r.Later[0].Candidates[0]
	}
	return append([]FinalistsGroup{first}, r.Later...)
}

// FinalistsGroup is a part of the candidates of the final scoring.
type FinalistsGroup struct {
	Candidates [2]int   `json:"candidates"` // [from,to) in the ask
	Batches    [][2]int `json:"batches"`
	Build      [][2]int `json:"build,omitempty"` // as in [PickResult]
}

// ReportInput is the input of activity workflows.ActivityReport, which derives evaluations.jsonl,
// front.json and configs/ from the log and the scores.
type ReportInput struct {
	Folder  string `json:"folder"`
	Step    int    `json:"step"`              // last step whose candidates are all scored
	Healing bool   `json:"healing,omitempty"` // points of the front are to be healed before the run ends
	Ended   string `json:"ended,omitempty"`   // State.Ended of the search
	// Partial marks a run that was cancelled or failed. Step is then unknown: the activity finds
	// the last complete step itself, and leaves out missing held-out scores.
	Partial bool `json:"partial,omitempty"`
	// Stopped marks a run that the user ended while its answers were measured: held-out scores that
	// are missing are left out, and the run is finished all the same.
	Stopped bool `json:"stopped,omitempty"`
}

// ReportResult is the result of workflows.ActivityReport.
type ReportResult struct {
	Front     []FrontRow `json:"front"`           // at most FrontRows, smallest first, with held-out scores
	Points    int        `json:"points"`          // on the whole front
	Dense     *HeldOut   `json:"dense,omitempty"` // the uncompressed model
	FrontPath string     `json:"front_path"`      // absolute
	Partial   bool       `json:"partial,omitempty"`
}

// WriteFilesInput is the input of activity workflows.ActivityWriteFiles, which writes the files
// that front.json names into the run folder.
type WriteFilesInput struct {
	Folder string `json:"folder"`
}

// WriteFilesResult is the result of workflows.ActivityWriteFiles.
type WriteFilesResult struct {
	Files []File `json:"files,omitempty"` // from the smallest to the largest
}

// File is a file or a folder that a run has written for a runtime.
type File struct {
	Path  string `json:"path"` // absolute
	ID    string `json:"id"`   // of the point of the front in it
	Bytes int64  `json:"bytes"`
	// Refined is the number of tokens that the point was refined on; 0: it was not.
	Refined int64 `json:"refined,omitempty"`
	New     bool  `json:"new,omitempty"` // this activity wrote it
}

// Progress is the heartbeat of every activity, to be recorded at least every third of
// [Tuning].Heartbeat (by a ticker during a long step). Unit is "windows", "blocks" or "candidates",
// for example, and Note says what the activity is working on.
type Progress struct {
	Done  int64  `json:"done"`
	Total int64  `json:"total"`
	Unit  string `json:"unit,omitempty"`
	Note  string `json:"note,omitempty"`
}

// Reporter is told how far a piece of work is. It is called often and must be quick.
type Reporter func(Progress)

// Noted returns a reporter that says note where a progress has none.
func (r Reporter) Noted(note string) Reporter {
	return func(p Progress) {
		p.Note = cmp.Or(p.Note, note)
		r(p)
	}
}

// Count returns a function that reports p with the given number of its units done.
func (r Reporter) Count(p Progress) func(done int) {
	return func(done int) {
		p.Done = int64(done)
		r(p)
	}
}

// Phases of a run, in order. The phases of a training are prepare, train, finish and done.
const (
	PhasePrepare   = "prepare"
	PhaseBank      = "bank"
	PhaseSearch    = "search"
	PhaseRefine    = "refine" // if the job asks for it
	PhaseFinalists = "finalists"
	PhaseHeal      = "heal" // if the job asks for it
	PhaseReport    = "report"
	PhaseWrite     = "write" // files for a runtime, also before the search and after it
	PhaseCheck     = "check" // of these files, if the run is to check or time them
	PhaseTrain     = "train"
	PhaseFinish    = "finish"
	PhaseDone      = "done"
)

// Status answers query workflows.QueryStatus of a run or a training. During a search, Search is
// the state that the search last reported to the run; workflows.GetStatus queries the search
// itself.
type Status struct {
	Folder     string         `json:"folder"`
	Phase      string         `json:"phase"`
	Paused     bool           `json:"paused,omitempty"`
	Stopping   bool           `json:"stopping,omitempty"`
	Budget     int64          `json:"budget"`
	Model      string         `json:"model,omitempty"`
	Space      string         `json:"space,omitempty"`
	Aside      string         `json:"aside,omitempty"` // why a worker has given a step back that no other has done since
	Prepared   *PrepareResult `json:"prepared,omitempty"`
	Bank       *BankResult    `json:"bank,omitempty"`      // once built
	BankID     string         `json:"bank_flow,omitempty"` // id of the workflow that builds it, during PhaseBank
	BankDone   int            `json:"bank_done,omitempty"` // ranges built, if this run's own child builds the bank
	BankRanges int            `json:"bank_ranges,omitempty"`
	Experts    Experts        `json:"experts,omitzero"` // that the calibration of this run reached
	Pick       *PickResult    `json:"pick,omitempty"`   // the first answers, once their levels are built
	Search     *State         `json:"search,omitempty"`
	BatchDone  int            `json:"batch_done,omitempty"` // of the step in progress, or of the finalists
	Batches    int            `json:"batches,omitempty"`
	Group      int            `json:"group,omitempty"`       // of the finalists that are being scored, from 0
	Groups     int            `json:"groups,omitempty"`      // of these
	GroupWork  []GroupWork    `json:"group_work,omitempty"`  // for each of these
	Picked     int            `json:"picked,omitempty"`      // the number of initial results, once they are chosen
	Quick      bool           `json:"quick,omitempty"`       // the run ends with them
	Time       time.Duration  `json:"time,omitempty"`        // that the search may take; 0: no limit
	Heals      bool           `json:"heals,omitempty"`       // points of the front will be fine-tuned
	Refines    bool           `json:"refines,omitempty"`     // the answers will be refined
	Refinings  []Refining     `json:"refinings,omitempty"`   // that this workflow has begun; the last may be at work
	NotRefined string         `json:"not_refined,omitempty"` // see [PlanRefiningResult.Note]
	Report     *ReportResult  `json:"report,omitempty"`
	Files      []File         `json:"files,omitempty"` // as far as they are written
	Checked    Checked        `json:"checked,omitzero"`
	Healing    *Healing       `json:"healing,omitempty"`
	Training   *Training      `json:"training,omitempty"` // of a training
	Subnets    *Subnets       `json:"subnets,omitempty"`  // of a search for subnetworks, whose phases have the names of its steps
	Pending    []Pending      `json:"pending,omitempty"`  // running and waiting activities, filled in by GetStatus

	Blocks BlockProgress `json:"blocks,omitzero"` // of the levels that are being built
}

// BlockProgress is the progress of a step that has one activity for each block, whose heartbeats
// therefore say nothing about the whole step. It is zero for other steps.
type BlockProgress struct {
	Done    int     `json:"done"`
	Total   int     `json:"total"`
	Seconds float64 `json:"seconds,omitempty"` // median time of the blocks that are done
}

// Pending is an unfinished activity.
type Pending struct {
	Activity string `json:"activity"` // its name
	Attempt  int    `json:"attempt"`
	Running  bool   `json:"running,omitempty"` // a worker has it
	// Queued is the time since which it has been waiting for a worker. It is zero if a worker has
	// it or its next attempt is not due yet.
	Queued   time.Time `json:"queued,omitzero"`
	Progress Progress  `json:"progress"`          // its last heartbeat
	Failure  string    `json:"failure,omitempty"` // why the attempt before this one failed
	Silent   bool      `json:"silent,omitempty"`  // that attempt failed because its worker was no longer heard of
	Worker   string    `json:"worker,omitempty"`  // identity of the worker that has it or had it last
	Home     bool      `json:"home,omitempty"`    // only the machine with the run's folder can do it; see [Queues]
	// UnitSeconds is the time that one unit of Progress has recently taken, or 0 if it is not known.
	UnitSeconds float64 `json:"unit_seconds,omitempty"`
}

// queuedLong is the time in the queue after which an activity counts as waiting for a worker: a
// free worker takes it within milliseconds.
const queuedLong = 2 * time.Second

// Waiting reports whether the job is at a standstill because all workers are busy with other jobs
// or there are none. A paused job is not waiting.
func (s Status) Waiting(now time.Time) bool {
	long := false
	for _, a := range s.Pending {
		if a.Running {
			return false
		}
		long = long || !a.Queued.IsZero() && now.Sub(a.Queued) >= queuedLong
	}
	return long && !s.Paused
}

// Machines returns the machines that work on a run with [Queues], as far as its last step knew.
func (s Status) Machines() []Machine {
	switch {
	case s.Search != nil && len(s.Search.Machines) > 0:
		return s.Search.Machines
	case s.Prepared != nil:
		return s.Prepared.Machines
	}
	return nil
}

// Front returns the newest front in the status.
func (s Status) Front() []FrontRow {
	switch {
	case s.Report != nil:
		return s.Report.Front
	case s.Search != nil:
		return s.Search.Front
	}
	return nil
}

// Add adds the counters of o.
func (r *BankResult) Add(o BankResult) {
	r.Units += o.Units
	r.Levels += o.Levels
	r.Bytes += o.Bytes
	r.Reused += o.Reused
	r.Seconds += o.Seconds
	r.Experts.All += o.Experts.All
	r.Experts.Unread += o.Experts.Unread
	r.Experts.Tokens += o.Experts.Tokens
}

// Add adds the counters of o.
func (r *EvaluateResult) Add(o EvaluateResult) {
	r.Scored += o.Scored
	r.Reused += o.Reused
	r.Failed += o.Failed
	r.Tokens += o.Tokens
	r.Seconds += o.Seconds
}

// WithDefaults fills in the fields that were left zero.
func (t Tuning) WithDefaults() Tuning {
	t.Heartbeat = cmp.Or(t.Heartbeat, 20*time.Second)
	t.Timeout = cmp.Or(t.Timeout, 6*time.Hour)
	t.Retry = cmp.Or(t.Retry, time.Second)
	t.Attempts = cmp.Or(t.Attempts, 5)
	return t
}
