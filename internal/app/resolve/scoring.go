package resolve

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/score"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
)

// CompleteScoring checks what is to be scored, and downloads its models. With shorten, windows
// become no longer than the model's context.
func (rs *Resolver) CompleteScoring(ctx context.Context, in *score.Input, shorten bool) (err error) {
	if in.Text == "" && in.Task == "" && in.Model != jobs.Builtin && in.Teacher != jobs.Builtin && !in.HasText() {
		return fault.Usage("--text, --task: at least one of them is required")
	}
	if err := rs.completeSettings(in); err != nil {
		return err
	}
	rs.SayTask(in.Task)
	in.Bank = rs.FindBank(in.Bank)
	for _, ref := range []*string{&in.Model, &in.Teacher} {
		if _, *ref, err = rs.FetchModel(ctx, *ref); err != nil {
			return err
		}
	}
	if err := rs.inspectScored(ctx, in.Model); err != nil {
		return err
	}
	if err := rs.checkRotatedFile(ctx, in.Model, in.Evaluator); err != nil {
		return err
	}
	if shorten {
		in.SeqLen, err = rs.Within(ctx, in.Model, in.SeqLen)
	}
	return err
}

// completeSettings checks the settings of an evaluation, and says where task scores are saved.
func (rs *Resolver) completeSettings(in *score.Input) error {
	switch {
	case in.Part != jobs.PartAll && in.Part != jobs.PartHeldOut:
		return fault.BadSetting("part", "%q is neither %s nor %s", in.Part, jobs.PartAll, jobs.PartHeldOut)
	case in.MaxWindows < 0:
		return fault.BadSetting("max-seqs", "%d is negative", in.MaxWindows)
	}
	if rs.Catalog.Data != "" {
		in.SavedScores = filepath.Join(rs.Catalog.Data, "scores")
	}
	return cmp.Or(filecheck.CheckEvaluator(in.Evaluator), CheckScoring(*in))
}

// CompleteComparison is like [Resolver.CompleteScoring] for several files and their original.
func (rs *Resolver) CompleteComparison(ctx context.Context, in *score.FilesInput, shorten bool) error {
	if err := rs.completeSettings(&in.Input); err != nil {
		return err
	}
	refs := append([]string{in.Teacher}, in.Models...)
	paths := make([]string, len(refs))
	for _, remote := range []bool{false, true} { // A mistyped path is reported before any download.
		for i, ref := range refs {
			if hub.IsRef(ref) != remote {
				continue
			}
			path, limit, err := rs.fetchCompared(ctx, ref, in.Input)
			if err != nil {
				return err
			}
			if !shorten && limit < in.SeqLen {
				return fault.BadSetting("seq-len", "%s has a context of only %d tokens; use at most that", ref, limit)
			}
			paths[i], in.SeqLen = path, limit
		}
	}
	in.Teacher, in.Models = paths[0], paths[1:]
	return nil
}

// fetchCompared downloads and opens a model of a comparison. It returns its path, and in.SeqLen or
// the model's context, whichever is shorter.
func (rs *Resolver) fetchCompared(ctx context.Context, ref string, in score.Input) (path string, seqLen int, err error) {
	if _, path, err = rs.FetchModel(ctx, ref); err != nil {
		return "", 0, err
	}
	ck, err := rs.OpenAny(ctx, path)
	if err != nil {
		return "", 0, err
	}
	if adapter := writer.AdapterOf(path); adapter != "" {
		rs.Say("note    %s is evaluated without its adapter, %s", ref, adapter)
	}
	if bits := filecheck.BitsOfModel(ck); ref == in.Teacher && bits < 8 {
		rs.Say("warning the original, %s, is itself quantized to %.1f bits per weight; use the 16-bit model if you can", ref, bits)
	}
	return path, ck.Config().Within(in.SeqLen), rs.checkRotatedFile(ctx, path, in.Evaluator)
}

// inspectScored refuses a model with a NaN that any text would meet, and says what a score does not
// cover.
func (rs *Resolver) inspectScored(ctx context.Context, ref string) error {
	ck, err := rs.OpenAny(ctx, ref)
	if err != nil {
		return nil // scoring reports it when it opens the model
	}
	if err := ck.CheckUsed(); err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	if err := ck.Check(); err != nil {
		rs.Say("warning %v", err)
	}
	if ck.Pictures() {
		rs.Say("note    only the text model is evaluated; vision and audio encoders are left out")
	}
	return nil
}

// CheckScoring returns an error for the first invalid one of the settings that eval and export
// share: Text, Task, Config, Bank, Numerics and SeqLen.
func CheckScoring(in score.Input) error {
	switch {
	case in.SeqLen < 2:
		return fault.BadSetting("seq-len", "%d, want at least 2 tokens", in.SeqLen)
	case in.Numerics != jobs.NumericsExact && in.Numerics != jobs.NumericsFast:
		return fault.BadSetting("numerics", "%q is neither exact nor fast", in.Numerics)
	case in.Bank != "" && in.Config == "":
		return fault.Usage("--bank needs --config")
	}
	if err := absolutePaths(pathSetting{"text", &in.Text, true}); err != nil {
		return err
	}
	if _, err := os.Stat(in.Task); in.Task != "" && !questions.IsBuiltin(in.Task) && err != nil {
		return fault.BadSetting("task", "%w", err)
	}
	if _, err := os.Stat(in.Config); in.Config != "" && err != nil {
		return fault.BadSetting("config", "%w", err)
	}
	return nil
}
