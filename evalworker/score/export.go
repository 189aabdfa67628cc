package score

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Export writes a point of a run, or a model with a file of levels, as [writer.Write] does. A GGUF
// file of an architecture that cannot be evaluated is written as [writer.WriteListed] does, and a
// mixture with fewer experts as [writer.WriteExperts] does.
//
// An export that fails the comparison in fast numerics is written and compared again in exact ones.
// Fast numerics round every input to bfloat16, which amplifies the rounding of a tensor to 16 bits:
// a correct file of GPT-2 differed by 2e-3 on one window, and by 3e-6 in exact numerics.
func Export(ctx context.Context, h *host.Host, in writer.Input, report payload.Reporter) (writer.Result, error) {
	res, err := exportOnce(ctx, h, in, report)
	if errors.Is(err, writer.ErrDiffers) && in.Numerics == jobs.NumericsFast {
		in.Numerics = jobs.NumericsExact
		return exportOnce(ctx, h, in, report)
	}
	return res, err
}

var errNotListed = errors.New("the model is not a list of matrices")

func exportOnce(ctx context.Context, h *host.Host, in writer.Input, report payload.Reporter) (writer.Result, error) {
	in, err := writer.Check(in)
	if err != nil {
		return writer.Result{}, err
	}
	in.Options = &h.Options
	if in.Experts != 0 {
		return exportExperts(ctx, h, in, report)
	}
	if in.Folder != "" && in.Cache == "" && in.Runtime == jobs.DeployableVLLM {
		shares, err := jobs.ReadShares(in.Folder)
		if err != nil {
			return writer.Result{}, err
		}
		if shares != nil && shares.Runtime == jobs.DeployableVLLM {
			in.Cache = shares.Keys
		}
	}
	var p *Point
	if in.Folder != "" {
		if p, err = FindPoint(in.Folder, in.Point); err != nil {
			return writer.Result{}, err
		}
		in.Within = cmp.Or(in.Within, p.sizeLimit())
	}
	if in.Folder == "" && in.Bank == "" && in.Text == "" && in.Format != writer.FormatMLX { // a listed model is only copied and rounded, at any size
		if res, err := writer.WriteListed(ctx, h.Pool, in, errNotListed, report); !errors.Is(err, errNotListed) {
			return res, err
		}
	}
	x, release, err := Subject(ctx, h, in, p)
	if errors.Is(err, fault.ErrUnsupported) && in.Folder == "" {
		return writer.WriteListed(ctx, h.Pool, in, err, report)
	}
	if err != nil {
		return writer.Result{}, err
	}
	defer release()
	if err := x.Slot.Checkpoint.Check(); err != nil {
		return writer.Result{}, err
	}
	if err := checkForeign(x, in); err != nil {
		return writer.Result{}, err
	}
	return writer.Write(ctx, x, in, report)
}

// Subject loads the candidate to export: the point p of a run or, if p is nil, the model and the
// levels that in names. The caller must release it.
func Subject(ctx context.Context, h *host.Host, in writer.Input, p *Point) (x *writer.Subject, release func(), err error) {
	key := evaluator.Key{Ref: in.Model, Numerics: evaluator.MustParseNumerics(cmp.Or(in.Numerics, jobs.NumericsExact)), Fold: evaluator.FoldOf(in.Bank)}
	config, delta := in.Config, in.Delta
	if p != nil {
		own := host.ModelKey(p.Run)
		key.Ref, key.Digest, key.Evaluator, key.Fold = own.Ref, own.Digest, own.Evaluator, own.Fold
		config, delta = filepath.Join(in.Folder, filepath.FromSlash(p.Config)), cmp.Or(in.Delta, p.healed)
	}
	s, err := h.Pool.Acquire(ctx, key)
	if err != nil {
		return nil, nil, err
	}
	x = &writer.Subject{Slot: s, Options: h.Options}
	var own *bank.Bank // opened by this call
	release = func() {
		h.Pool.Release(s)
		if own != nil {
			_ = own.Close() // opened for reading only
		}
	}
	if p != nil {
		x.Card = p.describe
		x.Bank, err = p.Bank(h)
	} else if in.Bank != "" {
		x.Bank, err = s.OpenBank(in.Bank)
		own = x.Bank
	}
	if err == nil && config != "" {
		if writer.Lists(in.Format) {
			x.Levels, err = evaluator.ReadNames(config, s.Config(), x.Bank)
		} else {
			x.Levels, err = s.ReadLevels(config, x.Bank)
		}
	}
	if err == nil {
		x.Delta, err = training.ReadDelta(delta, s)
	}
	if err == nil {
		err = readText(x, p, in)
	}
	if err != nil {
		release()
		return nil, nil, err
	}
	x.NLL = func(ctx context.Context, s *evaluator.Slot, v model.Variant, report payload.Reporter) (float64, int64, error) {
		score, err := Windows(ctx, h, s, x.Windows, v, false, report)
		if err != nil {
			return 0, 0, err
		}
		return score.Means().NLL.Value, score.Total(), nil
	}
	x.Peaks = func(ctx context.Context, v model.Variant) ([]model.CachePeaks, error) {
		calibration := x.Windows
		if p != nil {
			var err error
			if calibration, err = p.Run.Windows(rundir.PartCalibration); err != nil {
				return nil, err
			}
		}
		e, err := h.Pool.Differentiable(s) // llama.cpp does not say it
		if err != nil {
			return nil, err
		}
		return e.CachePeaks(ctx, calibration.Pick(calibration.Spread(cacheWindows)).Tokens, v)
	}
	return x, release, nil
}

// readText sets the windows to compare the export on: the held-out windows of a run or, of a text
// that is named, those that [Model] takes. p is nil without a run.
func readText(x *writer.Subject, p *Point, in writer.Input) (err error) {
	x.SeqLen = x.Slot.Config().Within(in.SeqLen)
	if p != nil {
		x.SeqLen = p.Run.Prepared.SeqLen
		x.Text = corpus.Source{Name: cmp.Or(p.Run.Job.HeldOutText, p.Run.Job.Text, jobs.Builtin), Digest: p.front.HeldOutText}
	}
	if p != nil && in.Text == "" {
		x.Windows, err = p.Run.Windows(rundir.PartHeldOut)
		x.Windows = x.Windows.First(in.MaxWindows)
		return err
	}
	x.Windows, x.Text, err = readWindows(in.Text, x.Slot.Checkpoint, x.SeqLen, in.MaxWindows)
	return err
}

// leastBits is a number of bits per weight that runs for transformers and vLLM reach with every
// model: their smallest forms, integers of 4 bits, take a little less.
const leastBits = 4.5

// checkForeign returns an error for a folder whose levels are types of llama.cpp or MLX. No library
// of Hugging Face's packs these, so that it would have 16 bits per weight, where the levels were
// chosen for a size. Simulated asks for such a folder on purpose.
func checkForeign(x *writer.Subject, in writer.Input) error {
	c, levels, foreign := x.Slot.Config(), x.Levels.ExpandFor(x.Slot.Config()), ""
	if in.Format != writer.FormatHuggingFace || in.Simulated {
		return nil
	}
	for _, m := range c.Modules() {
		l := levels[m.Name]
		_, grouped := l.Integers()
		if grouped || l.FP8() || l.FourBit() != "" {
			return nil
		}
		if l.Type() != "" {
			foreign = l.Loaded() + ", such as " + l.Type()
		}
	}
	if foreign == "" {
		return nil
	}
	_, bits, err := x.Levels.Bytes(c)
	if err != nil {
		return err
	}
	runtime := cmp.Or(in.Runtime, jobs.DeployableTransformers)
	return fault.Job("evalworker: the levels are quantization types of %s, which %s does not load, so the "+
		"checkpoint would have 16 bits per weight. For a compressed checkpoint, use "+
		"`paretopress run --model %s --deployable %s --target bpw=%.1f`; --simulated writes the 16-bit one",
		foreign, runtime, jobs.ShellWord(x.Slot.Key.Ref), runtime, max(bits, leastBits))
}

// CheckWindows is the number of held-out windows on which a file is compared with what was
// evaluated.
const CheckWindows = 1
