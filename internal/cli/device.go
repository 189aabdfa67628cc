package cli

import (
	"context"
	"fmt"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
)

// deviceHere is the value of --device that stands for this machine.
const deviceHere = "here"

// settleDevice puts the times of a job's device into the job: from the file that it names or, if it
// wants speed and names none, from this machine. The job's model must have been fetched.
func (s *session) settleDevice(ctx context.Context, job *jobs.Run) error {
	if !job.Paced() || device.IsLine(job.Device) {
		return nil
	}
	var t device.Table
	var err error
	if job.Device != "" && job.Device != deviceHere {
		if t, err = device.Read(job.Device); err != nil {
			return usagef("--device: %w", err)
		}
	} else if t, err = s.deviceOf(ctx, job.Model); err != nil {
		return orInterrupted(ctx, fmt.Errorf("speed is measured by llama.cpp, or comes from another machine by --device FILE: %w", err))
	}
	s.timedHere = job.Device == "" || job.Device == deviceHere
	s.say("device  %s, by %s", deviceText(t), t.Runtime)
	if t.Busy {
		s.say("warning %s; paretopress bench --types --model MODEL times them again", busyNote)
	}
	job.Device = t.Line()
	return nil
}

// deviceText names a device with its threads.
func deviceText(t device.Table) string {
	if t.Threads == 1 {
		return t.Device + " with 1 thread"
	}
	return fmt.Sprintf("%s with %d threads", t.Device, t.Threads)
}

// deviceOf returns the speed of each type here for a model, which a dry run may not have downloaded.
func (s *session) deviceOf(ctx context.Context, ref string) (device.Table, error) {
	if s.ahead != nil {
		return s.deviceTable(ctx, s.ahead.config, llamaThreads(), false)
	}
	ck, err := s.openAny(ctx, ref)
	if err != nil {
		return device.Table{}, err
	}
	return s.deviceTable(ctx, ck.Config(), llamaThreads(), false)
}

// speedText says how fast a file of a run with a device generates tokens: by the times of its types
// and, if this command has taken them from this machine, as llama.cpp runs the file.
func (s *session) speedText(ctx context.Context, path string, forecast objective.Times) string {
	text := rate(forecast.Decode) + " by the forecast"
	if !s.timedHere {
		return text
	}
	ck, err := s.openAny(ctx, path)
	if err != nil {
		return text
	}
	if t, busy, err := s.timeFile(ctx, ck, llamaThreads()); err == nil && !busy {
		return fmt.Sprintf("%s measured (forecast: %s)", rate(t.Decode), rate(forecast.Decode))
	}
	return text
}
