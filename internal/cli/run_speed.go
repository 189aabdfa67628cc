package cli

import (
	"context"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/jobs"
)

// speedSlack is the share of --speed below which a file counts as too slow. Measurements of one
// file on a quiet machine differ by less.
const speedSlack = 0.9

// timeFiles times the GGUF files of a run that has just ended, if they are meant for this machine
// and it has llama.cpp, and puts their speeds into the folder, the report and the cards. Files that
// cannot be timed have their forecast.
func (s *session) timeFiles(ctx context.Context, p plan, f front.Front) {
	threads := 0
	if p.job.OnDevice() {
		threads = s.threadsFor(ctx, p.job)
	} else if !s.json && p.job.Model != jobs.Builtin && p.job.Deployable == jobs.DeployableGGUF {
		threads = llamaThreads()
	}
	if threads == 0 {
		return
	}
	for _, file := range f.Files {
		ck, err := s.openAny(ctx, filepath.Join(p.folder, file.Path))
		if err != nil || ck.FileBytes() > evaluator.MachineMemory()/2 {
			continue
		}
		_, t, err := s.timeFile(ctx, ck, threads)
		if err != nil {
			continue
		}
		if err := results.AddTiming(p.folder, file, t); err != nil {
			s.say("warning the measured speed is not kept: %s", oneLine(err))
		}
	}
}

// printSpeed prints how fast a file of a run generates tokens, as far as that is known.
func (s *session) printSpeed(p plan, f front.Front, file front.File, m front.Compressed) {
	timings, _ := results.ReadTimings(p.folder) // without them there is the forecast
	timed, measured := timings[file.ID]
	job, text := p.job, ""
	if measured {
		text = rate(int64(1e9/timed.Speed)) + " measured " + timed.Where()
	}
	if job.OnDevice() {
		if measured {
			text += ", "
		}
		text += rate(m.Decode) + " by the forecast"
		if f.Shares != nil {
			text += " when half of the context is full"
		}
		text += " (" + f.OtherSpeeds(m.Bytes) + ")"
	}
	if file.Split != "" {
		text += ", with " + file.Split
	}
	if text != "" {
		s.printf("speed   %s\n", text)
	}
	if file.SpeedCost >= 1.01 {
		s.printf("cost    without --speed the best file that fits would have about %.0f %% less KL\n", 100*(1-1/file.SpeedCost))
	}
	if least := speedSlack * job.Speed; 1e9/float64(m.Decode) < least || measured && !timed.Busy && timed.Speed < least {
		s.printf("warning that is less than --speed %v; ask for more, or time the types again: %s\n", job.Speed, "paretopress bench --types --model "+jobs.ShellWord(job.Model))
	}
}
