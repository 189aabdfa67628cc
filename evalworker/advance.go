package evalworker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Sizes of batches: the approximate duration of a batch, the number of batches per slot and step,
// so that faster slots can take more of them, and the maximum number of candidates.
const (
	batchSeconds   = 60
	batchesPerSlot = 2
	maxBatch       = 32
)

// maxBatches is the maximum number of batches of a step: Temporal's servers refuse a workflow that
// waits for 2,000 activities.
const maxBatches = 1900

// Advance tells the optimiser the scores of a step, asks it for the next candidates and writes
// them, with its state, as the next step of the log. It is a pure function of the folder and the
// budget. If the log has the step already, that one stands: it may have been asked for with another
// budget, or by an earlier version of the program. When
// the optimiser asks for nothing more, the result is Done and nothing is written, so that Advance
// can be called again with a larger budget. If no candidate of the step could be scored, Advance
// returns the reason as an error.
//
// The candidates are divided into batches according to the speed of the last step. The division
// does not affect results. A last batch may hold the trial of the search's [rundir.Monitor].
func (w *Workbench) Advance(ctx context.Context, in payload.AdvanceInput, report Reporter) (payload.AdvanceResult, error) {
	out := payload.AdvanceResult{Step: in.Step}
	r, err := rundir.OpenSearch(in.Folder)
	if err != nil {
		return out, err
	}
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		return out, err
	}
	if err := saveBudget(r, in.Budget); err != nil {
		return out, err
	}
	if in.Step < 0 {
		if err := price.Tabulate(w.host, r); err != nil {
			return out, err
		}
	}
	optimizer, last, err := r.OptimizerAfter(in.Step, part)
	if err != nil {
		return out, err
	}
	if err := allFailed(last, r.Job.FitnessCommand != ""); err != nil {
		return out, err
	}
	var trials []search.Trial
	next, err := r.ReadStep(in.Step + 1)
	switch {
	case err == nil:
		trials = next.Trials
		if optimizer, err = r.Restore(next); err != nil {
			return out, err
		}
	case errors.Is(err, fs.ErrNotExist):
		if in.Step < 0 {
			if out.Done, err = r.SkipsSteps(in.Budget); out.Done || err != nil {
				out.Ended = payload.EndedPrices
				return out, err
			}
		}
		trials = optimizer.Ask(in.Budget)
	default:
		return out, err
	}
	progress := optimizer.Progress()
	out.Tokens, out.Generation, out.Stage = progress.Tokens, progress.Generation, progress.Stage
	monitor := r.Observe(last.Monitor, part)
	if out.Best, out.Asked = monitor.Best, int64(len(trials)); r.Job.Target == "" {
		out.BestBytes = monitor.BestBytes
	}
	if f := r.Job.Goal(); r.Job.Measures() && in.Step >= 0 { // whose scores can all be compared
		out.Fitness, out.Best, out.Stage = f.Name(), f.Signed(progress.Best), ""
	} else if monitor.BestBytes > 0 {
		out.Fitness = f.Name()
	}
	if in.Step >= 0 {
		archive, err := w.history(r, last, part)
		if err != nil {
			return out, err
		}
		out.Asked += int64(archive.Len())
		for _, e := range archive.Finalists(payload.FrontRows) {
			out.Front = append(out.Front, frontRow(r, e))
		}
		// Others might need levels that the search never builds.
		scored := slices.DeleteFunc(progress.Incumbents, func(c search.Candidate) bool { return archive.Stage(r.Phenotype(c)) < 0 })
		monitor = r.Watch(monitor, scored, out.Tokens, in.Budget)
	}
	if next.Trials != nil {
		monitor = next.Monitor
	}
	if len(trials) == 0 {
		if out.Done, out.Ended = true, progress.Ended; in.Step < 0 {
			out.Ended = payload.EndedSmallBudget
		}
		return out, nil
	}
	out.Step++
	out.Ask, out.Candidates, out.Machines = rundir.StepFile(out.Step), len(trials), w.Machines()
	out.Batches = batches(r, trials, medianTokenSeconds(last), w.host.Workers(r))
	if monitor.Trials() != nil { // see [rundir.Run.ReadAsk]
		out.Batches = append(out.Batches, [2]int{len(trials), len(trials) + 1})
	}
	if out.Build, err = w.host.BlocksFor(r, slices.Concat(trials, monitor.Trials())); err != nil {
		return out, err
	}
	if next.Trials != nil {
		return out, nil
	}
	state, err := optimizer.State()
	if err != nil {
		return out, err
	}
	return out, durable.PublishJSON(r.Folder, out.Ask, rundir.LogEntry{Step: out.Step, State: state, Ask: rundir.Ask{Part: rundir.PartSearch, Trials: trials, Monitor: monitor}})
}

// allFailed returns an error if none of the step's candidates could be scored, with the reason of
// the first. Single candidates may fail, and lose against the others; if all do, more of them would
// only spend the budget. A command has broken down even if the parent still has its old score.
func allFailed(st rundir.ScoredStep, command bool) error {
	failed := slices.DeleteFunc(slices.Clone(st.Scored), func(t rundir.ScoredTrial) bool {
		return t.Score.Failed == "" || t.Slope // a slope can fail where a score does not
	})
	if n := len(failed); n == 0 || n < len(st.Scored) && (!command || n < max(4, len(st.Scored)-1)) {
		return nil
	}
	return fault.Mark(fault.ErrCandidate, fmt.Errorf("evalworker: none of the %d candidates of step %d could be scored: %s", len(failed), st.Step, failed[0].Score.Failed))
}

// medianTokenSeconds returns the median time per token of a step's scores, 0 if there are none.
func medianTokenSeconds(st rundir.ScoredStep) float64 {
	var list []float64
	for _, t := range st.Scored {
		if n := t.Score.Total(); n > 0 && t.Score.Failed == "" {
			list = append(list, t.Score.Seconds/float64(n))
		}
	}
	if len(list) == 0 {
		return 0
	}
	slices.Sort(list)
	return list[len(list)/2]
}

// saveBudget keeps a budget that the run was extended to, which holds when the run is resumed.
func saveBudget(r *rundir.Run, budget int64) error {
	job, err := r.Job.Limited(r.Folder)
	if err != nil || job.Budget == budget {
		return err
	}
	job.Budget = budget
	return jobs.Limit(r.Folder, job.Limits())
}

// frontRow returns a point of the front in the form for workflow payloads.
func frontRow(r *rundir.Run, e search.Evaluation) payload.FrontRow {
	return payload.FrontRow{ID: front.PointID(e.Digest), Bytes: e.Bytes, Bits: r.Space.BitsPerWeight(e.Candidate), Scores: e.Scores}
}

// batches divides trials into ranges that take about batchSeconds each, or less if there would be
// too few for all slots. seconds is the time per token.
func batches(r *rundir.Run, trials []search.Trial, seconds float64, slots int) [][2]int {
	tokens := 0
	for _, t := range trials {
		tokens += len(t.Windows) * r.Prepared.SeqLen
	}
	each := seconds * float64(tokens) / float64(len(trials)) // per trial
	size := maxBatch
	if each > 0 {
		size = int(min(maxBatch, math.Ceil(batchSeconds/each)))
	}
	if r.Job.Measures() { // candidates share nothing there, and take longer than their windows say
		size = 1
	}
	if slots > 1 {
		size = min(size, (len(trials)+slots*batchesPerSlot-1)/(slots*batchesPerSlot))
	}
	size = max(size, (len(trials)+maxBatches-1)/maxBatches)
	var list [][2]int
	for from := 0; from < len(trials); from += size {
		list = append(list, [2]int{from, min(from+size, len(trials))})
	}
	return list
}

// history is the archive of the evaluations of a run up to a step.
type history struct {
	identity string // of the run
	archive  *search.Archive
	step     int // the last step in it
}

// history returns the archive of the steps up to last. It is cached between calls, which is safe
// since steps and scores never change, and built again if the run is another or the cached archive
// is ahead.
func (w *Workbench) history(r *rundir.Run, last rundir.ScoredStep, part corpus.Windows) (*search.Archive, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	identity := durable.Digest(durable.EncodeJSON(r.Prepared), durable.EncodeJSON(r.Job))
	h := w.histories[r.Folder]
	if h == nil || h.identity != identity || h.step > last.Step {
		h = &history{identity: identity, archive: results.NewArchive(r), step: -1}
		w.histories[r.Folder] = h
	}
	for h.step < last.Step {
		st := last
		if h.step+1 < last.Step {
			var err error
			if st, err = r.ReadScoredStep(h.step+1, part); err != nil {
				return nil, err
			}
		}
		h.archive.Add(st.Evaluations)
		h.step++
	}
	return h.archive, nil
}
