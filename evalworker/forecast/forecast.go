package forecast

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/refine"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/selftext"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/workload"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Forecast says what a run will take on this machine, without healing.
type Forecast struct {
	Text    time.Duration `json:"text"`     // for the model to write a text
	Levels  time.Duration `json:"levels"`   // to build the levels of the first answer, to price them and to write its files, unless the bank has them
	Search  time.Duration `json:"search"`   // for the whole budget; a search often ends earlier
	Refine  time.Duration `json:"refine"`   // to refine the answers: once, or for as long as the job's time lasts
	HeldOut time.Duration `json:"held_out"` // to score the front and its baselines
	// Disk is how many bytes the run stores until it has its first answer, beside that. DiskMost is
	// the most that it can come to if the search asks for every level, with one round of refining.
	Disk     int64 `json:"disk"`
	DiskMost int64 `json:"disk_most"`
}

// sampleTokens is how many tokens a model writes to show how fast it does.
const sampleTokens = 8

// firstWindows is the number of windows on which a search scores the original model and its first
// candidate for each size. Without gradients, it ends there.
const firstWindows = 4

// Measure measures how long a run will take on one block of the model, in some seconds.
func Measure(ctx context.Context, h *host.Host, job jobs.Run) (Forecast, error) {
	return MeasureIn(ctx, h, job, inputs.Searched{})
}

// MeasureIn is [Measure] for a job whose space may be known.
func MeasureIn(ctx context.Context, h *host.Host, job jobs.Run, searched inputs.Searched) (out Forecast, err error) {
	s, err := h.Acquire(ctx, evaluator.Key{Ref: job.Model, Digest: job.ModelDigest, Numerics: evaluator.MustParseNumerics(job.Numerics), Evaluator: job.Evaluator})
	if err != nil {
		return out, err
	}
	defer h.Pool.Release(s)
	o, err := openText(s, job)
	if err != nil {
		return out, err
	}
	if o.Job.WritesText() {
		if out.Text, err = timeText(ctx, s, inputs.TextOptions(job)); err != nil {
			return out, err
		}
	}
	o.Searched = searched
	r, need, err := o.Plan("", false)
	if err != nil {
		return out, err
	}
	r.Text = &o.Split
	t, err := todoOf(h, r, s, need)
	if err != nil {
		return out, err
	}
	speeds := speeds{ctx, s, o.Split.Calibration.Tokens[0], r.Prepared.Edition()}
	each, err := speeds.score()
	if err != nil {
		return out, err
	}
	products := r.Space.MostLevels() // with the change of each level
	if r.Prepared.OnDemand() {
		products = 1 // of some rows
	}
	out.Levels += time.Duration(t.gradients*(4+products)/2) * each
	// A level of a sub-block is scored from that on: on half of the blocks, on average.
	out.Levels += time.Duration(t.scores) * each / 2
	out.Levels += time.Duration(t.scoredTokens) * each / time.Duration(job.SeqLen)
	if t.passes > 0 || len(t.rows) > 0 {
		pass, grams, err := speeds.calibration(o.Split.Calibration.Tokens, each)
		if err != nil {
			return out, err
		}
		built, err := speeds.levels(t, grams)
		if err != nil {
			return out, err
		}
		out.Levels += time.Duration(t.passes*o.Split.Calibration.Len())*pass + built
		// One window is too short for the wide inputs to need reducing.
		c := s.Config()
		whole := workload.Job{Tokens: int64(o.Split.Calibration.Len() * job.SeqLen), Edition: r.Prepared.Edition()}
		windows := workload.ReduceOps(c, whole) / workload.TokenOps(c) / float64(job.SeqLen)
		out.Levels += time.Duration(float64(t.passes) * windows * float64(each))
	}
	if job.Memory != "" {
		tokens, err := price.CacheTokens(s.Checkpoint, job, o.Split.Calibration)
		if err != nil {
			return out, err
		}
		out.Levels += time.Duration(tokens/job.SeqLen) * each
	}
	// A file is compared with what it was written from.
	out.Levels += time.Duration(2*score.CheckWindows*len(job.Files())) * each
	var tokens int64
	if evaluator.InEngine(s.Config()) {
		out.Refine = refineTime(job, s.Config(), o.Split.Calibration.Len()*job.SeqLen, each/time.Duration(job.SeqLen))
	}
	if evaluator.InEngine(s.Config()) || !r.Prepared.OnDemand() {
		out.Search, tokens = searchTime(job, each)
	} else {
		out.HeldOut = time.Duration((1+len(r.Targets()))*firstWindows) * each
	}
	models := 2*results.FrontFinalists + r.Space.MostLevels() // with uniform baselines
	if job.Target != "" {
		models = 4*results.TargetFinalists + results.RandomBaselines
	}
	share := results.TokenBudget(job, r.Space, o.Split.Calibration.Len(), tokens/4) / int64(job.SeqLen) // most searches end early
	windows := o.Split.HeldOut.Len()
	if r.Prepared.OnDemand() { // the levels of baselines are built for them
		windows += results.BuiltTokens / job.SeqLen
	}
	out.HeldOut += time.Duration(min(int64(models*windows), share)) * each
	out.Disk, out.DiskMost = t.bytes, t.most
	if out.Refine > 0 {
		out.DiskMost += refine.DiskBytes(s.Config(), job.RefineTokens()) + int64(max(1, len(job.Sizes)))*t.bytes
	}
	return out, nil
}

// searchTime returns how long a search takes at most and how many tokens it scores, given the time
// to score a window.
func searchTime(job jobs.Run, each time.Duration) (took time.Duration, tokens int64) {
	took = time.Duration(min(float64(job.Budget)/float64(job.SeqLen)*float64(each), float64(1<<62)))
	if job.Time > 0 && job.Refines() {
		took = min(took, job.Time/payload.SearchShare)
	} else if job.Time > 0 {
		took = min(took, job.Time)
	}
	return took, min(job.Budget, int64(float64(took)/float64(max(each, 1))*float64(job.SeqLen)))
}

// refineTime returns how long refinement takes, given the tokens that the job calibrates on and the
// time to score one.
func refineTime(job jobs.Run, c model.Config, tokens int, each time.Duration) time.Duration {
	switch {
	case !job.Refines():
		return 0
	case job.Refine != jobs.RefineAuto:
		tokens = int(job.RefineTokens())
	}
	round := func(tokens int) time.Duration { return each * time.Duration(workload.Refinement(c, job, tokens)) }
	if job.Time > 0 {
		return min(job.Time, round(tokens)+round(jobs.MostRefineTokens))
	}
	return round(tokens)
}

// openText opens the text of a job for a forecast. If the model is to write one, and has not done
// so for another run, windows of random tokens take its place: any tokens take as long.
func openText(s *evaluator.Slot, job jobs.Run) (o inputs.Opened, err error) {
	o = inputs.Opened{Job: inputs.WithGeneral(job), Slot: s}
	if o.Files, err = inputs.ReadFiles(job, ""); err != nil {
		return o, err
	}
	o.Imatrix = o.Files[jobdir.Imatrix]
	if o.Job.WritesText() {
		o.Job.Text = inputs.WrittenText(s, job)
	}
	if !o.Job.WritesText() {
		o.Split, o.Text, o.HeldOut, err = corpus.ForRun(s.Checkpoint, o.Job)
		return o, err
	}
	rng := rand.New(rand.NewPCG(1, 1))
	windows := corpus.Windows{}
	for i := range inputs.TextOptions(job).Texts {
		window := make([]int32, job.SeqLen)
		for i := range window {
			u := rng.Float64() // some tokens are much more frequent than others
			window[i] = int32(u * u * u * u * float64(s.Config().Vocab))
		}
		windows.Tokens, windows.Numbers = append(windows.Tokens, window), append(windows.Numbers, i)
	}
	o.Split, err = corpus.Divide("", windows, job.SeqLen)
	o.Split.Calibration = o.Split.Calibration.First(max(1, int(job.CalibrationTokens/int64(job.SeqLen))))
	return o, err
}

// timeText returns the time for the model to write a text.
func timeText(ctx context.Context, s *evaluator.Slot, o selftext.Options) (time.Duration, error) {
	together := min(selftext.Together, o.Texts, s.MaxTexts(o.Tokens))
	began := now()
	_, err := s.Generate(ctx, make([]int32, together), sampleTokens, func(int, []int32, []float32) int32 { return 0 }, nil)
	return now().Sub(began) * time.Duration(o.Texts*o.Tokens) / time.Duration(together*sampleTokens), err
}
