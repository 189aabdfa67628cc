package resolve

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// Options returns the options of a workbench.
func (rs *Resolver) Options() evalworker.Options {
	at := rs.LlamaOptions()
	evaluators := map[string]evaluator.Loader{llama.Name: llama.Loader(at)} // beside the engine
	named := rs.Llama != "" || rs.Getenv(library.Variable) != ""
	return evalworker.Options{
		Threads: rs.Threads, Cache: rs.Cache.Size(), Hub: rs.Hub(), Evaluators: evaluators, Commands: rs.Commands,
		Try: llama.Trier(at), Llama: &evaluator.Libraries{Folder: at.Folder, Getenv: at.Getenv, Required: named},
	}
}

// Checker returns a checker of files that shares the resolver's models and console.
func (rs *Resolver) Checker() filecheck.Checker {
	return filecheck.Checker{Options: rs.Options(), Open: rs.OpenAny, Say: rs.Say, Step: rs.NotedStep}
}

// LlamaOptions returns where llama.cpp is to be found.
func (rs *Resolver) LlamaOptions() llama.Options {
	return llama.Options{Folder: rs.LlamaFolder(), Getenv: rs.Getenv}
}

// LlamaFolder returns the folder that --llama names. The data folder keeps it, so that commands
// that go on with a job find the same libraries; others prefer what the environment names.
func (rs *Resolver) LlamaFolder() string {
	kept := filepath.Join(rs.Catalog.Data, "llama-folder")
	if rs.Llama == "" {
		if rs.Getenv(library.Variable) != "" {
			return ""
		}
		data, err := os.ReadFile(kept)
		if err != nil {
			return ""
		}
		if _, err = library.Find(string(data), rs.Getenv); err != nil { // it has gone
			return ""
		}
		return string(data)
	}
	dir, err := filepath.Abs(rs.Llama)
	if err != nil {
		return rs.Llama
	}
	if _, err := library.Find(dir, rs.Getenv); err == nil && rs.Catalog.Data != "" {
		_ = durable.Write(kept, []byte(dir)) // it only saves typing; without a data folder there are no jobs
	}
	return dir
}

// preferCard has llama.cpp score the candidates of a new run if it finds a graphics card here,
// where the run's workers are, and if the run needs nothing that only the engine does. Unless the
// user chose the numerics, they become fast then. A run that the engine began stays with it.
func (rs *Resolver) preferCard(ctx context.Context, job *jobs.Run, numerics bool) error {
	if job.Evaluator != "" || job.Model == jobs.Builtin || job.Deployable != jobs.DeployableGGUF || job.Heal != "" || job.Teacher != "" || rs.Site.Elsewhere() && rs.stored() == nil {
		return nil
	}
	key, err := job.Key()
	if err != nil {
		return err
	}
	if _, folder, err := rs.Catalog.Known(RunName(*job), key); err != nil || folder != "" {
		return err
	}
	card, ok := rs.cardFor(ctx)
	if !ok {
		return nil
	}
	job.Evaluator = llama.Name
	if !numerics {
		job.Numerics = jobs.NumericsFast
	}
	rs.Say("card    %s: llama.cpp evaluates candidates on this GPU (use --evaluator engine for the CPU)", cmp.Or(card.Description, card.Name))
	return nil
}

// cardFor finds the graphics card that would score the candidates of a new run: this machine's or,
// for a run with a store on another server, a worker's card.
func (rs *Resolver) cardFor(ctx context.Context) (library.Device, bool) {
	if rs.stored() == nil || !rs.Site.Elsewhere() {
		return rs.Card(ctx)
	}
	w := evalworker.NewWorkbench(evalworker.Options{Slots: 1})
	w.Connect(rs.stored())
	defer func() { _ = w.Close() }()
	for _, m := range w.Machines() {
		if m.Card != "" {
			return library.Device{Description: m.Card + " on " + m.Host}, true
		}
	}
	return library.Device{}, false
}

// CheckLlama returns an error if a run needs llama.cpp and it is not installed, or if the installed
// version could not run the file that the job makes.
func (rs *Resolver) CheckLlama(ctx context.Context, job jobs.Run, ck *model.Checkpoint) error {
	if job.Rotate && !rs.Site.Elsewhere() {
		if err := llama.CheckRotation(ctx, rs.LlamaOptions()); err != nil {
			return fmt.Errorf("%w, or leave out --rotate", err)
		}
	}
	if evaluator.InEngine(ck.Config()) {
		return nil
	}
	if _, err := library.Find(rs.LlamaFolder(), rs.Getenv); err != nil {
		return fmt.Errorf("the built-in engine does not support %s, and %w; "+
			"export --config can quantize such a model without llama.cpp", ck.Config().Family(), err)
	}
	return nil
}

// checkRotatedFile refuses to score a rotated file with a llama.cpp that is too old for it. The
// evaluator would notice that only after it has loaded the teacher, which can take minutes.
func (rs *Resolver) checkRotatedFile(ctx context.Context, ref, evaluatorName string) error {
	if evaluatorName != llama.Name {
		return nil
	}
	ck, err := rs.OpenAny(ctx, ref)
	if err != nil || !ck.Rotated() {
		return nil // scoring reports a model that does not open
	}
	return llama.CheckRotation(ctx, rs.LlamaOptions())
}
