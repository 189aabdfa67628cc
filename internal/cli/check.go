package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/check"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/resolve"
)

func (s *session) checkCommand() *cobra.Command {
	var cf resolve.CheckOptions
	cmd := &cobra.Command{
		Use:   "check (RUN [FILE…] | FILE… --teacher ORIGINAL)",
		Short: "Find out whether a file answers as the original does",
		Long: `Check sends 20 prompts through the chat template to the original and to the file, in llama.cpp where its
libraries are found, and compares the answers: whether they end, how long they are, whether they repeat
themselves, whether their reasoning ends, whether tool calls are complete, and in how many places the file
leaves the original's path. It names a broken template, a missing end token or a loop, with the prompt that
shows it. It also measures the KL divergence at a short and a long context, beside the runtime's own noise.
A test that the original fails too is reported as not tested.

The file can be anybody's. The exit code is 1 if it has a fault, a KL above --max-kl, or answers worse than
chance explains.`,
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
	f.StringVar(&cf.Teacher, "teacher", "", "the original: "+modelUsage+" (default: the model of the run)")
	f.StringVar(&cf.Prompts, "prompts", "", "file with a prompt on each line, or JSON, YAML or a table as for --text, with or without answers (default: 20 that come with the program)")
	f.StringVar(&cf.Task, "task", "", "also count the questions that flip: "+questions.Builtin+" for 120 easy ones, or a file as for eval")
	f.Float64Var(&cf.MaxKL, "max-kl", check.DefaultMaxKL, "a file with a higher KL divergence fails; differences are noticeable from 0.1")
	f.IntVar(&cf.MaxTokens, "max-tokens", 0, "longest answer of the original (default: 256, or 2048 for a model that reasons first)")
	f.StringVar(&cf.Text, "text", "", "text for the KL divergence, of which every fourth window counts (default: "+jobs.GeneralText+", the text that comes with the program)")
	f.StringVar(&cf.Context, "context", resolve.LongContext, "the long context in tokens, such as 16k, as far as model and text allow; 0: none")
	f.StringVar(&cf.Evaluator, "evaluator", "", "what computes: llama (llama.cpp's libraries) or engine (the program's own) (default: llama if it is found)")
	f.BoolVarP(&cf.Verbose, "verbose", "v", false, "also print the answers")
	s.llamaFlag(f)
	s.limitFlags(f)
	return cmd
}

// check checks files, or the files of a run.
func (s *session) check(ctx context.Context, args []string, cf resolve.CheckOptions) error {
	given := args[0]
	if cf.Teacher == "" {
		args[0] = s.catalog.RunOf(args[0])
	}
	run, files, err := s.checkedRun(args, cf.Teacher != "")
	if err != nil {
		return err
	}
	if run != nil && cf.Teacher == "" {
		if err := resolve.MissingModel(run.job); err != nil {
			return err
		}
		cf.Teacher = run.original()
	}
	if given != args[0] && len(args) == 1 && catalog.DiffersFrom(given, files) {
		s.Say("warning %s is not the file that its run wrote; repeat the run command to restore it", given)
		run, files = nil, []string{given}
	}
	r, err := s.resolver.CheckFiles(ctx, files, cf)
	if err != nil {
		return err
	}
	if run != nil && cf.Teacher == run.original() {
		s.resolver.KeepChecks(run.folder, r)
	}
	if s.JSON {
		err = s.PrintJSON(r)
	} else {
		s.printer.PrintCheck(r, cf.Verbose)
	}
	if at := slices.IndexFunc(r.Files, func(f resolve.CheckedFile) bool { return !f.Passed }); at >= 0 && err == nil {
		err = fmt.Errorf("%s %s", r.Files[at].Path, r.Files[at].Verdict)
	}
	return err
}
