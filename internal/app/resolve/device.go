package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/cpuid/v2"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// DeviceTable returns the speed of each type here, for the shapes of a model. The data folder keeps
// it by device, build, threads and shape, and it is measured unless that has a good one.
func (rs *Resolver) DeviceTable(ctx context.Context, c model.Config, threads int, good func(device.Table) bool) (device.Table, error) {
	watch, err := llama.NewStopwatch(ctx, rs.LlamaOptions(), threads)
	if err != nil {
		return device.Table{}, err
	}
	defer watch.Close()
	t := watch.Table(c)
	path := filepath.Join(rs.Catalog.Data, "devices", durable.Digest(durable.EncodeJSON(t))[:16]+".json")
	if kept, err := device.Read(path); err == nil && good(kept) && rs.Catalog.Data != "" {
		return kept, nil
	}
	p := rs.NewProgress()
	progress := func(done, total int, kind string) { p.Report("speed", "steps", int64(done), int64(total), kind) }
	err = watch.Types(ctx, &t, packed.GGMLTypes(), progress)
	if t.CardBytes = watch.Card(); err == nil && t.CardBytes > 0 {
		t.CPU, err = rs.processorTable(ctx, c, threads, progress)
	}
	if err == nil {
		p.Finish("speed", t.Device)
	}
	if p.Close(); err != nil || rs.Catalog.Data == "" {
		return t, err
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), durable.Write(path, durable.EncodeJSON(t))); err != nil {
		rs.Say("warning could not save the timings: %s", ui.OneLine(err))
	}
	return t, nil
}

// processorTable measures the speed of each type on the CPU of a machine with a card.
func (rs *Resolver) processorTable(ctx context.Context, c model.Config, threads int, progress func(done, total int, kind string)) (*device.Table, error) {
	o := rs.LlamaOptions()
	o.Device = "CPU"
	watch, err := llama.NewStopwatch(ctx, o, threads)
	if err != nil {
		return nil, err
	}
	defer watch.Close()
	watch.BesideCard = true
	t := watch.Table(c)
	return &t, watch.Types(ctx, &t, packed.GGMLTypes(), progress)
}

// BusyNote is said of a table whose measurement was disturbed.
const BusyNote = "the machine was busy while the quantization types were timed, so their speeds are too low, and with several threads their ranking may be wrong"

// BitsOfName returns the bits of a weight in a type of a device's table.
func BitsOfName(kind string) float64 {
	if k, ok := packed.ParseGGMLType(kind); ok {
		return bitsOfType(k)
	}
	return 16 // f16 is the one type there that is not quantized
}

// deviceHere is the value of --device that stands for this machine.
const deviceHere = "here"

// settleDevice puts the times of a job's device into the job: of the file or the kind of CPU that
// it names or, if it wants speed and names none, of this machine. A run in --out keeps the times
// that it was begun with here, so the same command finds it after a new measurement. The job's
// model must have been fetched.
func (rs *Resolver) settleDevice(ctx context.Context, job *jobs.Run, at catalog.Where) error {
	if !job.OnDevice() || device.IsLine(job.Device) {
		return nil
	}
	var t device.Table
	var err error
	if job.Device != "" && job.Device != deviceHere {
		if t, err = namedDevice(job.Device); err != nil {
			return fault.BadSetting("device", "%w", err)
		}
	} else if line := rs.timesIn(ctx, at.Out); line != "" {
		job.Device = line
		return nil
	} else if t, err = rs.thisDevice(ctx, job.Model, at.Resume); err != nil {
		return ui.OrInterrupted(ctx, fmt.Errorf("speed estimates need llama.cpp, or timings from another machine "+
			"(--device FILE): %w", err))
	}
	rs.Say("device  %s, timings from %s", cmp.Or(t.String(), "unnamed"), cmp.Or(t.Runtime, "the table in "+job.Device))
	if t.Busy {
		rs.Say("warning %s; measure them again with: paretopress bench --types --model MODEL", BusyNote)
	}
	rs.sayGaps(*job, t)
	job.Device = t.Line()
	return nil
}

// timesIn returns the device of the run in a folder if that is this machine as a new job would
// measure it, and otherwise "".
func (rs *Resolver) timesIn(ctx context.Context, folder string) string {
	if folder == "" {
		return ""
	}
	if begun, err := jobs.ReadRun(folder); err == nil && rs.Checker().ThreadsFor(ctx, begun) == filecheck.LlamaThreads() {
		return begun.Device
	}
	return ""
}

// sayGaps says what a table lacks of a job's types.
func (rs *Resolver) sayGaps(job jobs.Run, t device.Table) {
	if lacking := slices.DeleteFunc(slices.Clone(job.Types), func(kind string) bool { _, ok := t.Types[kind]; return ok }); len(lacking) > 0 {
		rs.Say("warning the device has no timings for %s, so they are assumed to run like %s; "+
			"add timings for them, or remove them from --types", strings.Join(lacking, ", "), device.Dense)
	}
	caches := slices.Clone(job.CacheTypes)
	if len(caches) == 0 {
		caches = price.DefaultCacheTypes()
	}
	if caches = slices.DeleteFunc(caches, func(kind string) bool { return t.Cache[kind] > 0 }); job.Memory != "" && len(caches) > 0 {
		rs.Say("warning the device has no timings for a KV cache in %s, so the estimated speed may be much too high", strings.Join(caches, ", "))
	}
}

// namedDevice returns the times in a file, or the estimate for a kind of CPU: avx2 with as many
// cores as this machine, avx2:8 with eight.
func namedDevice(name string) (device.Table, error) {
	kind, cores, counted := strings.Cut(name, ":")
	if !slices.Contains(device.Kinds(), kind) {
		t, err := device.Read(name)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s is neither a file nor one of %s", name, strings.Join(append([]string{deviceHere, jobs.DeviceAny, jobs.DeviceNone}, device.Kinds()...), ", "))
		}
		return t, err
	}
	threads, err := strconv.Atoi(cores)
	if !counted {
		threads = filecheck.LlamaThreads()
	} else if err != nil || threads < 1 {
		return device.Table{}, fmt.Errorf("%s: want a number of cores, as in %s:8", name, kind)
	}
	t, _ := device.OfKind(kind, threads, BitsOfName)
	return t, nil
}

// thisDevice returns the speed of each type here for a model, which a dry run may not have
// downloaded. Without llama.cpp it is the estimate for this kind of CPU, if there is one. Times
// from a busy machine, or of repacked weights beside a card, are measured again, unless a run that
// may have begun with them is to be resumed.
func (rs *Resolver) thisDevice(ctx context.Context, ref string, resume bool) (device.Table, error) {
	if _, err := library.Find(rs.LlamaFolder(), rs.Getenv); err != nil && rs.LlamaFolder() == "" {
		switch {
		case cpuid.CPU.Supports(cpuid.AVX512F, cpuid.AVX512VNNI):
			return namedDevice("avx512")
		case cpuid.CPU.Supports(cpuid.AVX2):
			return namedDevice("avx2")
		}
	}
	good := func(kept device.Table) bool { return resume || !kept.Busy && (kept.CPU == nil || kept.CPU.BesideCard) }
	if rs.Ahead != nil {
		return rs.DeviceTable(ctx, rs.Ahead.Config, filecheck.LlamaThreads(), good)
	}
	ck, err := rs.OpenAny(ctx, ref)
	if err != nil {
		return device.Table{}, err
	}
	return rs.DeviceTable(ctx, ck.Config(), filecheck.LlamaThreads(), good)
}
