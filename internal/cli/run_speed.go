package cli

import (
	"context"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
)

// speedSlack is the share of --speed below which a file counts as too slow. Measurements of one
// file on a quiet machine differ by less.
const speedSlack = 0.9

// fileTiming is how fast llama.cpp has run a file here.
type fileTiming struct {
	objective.Times
	busy bool
}

// timeFiles times the GGUF files of a run that has just ended, if they are meant for this machine
// and it has llama.cpp. Files that cannot be timed have their forecast.
func (s *session) timeFiles(ctx context.Context, p plan, f front.Front) {
	if s.json || p.job.OnDevice() && !s.deviceIsHere || p.job.Deployable != jobs.DeployableGGUF || p.job.Model == jobs.Builtin && !p.job.OnDevice() {
		return
	}
	s.timings = map[string]fileTiming{}
	for _, file := range f.Files {
		ck, err := s.openAny(ctx, filepath.Join(p.folder, file.Path))
		if err != nil || ck.FileBytes() > evaluator.MachineMemory()/2 {
			continue
		}
		if t, busy, err := s.timeFile(ctx, ck, llamaThreads()); err == nil {
			s.timings[file.ID] = fileTiming{t, busy}
		}
	}
}

// printSpeed prints how fast a file of a run generates tokens, as far as that is known.
func (s *session) printSpeed(job jobs.Run, f front.Front, file front.File, m front.Compressed) {
	timed, measured := s.timings[file.ID]
	text := ""
	if measured {
		if text = rate(timed.Decode) + " measured here"; timed.busy {
			text += " while the machine was busy"
		}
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
		s.printf("cost    without --speed this size would have about %.0f %% less KL\n", 100*(1-1/file.SpeedCost))
	}
	slow := func(t objective.Times) bool { return job.Speed > 0 && 1e9/float64(t.Decode) < speedSlack*job.Speed }
	if slow(m.Times) || measured && !timed.busy && slow(timed.Times) {
		s.printf("warning that is less than --speed %v; ask for more, or time the types again: %s\n", job.Speed, "paretopress bench --types --model "+jobs.ShellWord(job.Model))
	}
}
