package filecheck

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/klauspost/cpuid/v2"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Run is the last step of a run: it times the files and checks their answers, on the machine that
// has the run directory. o.Llama must be set. Notes and warnings are part of the result.
func Run(ctx context.Context, o evaluator.Options, in payload.CheckFilesInput, report payload.Reporter) (out payload.Checked, err error) {
	job, err := jobs.ReadRun(in.Folder)
	if err != nil {
		return out, err
	}
	if err := measureVocabulary(ctx, o, in.Folder, job, report); err != nil {
		out.Notes = append(out.Notes, "warning the probability of the removed tokens was not measured: "+fault.OneLine(err))
	}
	if !job.Runtime().Presets {
		return out, ctx.Err()
	}
	f, err := front.Read(in.Folder)
	if err != nil {
		return out, err
	}
	open := Models{}
	defer open.Close()
	o.Slots = 1 // One model answers at a time, with all threads.
	c := Checker{
		Options: o,
		Open: func(ctx context.Context, ref string) (*model.Checkpoint, error) {
			path, err := evaluator.Locate(ctx, ref, o.Hub, nil)
			if err != nil {
				return nil, err
			}
			return open.Open(path)
		},
		Say:  func(format string, args ...any) { out.Notes = append(out.Notes, fmt.Sprintf(format, args...)) },
		Step: func(label, _ string, do func(payload.Reporter) error) error { return do(report.Noted(label)) },
	}
	if job.Deployable == jobs.DeployableGGUF {
		report(payload.Progress{Note: "speed"})
		c.timeFiles(ctx, in.Folder, job, f.Files)
	}
	if in.Answers {
		c.checkAnswers(ctx, in.Folder, job, f.Files)
	}
	checks, _ := results.ReadChecks(in.Folder)   // checkAnswers has said why there are none
	timings, _ := results.ReadTimings(in.Folder) // and timeFiles
	for _, file := range f.Files {
		if t, ok := timings[file.ID]; ok {
			out.Speeds = append(out.Speeds, payload.FileSpeed{Name: file.Path, Speed: t.Speed, Where: t.Where()})
		}
		if check, ok := checks[file.ID]; ok {
			out.Files = append(out.Files, payload.CheckedFile{Name: file.Path, Passed: check.Passed, Verdict: check.Verdict})
		}
	}
	return out, ctx.Err()
}

// timeFiles times the files of a run if they are meant for this machine and it has llama.cpp, and
// puts their speeds into the folder, the report and the cards. The others have their forecast.
func (c Checker) timeFiles(ctx context.Context, folder string, job jobs.Run, files []front.File) {
	threads := 0
	if job.OnDevice() {
		threads = c.ThreadsFor(ctx, job)
	} else if job.Model != jobs.Builtin {
		threads = LlamaThreads()
	}
	for _, file := range files {
		ck, err := c.Open(ctx, filepath.Join(folder, file.Path))
		if threads == 0 || err != nil || ck.FileBytes() > evaluator.MachineMemory()/2 {
			continue
		}
		if _, t, err := c.TimeFile(ctx, ck, threads); err != nil {
			continue
		} else if err := results.AddTiming(folder, file, t); err != nil {
			c.Say("warning could not save the measured speed: %s", fault.OneLine(err))
		}
	}
}

// engineChecksUpTo is the largest number of weights that the engine checks unasked. It takes some
// minutes for so many, and hours for billions.
const engineChecksUpTo = 500e6

// HasChatTemplate reports whether a model has a chat template. A run checks the answers of no
// other models.
func HasChatTemplate(ck *model.Checkpoint) bool {
	v, err := ck.Vocabulary()
	return err == nil && (v.ChatTemplate != "" || len(v.ChatTemplates) > 0)
}

// checkAnswers checks the files of a run that have no check yet, if its model has a chat template
// and that takes little time beside the run.
func (c Checker) checkAnswers(ctx context.Context, folder string, job jobs.Run, files []front.File) {
	checks, err := results.ReadChecks(folder)
	var paths []string
	for _, file := range files {
		if _, ok := checks[file.ID]; !ok {
			paths = append(paths, filepath.Join(folder, file.Path))
		}
	}
	if err != nil || len(paths) == 0 {
		return
	}
	original := job.Original()
	ck, err := c.Open(ctx, original)
	if err != nil || !HasChatTemplate(ck) {
		return
	}
	_, noLlama := library.Find(c.llama().Folder, c.llama().Getenv)
	if (noLlama != nil || job.Deployable != jobs.DeployableGGUF) && ck.Config().Parameters() > engineChecksUpTo || ck.FileBytes() > evaluator.MachineMemory()/4*3 {
		c.Say("note    the model's answers were not checked, because that would be slow on this machine; " +
			"use paretopress check to check them")
		return
	}
	r, err := c.CheckFiles(ctx, paths, Options{Teacher: original, Context: LongContext, skipLongNoise: true})
	if err != nil {
		c.Say("warning the answers were not checked: %s", fault.OneLine(err))
		return
	}
	c.KeepChecks(folder, r)
	for _, file := range r.Files {
		if !file.Ran() {
			c.Say("warning the answers of %s were not checked: %s", file.Path, file.Problems[0].Text)
		}
	}
}

// KeepChecks puts the results for a run's own files into its report. The check has its result even
// if that fails.
func (c Checker) KeepChecks(folder string, r Report) {
	f, err := front.Read(folder)
	checks := map[string]report.Check{}
	for _, file := range r.Files {
		path, _ := filepath.Abs(file.Path) // a path that cannot be made absolute is none of the run's
		at := slices.IndexFunc(f.Files, func(own front.File) bool { return filepath.Join(folder, own.Path) == path })
		if at >= 0 && file.Ran() {
			checks[f.Files[at].ID] = report.Check{Passed: file.Passed, Verdict: file.Verdict, Runtime: file.Runtime, Lines: file.Lines()}
		}
	}
	if err == nil && len(checks) > 0 {
		err = results.AddChecks(folder, checks)
	}
	if err != nil {
		c.Say("warning could not add this check to the report: %s", fault.OneLine(err))
	}
}

// UsualModel has the shape that types are timed on where no model is named: a billion weights.
var UsualModel = model.Config{Arch: "llama", Layers: 16, Hidden: 2048, Heads: 32, KVHeads: 8, HeadDim: 64, FFN: 8192, Vocab: 32000}

// LlamaThreads returns the number of threads that llama.cpp takes by default: one for each core.
func LlamaThreads() int {
	return min(machine.Cores(), cmp.Or(cpuid.CPU.PhysicalCores, machine.Cores()))
}

// TimeFile measures how fast llama.cpp runs a GGUF file here, and returns that also as reports
// have it.
func (c Checker) TimeFile(ctx context.Context, ck *model.Checkpoint, threads int) (t objective.Times, timing report.Timing, err error) {
	watch, err := llama.NewStopwatch(ctx, c.llama(), threads)
	if err != nil {
		return t, timing, err
	}
	defer watch.Close()
	r, busy, err := watch.Files(ctx, ck)
	if err != nil {
		return t, timing, err
	}
	t = objective.Times{Decode: int64(r[0].Decode), Prefill: int64(r[0].Prefill)}
	return t, report.Timing{Speed: 1e9 / r[0].Decode, Device: watch.Table(ck.Config()).String(), Busy: busy}, nil
}

// ThreadsFor returns the number of threads of a job's device if llama.cpp finds that device here,
// and otherwise 0.
func (c Checker) ThreadsFor(ctx context.Context, job jobs.Run) int {
	t, err := job.DeviceTable()
	if err != nil || t.Device == "" {
		return 0
	}
	watch, err := llama.NewStopwatch(ctx, c.llama(), 1)
	if err != nil {
		return 0
	}
	defer watch.Close()
	if threads, ok := t.ThreadsOn(watch.Table(UsualModel).Device); ok && threads <= machine.Cores() {
		return threads
	}
	return 0
}
