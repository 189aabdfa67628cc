package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/cpuid/v2"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
)

// deviceHere is the value of --device that stands for this machine.
const deviceHere = "here"

// settleDevice puts the times of a job's device into the job: of the file or the kind of CPU that
// it names or, if it wants speed and names none, of this machine. A run in --out keeps the times
// that it was begun with here, so the same command finds it after a new measurement. The job's
// model must have been fetched.
func (s *session) settleDevice(ctx context.Context, job *jobs.Run, at where) error {
	if !job.OnDevice() || device.IsLine(job.Device) {
		return nil
	}
	var t device.Table
	var err error
	if job.Device != "" && job.Device != deviceHere {
		if t, err = namedDevice(job.Device); err != nil {
			return fault.BadSetting("device", "%w", err)
		}
	} else if line := s.timesIn(ctx, at.out); line != "" {
		job.Device = line
		return nil
	} else if t, err = s.thisDevice(ctx, job.Model, at.resume); err != nil {
		return orInterrupted(ctx, fmt.Errorf("speed is measured by llama.cpp, or comes from another machine by --device FILE: %w", err))
	}
	s.say("device  %s, by %s", cmp.Or(t.String(), "without a name"), cmp.Or(t.Runtime, "the table in "+job.Device))
	if t.Busy {
		s.say("warning %s; paretopress bench --types --model MODEL times them again", busyNote)
	}
	s.sayGaps(*job, t)
	job.Device = t.Line()
	return nil
}

// timesIn returns the device of the run in a folder if that is this machine as a new job would
// measure it, and otherwise "".
func (s *session) timesIn(ctx context.Context, folder string) string {
	if folder == "" {
		return ""
	}
	if begun, err := jobs.ReadRun(folder); err == nil && s.threadsFor(ctx, begun) == llamaThreads() {
		return begun.Device
	}
	return ""
}

// threadsFor returns the number of threads of a job's device if llama.cpp finds that device here,
// and otherwise 0.
func (s *session) threadsFor(ctx context.Context, job jobs.Run) int {
	t, err := job.DeviceTable()
	if err != nil || t.Device == "" {
		return 0
	}
	watch, err := llama.NewStopwatch(ctx, s.llamaOptions(), 1)
	if err != nil {
		return 0
	}
	defer watch.Close()
	if threads, ok := t.ThreadsOn(watch.Table(usualModel).Device); ok && threads <= runtime.GOMAXPROCS(0) {
		return threads
	}
	return 0
}

// sayGaps says what a table lacks of a job's types.
func (s *session) sayGaps(job jobs.Run, t device.Table) {
	if lacking := slices.DeleteFunc(slices.Clone(job.Types), func(kind string) bool { _, ok := t.Types[kind]; return ok }); len(lacking) > 0 {
		s.say("warning the device has no times for %s, which count as %s; give them times, or --types without them", strings.Join(lacking, ", "), device.Dense)
	}
	caches := slices.Clone(job.CacheTypes)
	if len(caches) == 0 {
		caches = price.DefaultCacheTypes()
	}
	if caches = slices.DeleteFunc(caches, func(kind string) bool { return t.Cache[kind] > 0 }); job.Memory != "" && len(caches) > 0 {
		s.say("warning the device has no times for a cache in %s, so the forecast may be much too high", strings.Join(caches, ", "))
	}
}

// namedDevice returns the times in a file, or the estimate for a kind of CPU: avx2 with as many
// cores as this machine, avx2:8 with eight.
func namedDevice(name string) (device.Table, error) {
	kind, cores, counted := strings.Cut(name, ":")
	if !slices.Contains(device.Kinds(), kind) {
		t, err := device.Read(name)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s is no file, and none of %s", name, strings.Join(append([]string{deviceHere, jobs.DeviceAny, jobs.DeviceNone}, device.Kinds()...), ", "))
		}
		return t, err
	}
	threads, err := strconv.Atoi(cores)
	if !counted {
		threads = llamaThreads()
	} else if err != nil || threads < 1 {
		return device.Table{}, fmt.Errorf("%s: want a number of cores, as in %s:8", name, kind)
	}
	t, _ := device.OfKind(kind, threads, bitsOfName)
	return t, nil
}

// thisDevice returns the speed of each type here for a model, which a dry run may not have
// downloaded. Without llama.cpp it is the estimate for this kind of CPU, if there is one. Times
// from a busy machine, or of repacked weights beside a card, are measured again, unless a run that
// may have begun with them is to be resumed.
func (s *session) thisDevice(ctx context.Context, ref string, resume bool) (device.Table, error) {
	if _, err := library.Find(s.llamaFolder(), s.Getenv); err != nil && s.llamaFolder() == "" {
		switch {
		case cpuid.CPU.Supports(cpuid.AVX512F, cpuid.AVX512VNNI):
			return namedDevice("avx512")
		case cpuid.CPU.Supports(cpuid.AVX2):
			return namedDevice("avx2")
		}
	}
	good := func(kept device.Table) bool { return resume || !kept.Busy && (kept.CPU == nil || kept.CPU.BesideCard) }
	if s.ahead != nil {
		return s.deviceTable(ctx, s.ahead.config, llamaThreads(), good)
	}
	ck, err := s.openAny(ctx, ref)
	if err != nil {
		return device.Table{}, err
	}
	return s.deviceTable(ctx, ck.Config(), llamaThreads(), good)
}
