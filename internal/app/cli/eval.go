package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/score"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) evalCommand() *cobra.Command {
	var c comparing
	var to reportFiles
	var stdin bool
	in := &c.Input
	cmd := &cobra.Command{
		Use:   "eval [MODEL… | RUN [POINT]]",
		Short: "Measure a model's perplexity, KL divergence or task accuracy, or compare several files",
		Long: `Eval measures a model's loss (negative log-likelihood) on an evaluation text. The text is split into
non-overlapping windows of --seq-len tokens, and every token except the first of each window is scored. For
instruction data, only the answers are scored.

With several GGUF files or MLX models and --teacher, eval compares them with their original in one table: size,
KL divergence, same top token and accuracy on each --task. It also says which differences between the files are
larger than the noise. Task scores are saved in the data directory, so a repeated command reuses them.

With --config, eval compresses the model first and also measures the KL divergence from the original. The
configuration file has one line "module: level" for each compressed module. A level is a way to compress a
module, such as q4_K; paretopress bank levels lists them.

With RUN and POINT, eval repeats the run's measurement of one model on its Pareto front. See paretopress
export --help for the ways to name a point.

With --task, eval also measures accuracy on multiple-choice questions. Each line of the file is a JSON
object with the keys question, choices, answer (a zero-based index, a letter or the text of a choice) and
optionally context. The formats of ARC, HellaSwag, MMLU, MMLU-Pro, TruthfulQA, BoolQ, RACE and other
datasets also work.`,
		Example: `  paretopress eval model.gguf --text corpus.txt
  paretopress eval ours.gguf theirs.gguf --teacher original.gguf --task arc_easy.jsonl --plot compare.svg`,
		SuggestFor: []string{"compare"},
		Args:       cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			c.fixedSeqLen, c.tasks = cmd.Flags().Changed("seq-len"), slices.Compact(c.tasks)
			several := len(args) > 2 || len(args) == 2 && (isModelFile(args[1]) || c.Teacher != "" && !s.isRun(args[0]))
			if several || len(c.tasks) > 1 || to != (reportFiles{}) {
				return s.evalFiles(cmd, args, c, to)
			}
			return s.evalOne(cmd, args, c, stdin)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&in.Model, "model", jobs.Builtin, modelUsage)
	f.StringVar(&in.Teacher, "teacher", "", "reference `model` for the KL divergence and the answers, such as the original of a "+
		"fine-tuned or compressed model (default: the input model itself)")
	f.StringVar(&in.Text, "text", "", "`files` with evaluation text as for run --text, or with instruction data as "+
		"JSON or a table (default: with --teacher, 16 held-out windows of the built-in general text; "+
		"otherwise the text of the built-in model, or none with --task)")
	f.StringArrayVar(&c.tasks, "task", nil, tasksUsage)
	f.StringVar(&to.html, "out", "", "write the comparison with --teacher to this HTML `file`")
	f.StringVar(&to.plot, "plot", "", "plot the comparison with --teacher in this .svg, .pdf or .png `file`")
	f.StringVar(&in.Config, "config", "", "configuration `file` with one \"module: level\" line for each module to "+
		"compress (default: leave the model unchanged)")
	f.StringVar(&in.Bank, "bank", "", "`bank` that holds the calibrated or imported levels of --config, given as a "+
		"directory or as a name from bank ls")
	f.StringVar(&in.Delta, "delta", "", "delta `file` written by finetune, to merge into the model")
	f.IntVar(&in.SeqLen, "seq-len", defaultSeqLen, "length in tokens of the windows that the text is split into")
	f.StringVar(&in.Part, "part", jobs.PartAll, "part of the text to evaluate: all, or held-out (every fourth "+
		"window, which is what run and finetune report on)")
	f.IntVar(&in.MaxWindows, "max-seqs", 0, "maximum number of text windows to use (default: all)")
	f.StringVar(&in.Numerics, "numerics", jobs.NumericsExact, "arithmetic to use: exact (float32, identical results "+
		"on every CPU) or fast (bfloat16 products, identical results on CPUs of the same kind)")
	f.StringVar(&in.CacheKeys, "cache-keys", "", "quantization `type` of the keys in the KV cache: "+llamaCaches+" as in llama.cpp, fp8 as "+
		"in vLLM, or bfp4 (4-bit block floating point) (default: what the checkpoint specifies, otherwise unquantized)")
	f.StringVar(&in.CacheValues, "cache-values", "", "quantization `type` of the values in the KV cache, with the "+
		"same choices as --cache-keys (default: what the checkpoint specifies, otherwise unquantized)")
	f.BoolVar(&in.ExactInputs, "exact-inputs", false, "evaluate only the weights of a GGUF file, without simulating "+
		"llama.cpp's 8-bit quantization of activations")
	f.StringVar(&in.Evaluator, "evaluator", "", evaluatorUsage+
		" (default: engine, or llama for models that the engine does not support)")
	f.BoolVar(&stdin, "stdin", false, "evaluate candidates of RUN for an external optimizer: load the model once, "+
		"then print one line of JSON for each line of JSON on standard input")
	s.llamaFlag(f)
	s.limitFlags(f)
	return cmd
}

func (s *session) isRun(name string) bool {
	_, err := s.catalog.FindJob(name, catalog.Run.Name)
	return err == nil && !isModelFile(name)
}

// evalFiles compares the models that the arguments name with their original.
func (s *session) evalFiles(cmd *cobra.Command, args []string, c comparing, to reportFiles) error {
	if i := slices.IndexFunc(args, s.isRun); i >= 0 {
		return fault.Usage("eval takes a run with at most one point and one task; "+
			"to compare or plot its files, use: paretopress report %s [FILE…] [--task FILE]", args[i])
	}
	if cmd.Flags().Changed("model") {
		args = append([]string{c.Model}, args...)
	}
	c.Model = ""
	switch {
	case anyChanged(cmd.Flags(), "config", "bank", "delta", "stdin"):
		return fault.Usage("a comparison takes stored models, without --config, --bank, --delta or --stdin; " +
			"use paretopress export to write such a model first")
	case c.Teacher == "" || len(args) == 0:
		return fault.Usage("to compare files, name their original with --teacher: " +
			"paretopress eval FILE… --teacher ORIGINAL")
	}
	if err := checkFigure("plot", to.plot); err != nil {
		return err
	}
	return s.compareAndWrite(cmd.Context(), c, args, to)
}

// evalOne scores one model or one point of a run.
func (s *session) evalOne(cmd *cobra.Command, args []string, c comparing, stdin bool) error {
	args, err := s.subject(cmd, args, &c.Model)
	if err != nil {
		return err
	}
	if stdin {
		return s.evalStdin(cmd, args)
	}
	if len(c.tasks) > 0 {
		if c.Task, err = resolve.AtHome("task", c.tasks[0], s.catalog.Home()); err != nil {
			return err
		}
	}
	if len(args) == 0 {
		if c.Teacher != "" && c.Model != jobs.Builtin && c.lacksText() {
			c.setDefaultText()
			s.Say("note    the evaluation text is %s; use --text for your own", c.textName())
		}
		c.Model = s.modelFor(c.Model, c.Delta)
		c.Config, c.Bank = s.configFor(c.Config, c.Delta), s.resolver.FindBank(c.Bank)
		return s.launcher.WithBank(cmd.Context(), c.Bank, c.Config, func() error {
			return s.eval(cmd.Context(), c.Input, !c.fixedSeqLen)
		})
	}
	folder, err := s.pointOf(cmd, args, "teacher", "seq-len")
	if err != nil {
		return err
	}
	if !cmd.Flags().Changed("numerics") {
		c.Numerics = "" // the run's
	}
	in, err := score.OfRun(folder, args[1], c.Input)
	if err != nil {
		return err
	}
	return s.launcher.WithLevels(cmd.Context(), folder, args[1], func() error { return s.eval(cmd.Context(), in, false) })
}

// evalStdin scores the candidates of a run that standard input names.
func (s *session) evalStdin(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return fault.BadSetting("stdin", "this flag needs a run whose candidates it can evaluate: paretopress eval RUN --stdin")
	}
	folder, err := s.pointOf(cmd, args, "teacher", "seq-len", "text", "task", "part", "max-seqs", "numerics")
	if err != nil {
		return err
	}
	w := s.launcher.Workbench()
	defer func() { _ = w.Close() }() // all results are stored already
	return w.Answer(cmd.Context(), folder, s.Stdin, s.Stdout)
}

// evalReport is the result of eval.
type evalReport struct {
	*textReport // nil without a text

	Task          *front.TaskScore `json:"task,omitempty"`
	DenseTask     *front.TaskScore `json:"dense_task,omitempty"` // of the dense model with --config or --delta, or else of --teacher
	Flips         *questions.Flips `json:"flips,omitempty"`      // beside the dense model
	Bytes         int64            `json:"bytes"`
	BitsPerWeight float64          `json:"bits_per_weight,omitempty"` // of the linear modules; only with levels or a delta
	PeakRSSBytes  int64            `json:"peak_rss_bytes,omitempty"`
	Kernel        string           `json:"kernel"`
	RoundedInputs bool             `json:"rounded_inputs,omitempty"` // as llama.cpp does on a CPU

	Vocabulary *evaluator.VocabularyLoss `json:"vocabulary,omitempty"`
	Tokenizer  *pairing.Report           `json:"tokenizer,omitempty"`
}

// textReport is the part of the result of eval that is about the text.
type textReport struct {
	Tokens int64    `json:"tokens"`
	NLL    float64  `json:"nll"`
	PPL    float64  `json:"ppl"`
	NLLErr float64  `json:"nll_stderr,omitempty"` // A single window has no standard error.
	KL     *float64 `json:"kl,omitempty"`
	KLErr  *float64 `json:"kl_stderr,omitempty"`
	*objective.PerToken
	Seconds    float64 `json:"seconds,omitempty"`
	TokensPerS float64 `json:"tokens_per_s,omitempty"`

	closeness string // the KL divergence in words
}

// eval scores a model. With shorten, windows are no longer than the model's context.
func (s *session) eval(ctx context.Context, in score.Input, shorten bool) error {
	teacher := cmp.Or(in.Teacher, "the original model") // as the user named it
	if err := s.resolver.CompleteScoring(ctx, &in, shorten); err != nil {
		return err
	}
	w := s.launcher.Workbench()
	defer func() { _ = w.Close() }()
	var res score.Result
	err := s.Step("eval", func(report payload.Reporter) (err error) {
		res, err = w.ScoreModel(ctx, in, report)
		return err
	})
	if err != nil {
		return err
	}
	if res.Note != "" {
		s.Say("warning %s", res.Note)
	}
	r := evalReport{Task: res.Task, DenseTask: res.Dense, Flips: res.Flips, Bytes: res.Bytes, BitsPerWeight: res.Bits, PeakRSSBytes: peakRSS(), Kernel: cmp.Or(res.Evaluator, kernel.Active()), RoundedInputs: res.RoundedInputs}
	r.Vocabulary, r.Tokenizer = res.Vocabulary, res.Tokenizer
	if in.Config == "" && in.Delta == "" { // not what it would take in 16 bits
		r.Bytes, r.BitsPerWeight = res.FileBytes, 0
	}
	if res.Windows > 0 {
		r.textReport = &textReport{Tokens: res.Tokens, NLL: res.NLL.Value, PPL: math.Exp(res.NLL.Value), NLLErr: res.NLL.Error, Seconds: res.Seconds}
		if res.Seconds > 0 {
			r.TokensPerS = float64(res.Tokens) / res.Seconds
		}
		if res.KL != nil {
			r.KL, r.PerToken, r.closeness = &res.KL.Value, res.PerToken, res.Closeness()
		}
		if res.KL != nil && res.Windows > 1 {
			r.KLErr = &res.KL.Error
		}
	}
	if dense := cmp.Or(res.Dense, res.Task); dense != nil && dense.AtChance() {
		s.Say(ui.AtChance)
	}
	if s.JSON {
		return s.PrintJSON(r)
	}
	return s.printEval(r, teacher)
}

// printEval prints the result of eval. teacher is what the KL divergence is measured from.
func (s *session) printEval(r evalReport, teacher string) error {
	if r.textReport != nil {
		s.Printf("tokens  %d\nnll     %s nats per token (perplexity %.3f)\n", r.Tokens, ui.WithError(r.NLL, r.NLLErr), r.PPL)
		if r.KL != nil {
			stderr := cmp.Or(r.KLErr, new(0.0))
			s.Printf("kl      %s nats per token from %s: %s\n", ui.WithError(*r.KL, *stderr), teacher, r.closeness)
			if r.PerToken != nil {
				s.Printf("        %s\n", ui.PerToken(*r.PerToken))
			}
			if r.RoundedInputs {
				s.Printf("        with activations quantized as llama.cpp does on a CPU; --exact-inputs evaluates only the weights\n")
			}
		}
	}
	if r.Vocabulary != nil {
		s.Printf("vocab   %v\n", r.Vocabulary)
	}
	for _, line := range r.Tokenizer.Lines() {
		s.Printf("vocab   %s\n", line)
	}
	if t := r.Task; t != nil {
		s.Printf("task    accuracy %s on %d questions, %.3f by chance\n", t.Accuracy.Text(3), t.Questions, t.Chance)
		if r.DenseTask != nil {
			s.Printf("        original model %s; %s of the answers are the same\n", r.DenseTask.Accuracy.Text(3), t.Agreement.Text(3))
			s.Printf("        %v\n", r.Flips)
		}
	}
	bits := "as it is stored"
	if r.BitsPerWeight > 0 {
		bits = fmt.Sprintf("%.3f bits per weight in the linear modules", r.BitsPerWeight)
	}
	_, err := fmt.Fprintf(s.Stdout, "size    %s, %s\n", ui.Megabytes(r.Bytes), bits)
	if r.textReport != nil {
		by := r.Kernel
		if by == kernel.Active() {
			by += " kernels"
		}
		_, err = fmt.Fprintf(s.Stdout, "speed   %.0f tokens/s (%s), peak memory %s\n", r.TokensPerS, by, ui.Megabytes(r.PeakRSSBytes))
	}
	return err
}
