package forecast

import (
	"cmp"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/workload"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// What the process holds, for [Ahead].
const (
	programBytes = 700e6 // the program, its server, and room for the garbage collector
	// factorCopies is the memory to factor a Gram matrix, relative to its size: a copy, and the
	// triangle that remains.
	factorCopies = 1.5
	// storedCopies is the size of a block's Gram matrices as the bank stores them, relative to
	// their size in memory.
	storedCopies = 0.25
	usualBits    = 4.5 // for a weight, where a job asks for no size
	tokenBytes   = 35  // of a GGUF file for a token: its text, its type and how it merges
)

// Outlook says what a run will take to its first file, from the shapes of its model alone.
type Outlook struct {
	Text   time.Duration // for the model to write a text
	Levels time.Duration // from then on; 0: not known
	Token  time.Duration // to score a candidate on a token; 0: not known
	Inputs int64         // bytes on disk for statistics of the inputs, which are left out where there is no room
	Files  int64         // bytes on disk for levels and files
	Memory int64         // bytes of the process, without caches and the mapped model

	decoded int64 // bytes of the weights in float32, without experts, which are never cached
	config  *model.Config
}

// PeakMemory estimates the most bytes that the process takes if no memory limit interferes, given
// the bytes for its caches. Until the initial file, only decoded weights are cached. It returns 0 if
// o.Memory is not known.
func (o Outlook) PeakMemory(cache int64) int64 {
	return o.Memory + min(o.decoded, max(0, cache)*3/8)
}

// Work is what [Ahead] needs to know of a job, beside its model.
type Work struct {
	Tokens  int64   // to calibrate on
	Writes  int64   // tokens of the text that the model writes itself; 0: it has one
	Size    int64   // of all files, in bytes
	Threads int     // that compute
	Speed   float64 // operations that one of them does in a second, as [ProductSpeed] measures it; 0: times are not known

	// WeightTime is the result of [WeightTime] in seconds. If it is 0, a typical CPU is assumed.
	WeightTime float64

	lateScales           bool          // See [builder.Builder.LateScales].
	window, types, files int           // These are 0 if they are not known.
	edition              level.Edition // of the bank; 0 counts as the second
	swept                bool          // See [workload.Job.Swept].
}

func (w Work) job() workload.Job {
	return workload.Job{
		Tokens: w.Tokens, Window: w.window, Types: w.types, LateScales: w.lateScales,
		Edition: w.edition, Swept: w.swept, Speed: w.Speed, WeightTime: w.WeightTime,
	}
}

// Stages returns the work of the stages until the initial file, as [Ahead] counts it. Their
// proportions depend on the CPU, so it times the CPU for a third of a second if w has no Speed and
// the run is long enough for that to matter.
func (w Work) Stages(c model.Config) payload.Work {
	const longRun = 1e12 // operations for a pass over the calibration data
	if w.Speed == 0 && workload.TokenOps(c)*float64(w.Tokens) > longRun {
		w.Speed, w.WeightTime = ProductSpeed(), weightTime(w.bits(c), w.swept)
	}
	return workload.Count(c, w.job())
}

// bits returns the average bits per weight of the job's files.
func (w Work) bits(c model.Config) float64 {
	return 8 * float64(w.Size) / float64(max(1, w.files)) / float64(c.Parameters())
}

// WorkOf returns the work of a job on a model, without the speed of the machine.
func WorkOf(job jobs.Run, c model.Config) Work { return WorkIn(inputs.Edition(job, c), job, c) }

// WorkIn is [WorkOf] for a run that has begun, and keeps the edition of its bank.
func WorkIn(e level.Edition, job jobs.Run, c model.Config) Work {
	experts := inputs.ExpertsVersion(job, c)
	w := Work{Tokens: inputs.CalibrationTokens(job, c, experts), lateScales: experts == builder.LateScalesVersion}
	w.window, w.types, w.files = job.SeqLen, len(job.Types), len(job.Files())
	if job.Quantizes() {
		w.edition, w.swept = e, e >= level.ThirdEdition && job.Deployable == jobs.DeployableGGUF
	}
	if job = inputs.WithGeneral(job); job.WritesText() {
		o := inputs.TextOptions(job)
		w.Writes = int64(o.Texts) * int64(o.Tokens)
		w.Tokens = min(w.Tokens, w.Writes/2)
	}
	weights := float64(c.Parameters())
	add := func(bytes float64) { w.Size += int64(min(bytes, 2*weights)) } // no file has more than 16 bits a weight
	for _, name := range append([]string{job.Memory}, job.Sizes...) {
		if bytes, err := search.ParseSize(name); name != "" && err == nil {
			add(float64(bytes))
		}
	}
	switch target, err := search.ParseTarget(job.Target); {
	case err != nil:
	case target.Kind == search.TargetSize:
		add(target.Value)
	case target.Kind == search.TargetBits:
		add(target.Value * weights / 8)
	}
	w.Size = cmp.Or(w.Size, int64(usualBits*weights/8))
	return w
}

// Ahead estimates what a run will take on a model that is not there yet: to calibrate, to price
// levels from gradients and to build the levels of the first file.
func Ahead(c model.Config, w Work) Outlook {
	out := Outlook{Files: 2 * w.Size, Memory: memoryAhead(c, w.edition, w.Tokens), decoded: 4 * c.Parameters(), config: &c}
	out.Inputs = builder.InputBytes(w.edition, c) + builder.ExpertInputBytes(c, int(w.Tokens))
	for _, m := range c.BranchModules() {
		if m.Count > 1 {
			out.decoded -= 4 * int64(m.Rows) * int64(m.Cols)
		}
	}
	if w.Speed <= 0 {
		return out
	}
	took := func(operations float64) time.Duration {
		return time.Duration(w.job().Seconds(operations) / float64(max(1, w.Threads)) * float64(time.Second))
	}
	token := workload.TokenOps(c)
	calibration, costs, quantization, writing := w.Stages(c).Initial(max(1, w.files))
	out.Text = took(token * float64(w.Writes))
	out.Levels = took(token * (calibration + costs + quantization + writing))
	out.Token = took(token + 2*float64(c.Vocab)*float64(c.Hidden)) // with the original's predictions
	return out
}

// Output returns the size of the output files in bytes. They are the half of o.Files that is not in
// the bank.
func (o Outlook) Output() int64 { return o.Files / 2 }

// Initial returns the forecast until the initial file, as if the bank were empty.
func (o Outlook) Initial() Forecast {
	stored := o.Inputs + o.Files - o.Output()
	return Forecast{Text: o.Text, Levels: o.Levels, Disk: stored, DiskMost: stored}
}

// Forecast is like [Outlook.Initial] for the whole of a job that searches a space.
func (o Outlook) Forecast(job jobs.Run, s *search.Space) Forecast {
	f := o.Initial()
	f.DiskMost = o.Inputs
	for _, u := range s.Units {
		for _, l := range u.Levels {
			f.DiskMost += l.Bytes
		}
	}
	var searched int64
	f.Search, searched = searchTime(job, o.Token*time.Duration(job.SeqLen))
	if o.config != nil {
		f.Refine = refineTime(job, *o.config, int(job.CalibrationTokens), o.Token)
	}
	f.HeldOut = o.Token * time.Duration(results.TokenBudget(job, s, int(job.CalibrationTokens)/job.SeqLen, searched/4))
	return f
}

// sketchCopies is the memory for reducing the sketch of a wide input, relative to the sketch.
const sketchCopies = 1.4

// memoryAhead estimates the memory in bytes of a process that calibrates on so many tokens, prices
// levels and builds them. These take turns, so the largest of them counts.
func memoryAhead(c model.Config, e level.Edition, tokens int64) int64 {
	weights, grams := make([]float64, c.Layers), make([]float64, c.Layers)
	widest, sketch := float64(c.Hidden), 0.0
	for _, m := range c.BranchModules() {
		cols := float64(m.Cols)
		if m.Count > 1 { // experts are decoded one by one, but their levels are held together
			weights[m.Block] += float64(m.Rows) * cols * 2 * usualBits / 32
			if builder.ReadsFirst(m) && evaluator.HasOwnGrams(c.Experts, m.Cols, int(tokens)) {
				grams[m.Block] += float64(m.Count) * cols * cols * (1 + factorCopies)
			}
			continue
		}
		weights[m.Block] += float64(m.Rows) * cols
		if builder.HasLowRank(e, c, m.Cols) {
			sketch = max(sketch, sketchCopies*cols*float64(evaluator.SketchRows(int(tokens))))
		} else if builder.ReadsFirst(m) {
			grams[m.Block] += cols * cols
			widest = max(widest, cols)
		}
	}
	block := 0.0 // numbers in float32
	for i := range weights {
		block = max(block, sketch+grams[i]+max(weights[i], storedCopies*grams[i]+factorCopies*widest*widest))
	}
	calibration := 4 * (float64(tokens)*float64(c.Hidden) + block)
	gradients := evaluator.GradientBytes(c, price.BatchTokens(e))
	return programBytes + max(int64(calibration), gradients)
}

// PresetAhead estimates the size of the GGUF file that a preset of llama.cpp makes of a model, from
// its shapes alone. It returns 0 if there is no such preset.
func PresetAhead(c model.Config, name string) (bytes int64) {
	if slices.Contains(export.MLXPresets, name) {
		return export.MLXPresetAhead(c, name)
	}
	for _, p := range export.Presets(c) {
		if p.Name != name {
			continue
		}
		for _, m := range c.Matrices() {
			bytes += p.Types[m.Name].Bytes(m.Rows, m.Cols)
		}
		return bytes + tokenBytes*int64(c.Vocab)
	}
	return 0
}
