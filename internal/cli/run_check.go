package cli

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
)

// engineChecksUpTo is the largest number of weights that the engine checks unasked. It takes some
// minutes for so many, and hours for billions.
const engineChecksUpTo = 500e6

// checkAfter checks the GGUF files of a run that has just ended, if its model has a chat template
// and that takes little time beside the run. The run has its result whatever becomes of the check.
func (s *session) checkAfter(ctx context.Context, p resolve.RunPlan, f front.Front) {
	run := checkedRun{p.Folder, p.Job}
	checks, err := results.ReadChecks(p.Folder)
	unchecked := slices.DeleteFunc(slices.Clone(f.Files), func(file front.File) bool { _, ok := checks[file.ID]; return ok })
	if err != nil || len(unchecked) == 0 || p.Job.Deployable != jobs.DeployableGGUF || resolve.MissingModel(p.Job) != nil {
		return
	}
	ck, err := s.resolver.OpenAny(ctx, run.original())
	if err != nil {
		return
	}
	if v, err := ck.Vocabulary(); err != nil || v.ChatTemplate == "" && len(v.ChatTemplates) == 0 {
		return
	}
	_, noLlama := library.Find(s.resolver.LlamaFolder(), s.Getenv)
	if noLlama != nil && ck.Config().Parameters() > engineChecksUpTo || ck.FileBytes() > evaluator.MachineMemory()/4*3 {
		s.Say("note    a check of the answers would take long here, and is left to: paretopress check %s%s", p.ID, s.catalog.DataFlag())
		return
	}
	s.Say("check   whether the file answers as the original does (--no-check leaves this out)")
	var paths []string
	for _, file := range unchecked {
		paths = append(paths, filepath.Join(p.Folder, file.Path))
	}
	r, err := s.resolver.CheckFiles(ctx, paths, resolve.CheckOptions{Teacher: run.original(), Context: resolve.LongContext})
	if err == nil {
		s.keepChecks(p.Folder, r)
		for _, file := range r.Files {
			if !file.Ran() {
				s.Say("warning the answers of %s were not checked: %s", file.Path, file.Problems[0].Text)
			}
		}
	} else if ctx.Err() == nil {
		s.Say("warning the answers were not checked: %s", ui.OneLine(err))
	}
}
