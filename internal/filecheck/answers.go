// Package filecheck runs finished model files: it times them, and compares their answers with those
// of the original. It serves the last step of a run and the commands check, publish and bench.
package filecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/drafts"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Checker runs model files.
type Checker struct {
	Options evaluator.Options // Its Llama must be set.
	// Open opens a model, which the checker does not close.
	Open func(ctx context.Context, ref string) (*model.Checkpoint, error)
	// Say receives notes and warnings, one line each.
	Say func(format string, args ...any)
	// Step calls do and shows its progress under a label, and the note at its end.
	Step func(label, note string, do func(payload.Reporter) error) error
}

func (c Checker) llama() llama.Options {
	return llama.Options{Folder: c.Options.Llama.Folder, Getenv: c.Options.Llama.Getenv}
}

// Models holds open models by their paths.
type Models map[string]*model.Checkpoint

// Open opens a model of any architecture, unless it is open already.
func (m Models) Open(path string) (*model.Checkpoint, error) {
	if ck := m[path]; ck != nil {
		return ck, nil
	}
	ck, err := model.OpenAny(path)
	if err == nil {
		m[path] = ck
	}
	return ck, err
}

// Close closes and forgets all models.
func (m Models) Close() {
	for _, ck := range m {
		_ = ck.Close() // opened for reading only
	}
	clear(m)
}

// Options are the flags of check.
type Options struct {
	Teacher, Prompts, Text, Task, Context, Evaluator string
	MaxTokens                                        int
	MaxKL                                            float64
	Verbose                                          bool

	skipLongNoise bool // See [check.Options].
}

// LongContext is the default of check's --context.
const LongContext = "4096"

// Report is the result of check.
type Report struct {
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
func (cf Options) options() (o check.Options, err error) {
	if err := CheckEvaluator(cf.Evaluator); err != nil {
		return o, err
	}
	o.SkipLongNoise = cf.skipLongNoise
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
func (c Checker) CheckFiles(ctx context.Context, paths []string, cf Options) (Report, error) {
	r := Report{Original: cf.Teacher, Passed: true}
	o, err := cf.options()
	if err != nil {
		return r, err
	}
	var files []*model.Checkpoint // those that can be read
	var places []int              // where they are in r.Files
	for i, path := range paths {
		r.Files = append(r.Files, CheckedFile{Path: path})
		file, err := c.Open(ctx, path)
		if err == nil {
			err = file.CheckUsed()
		}
		_, absent := os.Stat(path)
		switch {
		case err == nil:
			files, places = append(files, file), append(places, i)
			if adapter := writer.AdapterOf(path); adapter != "" {
				c.Say("note    %s is checked without its adapter, %s", path, adapter)
			}
		case errors.Is(err, fault.ErrMalformed), errors.Is(err, fault.ErrNotFinite):
			r.Files[i].Result, r.Passed = check.Broken(fault.OneLine(err)), false
		case absent != nil && !hub.IsRef(hub.Find(path)):
			return r, fault.AsUsage(err)
		default:
			return r, err
		}
	}
	if len(files) == 0 {
		return r, nil
	}
	ck, err := c.Open(ctx, cf.Teacher)
	if err == nil {
		err = ck.CheckUsed()
	}
	if err != nil {
		return r, fmt.Errorf("--teacher: %w", err)
	}
	server := drafts.Options{Folder: c.llama().Folder, Getenv: c.llama().Getenv, Threads: LlamaThreads()}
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
	if bits := BitsOfModel(ck); bits < 8 || larger && Quantized(ck) {
		c.Say("warning --teacher is itself quantized, to %.1f bits per weight, "+
			"so files are compared with a quantized model; use the 16-bit original instead", bits)
	}
	rt, err := c.runtimeFor(ctx, cf.Evaluator, ck, files)
	if err != nil {
		return r, err
	}
	defer rt.Close()
	if have := evaluator.MachineMemory(); ck.FileBytes() > have {
		c.Say("note    the original model takes %s but this machine has %s of memory, so it will run from disk; "+
			"using its Q8_0 file as --teacher is faster", machine.SizeText(ck.FileBytes()), machine.SizeText(have))
	}
	err = c.Step("original", "", func(report payload.Reporter) error { return original.Run(ctx, rt, ck, report) })
	if err != nil {
		return r, fmt.Errorf("%s: %w", cf.Teacher, err)
	}
	for i, file := range files {
		label := "check"
		if len(files) > 1 {
			label = fmt.Sprint("check ", i+1)
		}
		f := &r.Files[places[i]]
		err := c.Step(label, filepath.Base(f.Path), func(report payload.Reporter) (err error) {
			f.Result, err = original.Compare(ctx, file, report)
			return err
		})
		if ctx.Err() != nil {
			return r, ctx.Err()
		} else if err != nil {
			f.Result = check.Broken(fault.OneLine(err))
			f.Bytes = file.FileBytes()
		}
		r.Passed = r.Passed && f.Passed
	}
	return r, nil
}

// runtimeFor returns the runtime of a name. Without a name it is llama.cpp, if its libraries are
// found and all files are GGUF files, and the engine otherwise.
func (c Checker) runtimeFor(ctx context.Context, name string, original *model.Checkpoint, files []*model.Checkpoint) (evaluator.Runtime, error) {
	listed := slices.ContainsFunc(append(files, original), func(ck *model.Checkpoint) bool { return !evaluator.InEngine(ck.Config()) })
	folders := slices.ContainsFunc(files, func(ck *model.Checkpoint) bool { return ck.GGUFPath() == "" })
	switch {
	case name == evaluator.Engine && listed:
		return nil, fault.BadSetting("evaluator", "the built-in engine does not support %s", original.Config().Family())
	case name == llama.Name && folders:
		return nil, fault.BadSetting("evaluator", "llama.cpp runs only GGUF files, not model directories")
	case name == evaluator.Engine, name == "" && folders && !listed:
		return evaluator.EngineRuntime(c.Options), nil
	}
	if original.Rotated() || slices.ContainsFunc(files, (*model.Checkpoint).Rotated) {
		if err := llama.CheckRotation(ctx, c.llama()); err != nil {
			return nil, err
		}
	}
	rt, err := llama.NewRuntime(ctx, c.llama(), c.Options.WithDefaults().Threads)
	if err == nil || ctx.Err() != nil || name != "" || listed || c.Options.Llama.Required {
		return rt, err
	}
	c.Say("note    the check uses the built-in engine, which is slower and does not test the runtime, because %s", fault.OneLine(err))
	return evaluator.EngineRuntime(c.Options), nil
}

// CheckEvaluator returns an error for an evaluator that there is not; empty is the one that fits.
func CheckEvaluator(name string) error {
	if name != "" && name != evaluator.Engine && name != llama.Name {
		return fault.BadSetting("evaluator", "%q is neither %s nor %s", name, evaluator.Engine, llama.Name)
	}
	return nil
}

// BitsOfModel returns the bits that a weight has in a model's files.
func BitsOfModel(ck *model.Checkpoint) float64 {
	return 8 * float64(ck.FileBytes()) / float64(max(1, ck.Config().Parameters()))
}

// Quantized reports whether a model's files are too small for weights in 16 bits.
func Quantized(ck *model.Checkpoint) bool { return BitsOfModel(ck) < 12 }
