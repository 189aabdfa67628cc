package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/drafts"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// CheckOptions are the flags of check.
type CheckOptions struct {
	Teacher, Prompts, Text, Task, Context, Evaluator string
	MaxTokens                                        int
	MaxKL                                            float64
	Verbose                                          bool
}

// LongContext is the default of check's --context.
const LongContext = "4096"

// CheckReport is the result of check.
type CheckReport struct {
	Original string        `json:"original"`
	Passed   bool          `json:"passed"` // all files have
	Files    []CheckedFile `json:"files"`
}

// CheckedFile is the result for one file.
type CheckedFile struct {
	Path string `json:"path"`
	check.Result
}

// options returns what the flags ask for.
func (cf CheckOptions) options() (o check.Options, err error) {
	if err := CheckEvaluator(cf.Evaluator); err != nil {
		return o, err
	}
	if o.MaxTokens, o.MaxKL = cf.MaxTokens, cf.MaxKL; cf.Context != "0" {
		if o.Context, err = jobs.ParseContext(cf.Context); err != nil {
			return o, fault.BadSetting("context", "%w", err)
		}
	}
	if o.Text = cf.Text; cf.Teacher != jobs.Builtin {
		o.Text = cmp.Or(o.Text, jobs.GeneralText)
	}
	if o.Prompts, err = check.ReadPrompts(cf.Prompts); err == nil && cf.Task != "" {
		o.Task, _, err = questions.Read(cf.Task)
	}
	if err != nil {
		return o, fault.AsUsage(err)
	}
	return o, nil
}

// CheckFiles compares files with their original, which answers once for all of them. A file that
// cannot be read or run fails, and the others are still checked.
func (rs *Resolver) CheckFiles(ctx context.Context, paths []string, cf CheckOptions) (CheckReport, error) {
	rs.SayTask(cf.Task)
	r := CheckReport{Original: cf.Teacher, Passed: true}
	o, err := cf.options()
	if err != nil {
		return r, err
	}
	var files []*model.Checkpoint // those that can be read
	var places []int              // where they are in r.Files
	for i, path := range paths {
		r.Files = append(r.Files, CheckedFile{Path: path})
		file, err := rs.OpenAny(ctx, path)
		if err == nil {
			err = file.CheckUsed()
		}
		switch {
		case err == nil:
			files, places = append(files, file), append(places, i)
			if adapter := writer.AdapterOf(path); adapter != "" {
				rs.Say("note    %s is checked without its adapter, %s", path, adapter)
			}
		case errors.Is(err, fault.ErrMalformed), errors.Is(err, fault.ErrNotFinite):
			r.Files[i].Result, r.Passed = check.Broken(ui.OneLine(err)), false
		case !catalog.Exists(path) && !hub.IsRef(hub.Find(path)):
			return r, fault.AsUsage(err)
		default:
			return r, err
		}
	}
	if len(files) == 0 {
		return r, nil
	}
	ck, err := rs.OpenAny(ctx, cf.Teacher)
	if err == nil {
		err = ck.CheckUsed()
	}
	if err != nil {
		return r, fmt.Errorf("--teacher: %w", err)
	}
	server := drafts.Options{Folder: rs.LlamaFolder(), Getenv: rs.Getenv}
	o.Drafter = func(ctx context.Context, path string, prompts [][]int32, tokens int) (drafts.Acceptance, error) {
		return drafts.Measure(ctx, server, path, prompts, tokens)
	}
	original, err := check.Prepare(ck, o)
	if errors.Is(err, fault.ErrJob) {
		return r, fault.AsUsage(err)
	} else if err != nil {
		return r, fmt.Errorf("%s: %w", cf.Teacher, err)
	}
	for i, file := range files {
		if err := original.Fits(file); err != nil {
			return r, fault.Usage("%s and %s: %w", cf.Teacher, paths[places[i]], err)
		}
	}
	// An original in Q8_0 serves for files that are smaller than it.
	larger := slices.ContainsFunc(files, func(f *model.Checkpoint) bool { return f.FileBytes() > ck.FileBytes() })
	if bits := BitsOfModel(ck); bits < 8 || larger && quantized(ck) {
		rs.Say("warning --teacher is itself quantized, to %.1f bits per weight, "+
			"so files are compared with a quantized model; use the 16-bit original instead", bits)
	}
	rt, err := rs.runtimeFor(ctx, cf.Evaluator, ck, files)
	if err != nil {
		return r, err
	}
	defer rt.Close()
	if have := evaluator.MachineMemory(); ck.FileBytes() > have {
		rs.Say("note    the original model takes %s but this machine has %s of memory, so it will run from disk; "+
			"using its Q8_0 file as --teacher is faster", ui.Megabytes(ck.FileBytes()), ui.Megabytes(have))
	}
	p := rs.NewProgress()
	defer p.Close()
	if err := original.Run(ctx, rt, ck, p.Reporter("original")); err != nil {
		return r, fmt.Errorf("%s: %w", cf.Teacher, err)
	}
	p.Finish("original", "")
	for i, file := range files {
		label := "check"
		if len(files) > 1 {
			label = fmt.Sprint("check ", i+1)
		}
		f := &r.Files[places[i]]
		if f.Result, err = original.Compare(ctx, file, p.Reporter(label)); ctx.Err() != nil {
			return r, ctx.Err()
		} else if err != nil {
			f.Result = check.Broken(ui.OneLine(err))
			f.Bytes = file.FileBytes()
		}
		p.Finish(label, filepath.Base(f.Path))
		r.Passed = r.Passed && f.Passed
	}
	return r, nil
}

// runtimeFor returns the runtime of a name. Without a name it is llama.cpp, if its libraries are
// found and all files are GGUF files, and the engine otherwise.
func (rs *Resolver) runtimeFor(ctx context.Context, name string, original *model.Checkpoint, files []*model.Checkpoint) (evaluator.Runtime, error) {
	listed := slices.ContainsFunc(append(files, original), func(ck *model.Checkpoint) bool { return !evaluator.InEngine(ck.Config()) })
	folders := slices.ContainsFunc(files, func(ck *model.Checkpoint) bool { return ck.GGUFPath() == "" })
	switch {
	case name == evaluator.Engine && listed:
		return nil, fault.BadSetting("evaluator", "the built-in engine does not support architecture %q", original.Config().Arch)
	case name == llama.Name && folders:
		return nil, fault.BadSetting("evaluator", "llama.cpp runs only GGUF files, not model directories")
	case name == evaluator.Engine, name == "" && folders && !listed:
		return evaluator.EngineRuntime(rs.Options()), nil
	}
	if original.Rotated() || slices.ContainsFunc(files, (*model.Checkpoint).Rotated) {
		if err := llama.CheckRotation(ctx, rs.LlamaOptions()); err != nil {
			return nil, err
		}
	}
	rt, err := llama.NewRuntime(ctx, rs.LlamaOptions(), rs.ThreadCount())
	if err == nil || ctx.Err() != nil || name != "" || listed || rs.Llama != "" || rs.Getenv(library.Variable) != "" {
		return rt, err
	}
	rs.Say("note    the check uses the built-in engine, which is slower and does not test the runtime, because %s", ui.OneLine(err))
	return evaluator.EngineRuntime(rs.Options()), nil
}
