package resolve

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// checkRun is the last step of a run, on whichever machine has its folder: see
// [evalworker.Options.Check]. What it has to say is in its result.
func (rs *Resolver) checkRun(ctx context.Context, in payload.CheckFilesInput, report payload.Reporter) (out payload.Checked, err error) {
	job, err := jobs.ReadRun(in.Folder)
	if err != nil || !job.Runtime().Presets {
		return out, err
	}
	f, err := front.Read(in.Folder)
	if err != nil {
		return out, err
	}
	var said strings.Builder
	rs = rs.Quiet()
	defer rs.CloseModels()
	rs.Stderr, rs.Watch = &said, func(step string, now payload.Progress) { report.Noted(step)(now) }
	if job.Deployable == jobs.DeployableGGUF {
		report(payload.Progress{Note: "speed"})
		rs.timeFiles(ctx, in.Folder, job, f.Files)
	}
	if in.Answers {
		rs.checkAnswers(ctx, in.Folder, job, f.Files)
	}
	checks, _ := results.ReadChecks(in.Folder)   // checkAnswers has said why there are none
	timings, _ := results.ReadTimings(in.Folder) // and timeFiles
	for _, file := range f.Files {
		if t, ok := timings[file.ID]; ok {
			out.Speeds = append(out.Speeds, payload.FileSpeed{Name: file.Path, Speed: t.Speed, Where: t.Where()})
		}
		if c, ok := checks[file.ID]; ok {
			out.Files = append(out.Files, payload.CheckedFile{Name: file.Path, Passed: c.Passed, Verdict: c.Verdict})
		}
	}
	out.Notes = strings.FieldsFunc(said.String(), func(r rune) bool { return r == '\n' })
	return out, ctx.Err()
}

// timeFiles times the files of a run if they are meant for this machine and it has llama.cpp, and
// puts their speeds into the folder, the report and the cards. The others have their forecast.
func (rs *Resolver) timeFiles(ctx context.Context, folder string, job jobs.Run, files []front.File) {
	threads := 0
	if job.OnDevice() {
		threads = rs.threadsFor(ctx, job)
	} else if job.Model != jobs.Builtin {
		threads = LlamaThreads()
	}
	for _, file := range files {
		ck, err := rs.OpenAny(ctx, filepath.Join(folder, file.Path))
		if threads == 0 || err != nil || ck.FileBytes() > evaluator.MachineMemory()/2 {
			continue
		}
		if _, t, err := rs.TimeFile(ctx, ck, threads); err != nil {
			continue
		} else if err := results.AddTiming(folder, file, t); err != nil {
			rs.Say("warning could not save the measured speed: %s", ui.OneLine(err))
		}
	}
}

// engineChecksUpTo is the largest number of weights that the engine checks unasked. It takes some
// minutes for so many, and hours for billions.
const engineChecksUpTo = 500e6

// checkAnswers checks the files of a run that have no check yet, if its model has a chat template
// and that takes little time beside the run.
func (rs *Resolver) checkAnswers(ctx context.Context, folder string, job jobs.Run, files []front.File) {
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
	original := cmp.Or(job.Teacher, job.Model)
	ck, err := rs.OpenAny(ctx, original)
	if err != nil {
		return
	}
	if v, err := ck.Vocabulary(); err != nil || v.ChatTemplate == "" && len(v.ChatTemplates) == 0 {
		return
	}
	_, noLlama := library.Find(rs.LlamaFolder(), rs.Getenv)
	if (noLlama != nil || job.Deployable != jobs.DeployableGGUF) && ck.Config().Parameters() > engineChecksUpTo || ck.FileBytes() > evaluator.MachineMemory()/4*3 {
		rs.Say("note    the model's answers were not checked, because that would be slow on this machine; " +
			"use paretopress check to check them")
		return
	}
	r, err := rs.CheckFiles(ctx, paths, CheckOptions{Teacher: original, Context: LongContext})
	if err != nil {
		rs.Say("warning the answers were not checked: %s", ui.OneLine(err))
		return
	}
	rs.KeepChecks(folder, r)
	for _, file := range r.Files {
		if !file.Ran() {
			rs.Say("warning the answers of %s were not checked: %s", file.Path, file.Problems[0].Text)
		}
	}
}

// KeepChecks puts the results for a run's own files into its report. The check has its result even
// if that fails.
func (rs *Resolver) KeepChecks(folder string, r CheckReport) {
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
		rs.Say("warning could not add this check to the report: %s", ui.OneLine(err))
	}
}
