package paretopress

import (
	"cmp"
	"context"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Evaluation says which model to score on which text. Models and texts are named as in [Job].
type Evaluation struct {
	Model string
	// Teacher is the reference for the KL divergence, usually the original model. It is optional.
	Teacher string
	// Text is the evaluation text, or "general" for the built-in one. It is required, except for the
	// built-in model.
	Text string
	// Windows limits the evaluation to this many windows of 512 tokens from the start of the text.
	// If it is 0, the whole text is used.
	Windows int
}

// Score says how well a model predicts a text, in nats per token. Lower is better.
type Score struct {
	Tokens int64           // the number of tokens that were scored
	NLL    objective.Mean  // the negative log-likelihood
	KL     *objective.Mean // the KL divergence from the teacher, or nil without a teacher
	// Vocabulary is set if the model has only some of the teacher's tokens. KL is then over those.
	Vocabulary *evaluator.VocabularyLoss
	// TokenizerDiffers is set if the model turns text into other tokens than the teacher does. Both
	// read the teacher's tokens, so KL does not show what that costs.
	TokenizerDiffers bool
}

// Evaluate scores a model on a text, like the command "paretopress eval". For a GGUF file it
// quantizes activations as llama.cpp does.
func Evaluate(ctx context.Context, e Evaluation, o Options) (_ Score, err error) {
	defer classify(&err, evaluationFields)
	rs, err := o.resolver(evaluationFields)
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
	res, err := w.ScoreModel(ctx, in, func(now payload.Progress) { rs.Watch(StepScore, now) })
	if res.Note != "" {
		rs.Say("warning %s", res.Note)
	}
	for _, line := range res.Tokenizer.Lines() {
		rs.Say("note    %s: %s", in.Model, line)
	}
	differs := res.Tokenizer.TokenizesDifferently()
	return Score{Tokens: res.Tokens, NLL: res.NLL, KL: res.KL, Vocabulary: res.Vocabulary, TokenizerDiffers: differs}, err
}

// Checking says which files to compare with their original model.
type Checking struct {
	// Original is the uncompressed model, named as in [Job.Model].
	Original string
	// Files are the paths of the compressed models.
	Files []string
	// Prompts is a file with one prompt per line. By default, 20 built-in prompts are used.
	Prompts string
	// MaxTokens limits the length of an answer. The default is 256, or 2048 for a reasoning model.
	MaxTokens int
	// MaxKL is the KL divergence above which a file fails. The default is [check.DefaultMaxKL].
	MaxKL float64
}

// CheckResult is the result of [Check] for one file. Its fields Passed and Verdict summarize it.
type CheckResult = check.Result

// Check tests whether compressed models answer prompts as their original does, like the command
// "paretopress check". It uses llama.cpp if its libraries are found. It returns one result for each
// file. A file that fails the check does not cause an error: see [check.Result.Passed].
func Check(ctx context.Context, c Checking, o Options) (_ []CheckResult, err error) {
	defer classify(&err, checkingFields)
	rs, err := o.resolver(checkingFields)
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
	report, err := rs.Checker().CheckFiles(ctx, c.Files, filecheck.Options{Teacher: c.Original, Prompts: c.Prompts, MaxTokens: c.MaxTokens, MaxKL: c.MaxKL, Context: filecheck.LongContext})
	if err != nil {
		return nil, err
	}
	var results []check.Result
	for _, f := range report.Files {
		results = append(results, f.Result)
	}
	return results, nil
}
