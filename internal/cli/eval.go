package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/score"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) evalCommand() *cobra.Command {
	in, stdin := score.Input{}, false
	cmd := &cobra.Command{
		Use:   "eval [MODEL | RUN [POINT]]",
		Short: "Score a model, a configuration of it or a point of a run, on a text or a task",
		Long: `Eval measures the loss of a model on a text (negative log-likelihood, over positions 1 to L-1 of
non-overlapping windows of L tokens) or, of instructions, on the answers. With --config it measures a
compressed configuration, and how far its predictions are from the original's (KL divergence). The file has a
line "module: level" for each part that is compressed.

For a point of a run (RUN POINT, as export takes them) it repeats the run's own measurement.

With --task it also measures the accuracy on multiple-choice questions. The file has a JSON object with
question, choices, answer (an index from 0, a letter or a choice's text) and optionally context on each line.
The layouts of ARC, HellaSwag, MMLU, MMLU-Pro, TruthfulQA, BoolQ, RACE and other datasets work too.`,
		Args: runAndPoint,
		RunE: func(cmd *cobra.Command, args []string) error {
			args, err := s.subject(cmd, args, &in.Model)
			if err != nil {
				return err
			}
			if stdin {
				return s.evalStdin(cmd, args)
			}
			if len(args) == 0 {
				return s.eval(cmd.Context(), in, !cmd.Flags().Changed("seq-len"))
			}
			folder, err := s.pointOf(cmd, args, "teacher", "seq-len")
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("numerics") {
				in.Numerics = "" // the run's
			}
			if in, err = score.OfRun(folder, args[1], in); err != nil {
				return err
			}
			return s.launcher.WithLevels(cmd.Context(), folder, args[1], func() error { return s.eval(cmd.Context(), in, false) })
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&in.Model, "model", jobs.Builtin, modelUsage)
	f.StringVar(&in.Teacher, "teacher", "", "model whose predictions the KL divergence is measured from, such as the original of a tuned or smaller one (default: the model itself)")
	f.StringVar(&in.Text, "text", "", "text as run takes it, or instructions in JSON or a table (default: that of the builtin model, unless there is a task)")
	f.StringVar(&in.Task, "task", "", "file of multiple-choice questions, or "+questions.Builtin+" for 120 easy ones")
	f.StringVar(&in.Config, "config", "", "file of levels")
	f.StringVar(&in.Bank, "bank", "", "bank with the levels that need calibration or were imported: its folder, or its name in bank ls")
	f.StringVar(&in.Delta, "delta", "", "delta of a fine-tuning to merge into these levels")
	f.IntVar(&in.SeqLen, "seq-len", 512, "tokens per window")
	f.StringVar(&in.Part, "part", jobs.PartAll, "part of the text to score: all, or held-out, every fourth window, on which runs and trainings are measured")
	f.IntVar(&in.MaxWindows, "max-seqs", 0, "windows to score (0: all)")
	f.StringVar(&in.Numerics, "numerics", jobs.NumericsExact, "exact: float32, the same bits on every CPU, or fast: bfloat16 products, the same bits on one kind of CPU")
	f.StringVar(&in.CacheKeys, "cache-keys", "", "type in which a runtime keeps the keys of the context: "+llamaCaches+" as llama.cpp, fp8 as vLLM, or bfp4, block floating point of 4 bits (default: not rounded, or as the model's folder says)")
	f.StringVar(&in.CacheValues, "cache-values", "", "the same of the values")
	f.BoolVar(&in.ExactInputs, "exact-inputs", false, "judge the weights of a GGUF file alone, without llama.cpp's rounding of their inputs to 8 bits")
	f.StringVar(&in.Evaluator, "evaluator", "", evaluatorUsage)
	f.BoolVar(&stdin, "stdin", false, "with a run: score its candidates for an optimiser of your own, a line of JSON in and a line out, with the model loaded once")
	s.llamaFlag(f)
	s.limitFlags(f)
	return cmd
}

// evalStdin scores the candidates of a run that standard input names.
func (s *session) evalStdin(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return fault.BadSetting("stdin", "it needs a run, whose candidates it scores: paretopress eval RUN --stdin")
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
	DenseTask     *front.TaskScore `json:"dense_task,omitempty"` // of the dense model, with --config or --delta
	Flips         *questions.Flips `json:"flips,omitempty"`      // beside the dense model
	Bytes         int64            `json:"bytes"`
	BitsPerWeight float64          `json:"bits_per_weight,omitempty"` // of the linear modules; only with levels or a delta
	PeakRSSBytes  int64            `json:"peak_rss_bytes"`
	Kernel        string           `json:"kernel"`
	RoundedInputs bool             `json:"rounded_inputs,omitempty"` // as llama.cpp does on a CPU
}

// textReport is the part of the result of eval that is about the text.
type textReport struct {
	Tokens int64    `json:"tokens"`
	NLL    float64  `json:"nll"`
	PPL    float64  `json:"ppl"`
	NLLErr float64  `json:"nll_stderr"`
	KL     *float64 `json:"kl,omitempty"`
	KLErr  *float64 `json:"kl_stderr,omitempty"`
	*objective.PerToken
	Seconds    float64 `json:"seconds"`
	TokensPerS float64 `json:"tokens_per_s"`
}

// eval scores a model. With shorten, windows are no longer than the model's context.
func (s *session) eval(ctx context.Context, in score.Input, shorten bool) error {
	teacher := cmp.Or(in.Teacher, "the original model") // as the user named it
	if err := s.resolver.CompleteScoring(ctx, &in, shorten); err != nil {
		return err
	}
	w := s.launcher.Workbench()
	defer w.Close()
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
	if in.Config == "" && in.Delta == "" { // not what it would take in 16 bits
		r.Bytes, r.BitsPerWeight = res.FileBytes, 0
	}
	if in.Text != "" || in.Task == "" {
		r.textReport = &textReport{Tokens: res.Tokens, NLL: res.NLL.Value, PPL: math.Exp(res.NLL.Value), NLLErr: res.NLL.Error, Seconds: res.Seconds}
		if res.Seconds > 0 {
			r.TokensPerS = float64(res.Tokens) / res.Seconds
		}
		if res.KL != nil {
			r.KL, r.KLErr, r.PerToken = &res.KL.Value, &res.KL.Error, res.PerToken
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
			s.Printf("kl      %s nats per token from %s: %s\n", ui.WithError(*r.KL, *r.KLErr), teacher, objective.Closeness(*r.KL))
			if r.PerToken != nil {
				s.Printf("        %s\n", ui.PerToken(*r.PerToken))
			}
			if r.RoundedInputs {
				s.Printf("        with inputs rounded as llama.cpp does on a CPU; --exact-inputs judges the weights alone\n")
			}
		}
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
