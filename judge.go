package paretopress

import (
	"cmp"
	"context"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Evaluation says which model to score on what. Models and the text are named as in [Job].
type Evaluation struct {
	Model   string
	Teacher string // from which the KL divergence is measured, usually the original; empty: none
	Text    string // may be empty only for the builtin model; "general" comes with this module
	Windows int    // of 512 tokens, from the beginning of the text; 0: all
}

// Score is how well a model predicts a text, in nats a token.
type Score struct {
	Tokens int64
	NLL    objective.Mean
	KL     *objective.Mean // nil without a teacher
}

// Evaluate scores a model on a text, as the command eval does: a GGUF file with its inputs rounded
// as in llama.cpp.
func Evaluate(ctx context.Context, e Evaluation, o Options) (_ Score, err error) {
	defer classify(&err)
	rs, err := o.resolver()
	if err != nil {
		return Score{}, err
	}
	defer rs.CloseModels()
	in := score.Input{Model: cmp.Or(e.Model, jobs.Builtin), Teacher: e.Teacher, Text: e.Text, MaxWindows: e.Windows, SeqLen: 512, Part: jobs.PartAll, Numerics: jobs.NumericsExact}
	switch {
	case in.Text == "" && in.Model != jobs.Builtin && in.Teacher != jobs.Builtin:
		return Score{}, fault.Usage("an evaluation needs Text: a file, or %q", jobs.GeneralText)
	case e.Windows < 0:
		return Score{}, fault.Usage("Windows is %d; it may not be negative", e.Windows)
	}
	if err := rs.CompleteScoring(ctx, &in, true); err != nil {
		return Score{}, err
	}
	w := evalworker.NewWorkbench(rs.Options())
	defer func() { _ = w.Close() }() // opened for reading only
	res, err := w.ScoreModel(ctx, in, func(now payload.Progress) { rs.Watch("eval", now) })
	if res.Note != "" {
		rs.Say("warning %s", res.Note)
	}
	return Score{Tokens: res.Tokens, NLL: res.NLL, KL: res.KL}, err
}

// Checking says which files to compare with their original.
type Checking struct {
	Original  string // named as [Job.Model]
	Files     []string
	Prompts   string  // file with a prompt on each line; by default 20 that come with this module
	MaxTokens int     // of an answer; by default 256, or 2048 for a model that reasons first
	MaxKL     float64 // above which a file fails; by default [check.DefaultMaxKL]
}

// Check finds out whether files answer as their original does, as the command check does: in
// llama.cpp, if its libraries are found. It returns a result for each file. One that fails is no
// error: see [check.Result.Passed].
func Check(ctx context.Context, c Checking, o Options) (_ []check.Result, err error) {
	defer classify(&err)
	rs, err := o.resolver()
	if err != nil {
		return nil, err
	}
	defer rs.CloseModels()
	switch {
	case c.Original == "" || len(c.Files) == 0:
		return nil, fault.Usage("a check needs Original and at least one of Files")
	case c.MaxTokens < 0 || c.MaxKL < 0:
		return nil, fault.Usage("MaxTokens is %d and MaxKL %v; neither may be negative", c.MaxTokens, c.MaxKL)
	}
	report, err := rs.CheckFiles(ctx, c.Files, resolve.CheckOptions{Teacher: c.Original, Prompts: c.Prompts, MaxTokens: c.MaxTokens, MaxKL: c.MaxKL, Context: resolve.LongContext})
	if err != nil {
		return nil, err
	}
	var results []check.Result
	for _, f := range report.Files {
		results = append(results, f.Result)
	}
	return results, nil
}
