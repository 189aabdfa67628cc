package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/drafts"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// checkFlags are the flags of check.
type checkFlags struct {
	teacher, prompts, text, task, context, evaluator string
	maxTokens                                        int
	maxKL                                            float64
	verbose                                          bool
}

// longContext is the default of check's --context.
const longContext = "4096"

func (s *session) checkCommand() *cobra.Command {
	var cf checkFlags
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
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fault.Usage("%s takes a run, or files with --teacher; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("max-tokens") && cf.maxTokens < 1 {
				return fault.BadSetting("max-tokens", "%d, want at least 1 token", cf.maxTokens)
			}
			if !(cf.maxKL > 0) {
				return fault.BadSetting("max-kl", "%v, want a number above 0, such as 0.1", cf.maxKL)
			}
			return s.check(cmd.Context(), args, cf)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&cf.teacher, "teacher", "", "the original: "+modelUsage+" (default: the model of the run)")
	f.StringVar(&cf.prompts, "prompts", "", "file with a prompt on each line, or JSON, YAML or a table as for --text, with or without answers (default: 20 that come with the program)")
	f.StringVar(&cf.task, "task", "", "also count the questions that flip: "+questions.Builtin+" for 120 easy ones, or a file as for eval")
	f.Float64Var(&cf.maxKL, "max-kl", check.DefaultMaxKL, "a file with a higher KL divergence fails; differences are noticeable from 0.1")
	f.IntVar(&cf.maxTokens, "max-tokens", 0, "longest answer of the original (default: 256, or 2048 for a model that reasons first)")
	f.StringVar(&cf.text, "text", "", "text for the KL divergence, of which every fourth window counts (default: "+jobs.GeneralText+", the text that comes with the program)")
	f.StringVar(&cf.context, "context", longContext, "the long context in tokens, such as 16k, as far as model and text allow; 0: none")
	f.StringVar(&cf.evaluator, "evaluator", "", "what computes: llama (llama.cpp's libraries) or engine (the program's own) (default: llama if it is found)")
	f.BoolVarP(&cf.verbose, "verbose", "v", false, "also print the answers")
	s.llamaFlag(f)
	s.cache.flag(f)
	return cmd
}

// checkReport is the result of check.
type checkReport struct {
	Original string        `json:"original"`
	Passed   bool          `json:"passed"` // all files have
	Files    []checkedFile `json:"files"`
}

// checkedFile is the result for one file.
type checkedFile struct {
	Path string `json:"path"`
	check.Result
}

// check checks files, or the files of a run.
func (s *session) check(ctx context.Context, args []string, cf checkFlags) error {
	run, files, err := s.checkedRun(args, cf.teacher != "")
	if err != nil {
		return err
	}
	if run != nil && cf.teacher == "" {
		if err := missingModel(run.job); err != nil {
			return err
		}
		cf.teacher = run.original()
	}
	r, err := s.checkFiles(ctx, files, cf)
	if err != nil {
		return err
	}
	if run != nil && cf.teacher == run.original() {
		s.keepChecks(run.folder, r)
	}
	if s.json {
		err = s.printJSON(r)
	} else {
		s.printCheck(r, cf.verbose)
	}
	if at := slices.IndexFunc(r.Files, func(f checkedFile) bool { return !f.Passed }); at >= 0 && err == nil {
		err = fmt.Errorf("%s %s", r.Files[at].Path, r.Files[at].Verdict)
	}
	return err
}

// options returns what the flags ask for.
func (cf checkFlags) options() (o check.Options, err error) {
	if err := checkEvaluator(cf.evaluator); err != nil {
		return o, err
	}
	if o.MaxTokens, o.MaxKL = cf.maxTokens, cf.maxKL; cf.context != "0" {
		if o.Context, err = jobs.ParseContext(cf.context); err != nil {
			return o, fault.BadSetting("context", "%w", err)
		}
	}
	if o.Text = cf.text; cf.teacher != jobs.Builtin {
		o.Text = cmp.Or(o.Text, jobs.GeneralText)
	}
	if o.Prompts, err = check.ReadPrompts(cf.prompts); err == nil && cf.task != "" {
		o.Task, _, err = questions.Read(cf.task)
	}
	if err != nil {
		return o, fault.AsUsage(err)
	}
	return o, nil
}

// checkFiles compares files with their original, which answers once for all of them. A file that
// cannot be read or run fails, and the others are still checked.
func (s *session) checkFiles(ctx context.Context, paths []string, cf checkFlags) (checkReport, error) {
	r := checkReport{Original: cf.teacher, Passed: true}
	o, err := cf.options()
	if err != nil {
		return r, err
	}
	var files []*model.Checkpoint // those that can be read
	var places []int              // where they are in r.Files
	for i, path := range paths {
		r.Files = append(r.Files, checkedFile{Path: path})
		switch file, err := s.openAny(ctx, path); {
		case err == nil:
			files, places = append(files, file), append(places, i)
			if adapter := writer.AdapterOf(path); adapter != "" {
				s.say("note    %s is checked without its adapter, %s", path, adapter)
			}
		case errors.Is(err, fault.ErrMalformed):
			r.Files[i].Result, r.Passed = check.Broken(oneLine(err)), false
		case !exists(path) && !hub.IsRef(hub.Find(path)):
			return r, fault.AsUsage(err)
		default:
			return r, err
		}
	}
	if len(files) == 0 {
		return r, nil
	}
	ck, err := s.openAny(ctx, cf.teacher)
	if err != nil {
		return r, fmt.Errorf("--teacher: %w", err)
	}
	server := drafts.Options{Folder: s.llamaFolder(), Getenv: s.Getenv}
	o.Drafter = func(ctx context.Context, path string, prompts [][]int32, tokens int) (drafts.Acceptance, error) {
		return drafts.Measure(ctx, server, path, prompts, tokens)
	}
	original, err := check.Prepare(ck, o)
	if errors.Is(err, fault.ErrJob) {
		return r, fault.AsUsage(err)
	} else if err != nil {
		return r, fmt.Errorf("%s: %w", cf.teacher, err)
	}
	for i, file := range files {
		if err := original.Fits(file); err != nil {
			return r, fault.Usage("%s and %s: %w", cf.teacher, paths[places[i]], err)
		}
	}
	// An original in Q8_0 serves for files that are smaller than it.
	larger := slices.ContainsFunc(files, func(f *model.Checkpoint) bool { return f.FileBytes() > ck.FileBytes() })
	if bits := bitsOfModel(ck); bits < 8 || larger && quantized(ck) {
		s.say("warning --teacher is quantized itself, to %.1f bits per weight, and files are measured from it as it is: name the original in 16 bits", bits)
	}
	rt, err := s.runtimeFor(ctx, cf.evaluator, ck, files)
	if err != nil {
		return r, err
	}
	defer rt.Close()
	if have := evaluator.MachineMemory(); ck.FileBytes() > have {
		s.say("note    the original has %s and this machine %s of memory, so it answers from the disk; its Q8_0 file as --teacher is faster", megabytes(ck.FileBytes()), megabytes(have))
	}
	p := s.newProgress()
	defer p.close()
	show := func(label string) payload.Reporter {
		return func(now payload.Progress) { p.report(label, now.Unit, now.Done, now.Total, now.Note) }
	}
	if err := original.Run(ctx, rt, ck, show("original")); err != nil {
		return r, fmt.Errorf("%s: %w", cf.teacher, err)
	}
	p.finish("original", "")
	for i, file := range files {
		label := "check"
		if len(files) > 1 {
			label = fmt.Sprint("check ", i+1)
		}
		f := &r.Files[places[i]]
		if f.Result, err = original.Compare(ctx, file, show(label)); ctx.Err() != nil {
			return r, ctx.Err()
		} else if err != nil {
			f.Result = check.Broken(oneLine(err))
			f.Bytes = file.FileBytes()
		}
		p.finish(label, filepath.Base(f.Path))
		r.Passed = r.Passed && f.Passed
	}
	return r, nil
}

// runtimeFor returns the runtime of a name. Without a name it is llama.cpp, if its libraries are
// found and all files are GGUF files, and the engine otherwise.
func (s *session) runtimeFor(ctx context.Context, name string, original *model.Checkpoint, files []*model.Checkpoint) (evaluator.Runtime, error) {
	listed := slices.ContainsFunc(append(files, original), func(ck *model.Checkpoint) bool { return !evaluator.InEngine(ck.Config()) })
	folders := slices.ContainsFunc(files, func(ck *model.Checkpoint) bool { return ck.GGUFPath() == "" })
	switch {
	case name == evaluator.Engine && listed:
		return nil, fault.BadSetting("evaluator", "the engine does not know architecture %q", original.Config().Arch)
	case name == llama.Name && folders:
		return nil, fault.BadSetting("evaluator", "llama.cpp runs GGUF files, not folders")
	case name == evaluator.Engine, name == "" && folders && !listed:
		return evaluator.EngineRuntime(s.options()), nil
	}
	rt, err := llama.NewRuntime(ctx, s.llamaOptions(), runtime.GOMAXPROCS(0))
	if err == nil || ctx.Err() != nil || name != "" || listed || s.llama != "" || s.Getenv(library.Variable) != "" {
		return rt, err
	}
	s.say("note    the engine answers, which is slower and says nothing about the runtime, since %s", oneLine(err))
	return evaluator.EngineRuntime(s.options()), nil
}

// exists reports whether there is anything at a path.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
