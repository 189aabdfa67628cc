package cli

import (
	"context"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
)

// timeFiles times the GGUF files of a run that has just ended, if they are meant for this machine
// and it has llama.cpp, and puts their speeds into the folder, the report and the cards. Files that
// cannot be timed have their forecast.
func (s *session) timeFiles(ctx context.Context, p resolve.RunPlan, f front.Front) {
	threads := 0
	if p.Job.OnDevice() {
		threads = s.resolver.ThreadsFor(ctx, p.Job)
	} else if !s.JSON && p.Job.Model != jobs.Builtin && p.Job.Deployable == jobs.DeployableGGUF {
		threads = resolve.LlamaThreads()
	}
	if threads == 0 {
		return
	}
	for _, file := range f.Files {
		ck, err := s.resolver.OpenAny(ctx, filepath.Join(p.Folder, file.Path))
		if err != nil || ck.FileBytes() > evaluator.MachineMemory()/2 {
			continue
		}
		_, t, err := s.resolver.TimeFile(ctx, ck, threads)
		if err != nil {
			continue
		}
		if err := results.AddTiming(p.Folder, file, t); err != nil {
			s.Say("warning the measured speed is not kept: %s", ui.OneLine(err))
		}
	}
}
