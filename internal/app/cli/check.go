package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/check"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobs"
)

func (s *session) checkCommand() *cobra.Command {
	var cf filecheck.Options
	cmd := &cobra.Command{
		Use:   "check (RUN [FILE…] | FILE… --teacher ORIGINAL)",
		Short: "Check whether a compressed model answers prompts like the original",
		Long: `Check sends 20 prompts through the chat template to both the original and the compressed model, and compares
their answers. It uses llama.cpp if it finds its libraries.

It tests whether the answers end, how long they are, whether they repeat themselves, whether reasoning ends,
whether tool calls are complete, and how often the compressed model picks a different token than the
original. If it finds a broken chat template, a missing end token or a loop, it prints the prompt that shows
the problem. A test that the original also fails is reported as not tested.

It also measures the KL divergence at a short and a long context, and shows the runtime's own numerical
noise for comparison.

You can check files that other tools have made. The exit code is 1 if a file has a defect, if its KL
divergence exceeds --max-kl, or if its answers are worse than chance can explain.`,
		Example: `  paretopress check my-run
  paretopress check model-Q4_K_M.gguf --teacher hf:owner/name --task builtin
  paretopress check a.gguf b.gguf --teacher model.gguf --prompts mine.txt --verbose`,
		Args: someArgs("a run, or files with --teacher"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("max-tokens") && cf.MaxTokens < 1 {
				return fault.BadSetting("max-tokens", "%d, want at least 1 token", cf.MaxTokens)
			}
			if !(cf.MaxKL > 0) {
				return fault.BadSetting("max-kl", "%v, want a number above 0, such as 0.1", cf.MaxKL)
			}
			return s.check(cmd.Context(), args, cf)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&cf.Teacher, "teacher", "", "original to compare with, which is a "+modelUsage+" (default: the model of the run)")
	f.StringVar(&cf.Prompts, "prompts", "", "`file` with one prompt per line, or a JSON, YAML or table file as for "+
		"--text, with or without answers (default: 20 built-in prompts)")
	f.StringVar(&cf.Task, "task", "", "also count the multiple-choice answers that change between right and wrong; give "+questions.Builtin+" for 120 easy questions, or a `file` as for eval --task")
	f.Float64Var(&cf.MaxKL, "max-kl", check.DefaultMaxKL, "fail if the KL divergence exceeds this value; "+
		"differences become noticeable at about 0.1")
	f.IntVar(&cf.MaxTokens, "max-tokens", 0, "maximum length of the original's answers in tokens (default: 256, or "+
		"2048 for reasoning models)")
	f.StringVar(&cf.Text, "text", "", "`files` with evaluation text for the KL divergence; every fourth window is used (default: "+jobs.GeneralText+", a built-in text)")
	f.StringVar(&cf.Context, "context", filecheck.LongContext, "length of the long context in `tokens`, such as 16k, "+
		"limited by the model and the text; 0 skips this test")
	f.StringVar(&cf.Evaluator, "evaluator", "", "what runs the models: llama (llama.cpp's libraries) or engine (the "+
		"built-in engine) (default: llama if its libraries are found, otherwise engine)")
	f.BoolVarP(&cf.Verbose, "verbose", "v", false, "also print the answers")
	s.llamaFlag(f)
	s.limitFlags(f)
	return cmd
}

// check checks files, or the files of a run.
func (s *session) check(ctx context.Context, args []string, cf filecheck.Options) error {
	given := args[0]
	if cf.Teacher == "" {
		args[0] = s.catalog.RunOf(args[0])
	}
	run, files, err := s.checkedRun(args, cf.Teacher != "")
	if err != nil {
		return err
	}
	if run != nil && cf.Teacher == "" {
		if err := s.resolver.FindModel(ctx, run.folder, ""); err != nil {
			return err
		}
		cf.Teacher = run.original()
	}
	if given != args[0] && len(args) == 1 && catalog.DiffersFrom(given, files) {
		s.Say("warning %s is not the file that its run wrote; repeat the run command to restore it", given)
		run, files = nil, []string{given}
	}
	s.resolver.SayTask(cf.Task)
	r, err := s.resolver.Checker().CheckFiles(ctx, files, cf)
	if err != nil {
		return err
	}
	if run != nil && cf.Teacher == run.original() {
		s.resolver.Checker().KeepChecks(run.folder, r)
	}
	if s.JSON {
		err = s.PrintJSON(r)
	} else {
		s.printer.PrintCheck(r, cf.Verbose)
	}
	if at := slices.IndexFunc(r.Files, func(f filecheck.CheckedFile) bool { return !f.Passed }); at >= 0 && err == nil {
		err = fmt.Errorf("%s %s", r.Files[at].Path, r.Files[at].Verdict)
	}
	return err
}
