package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/internal/app/ui"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// benchLibrary is an installation of llama.cpp.
type benchLibrary struct {
	Folder  string        `json:"folder"`
	Version string        `json:"version,omitempty"`
	Devices []benchDevice `json:"devices,omitempty"`
	Error   string        `json:"error,omitempty"` // why it cannot be used
}

// benchDevice is something that it computes on.
type benchDevice struct {
	library.Device
	NLL   float64 `json:"nll_tokens_per_s,omitempty"` // only of the first installation
	Error string  `json:"error,omitempty"`
}

// benchLlama lists the installations of llama.cpp, and measures how fast each device of the first
// that can be used scores the dense model.
func (s *session) benchLlama(ctx context.Context, ck *model.Checkpoint, o benchOptions, report func(note string)) ([]benchLibrary, error) {
	if !library.Loads {
		return nil, library.ErrStatic
	}
	folders, err := library.Find(s.resolver.Llama, s.Getenv)
	if err != nil {
		return nil, err
	}
	var all []benchLibrary
	measured := false
	for _, dir := range folders {
		l := benchLibrary{Folder: dir}
		child, err := library.Start(ctx, dir)
		if err != nil {
			l.Error = ui.OneLine(err)
			all = append(all, l)
			continue
		}
		child.Close()
		l.Version = child.Library.Version
		for _, d := range child.Library.Devices {
			device := benchDevice{Device: d}
			if !measured {
				report(d.Name)
				if device.NLL, err = llamaSpeed(ctx, ck, llama.Options{Folder: dir, Device: d.Name, Getenv: s.Getenv}, o); err != nil {
					device.Error = ui.OneLine(err)
				}
			}
			l.Devices = append(l.Devices, device)
		}
		measured = true
		all = append(all, l)
	}
	return all, ctx.Err()
}

// llamaSpeed returns how many tokens a second a device scores.
func llamaSpeed(ctx context.Context, ck *model.Checkpoint, device llama.Options, o benchOptions) (float64, error) {
	e, err := llama.Loader(device)(ck, evaluator.LoadOptions{Threads: o.threads, Numerics: evaluator.Fast})
	if err != nil {
		return 0, err
	}
	defer e.Close()
	window := make([]int32, ck.Config().Within(o.seqLen))
	for i := range window {
		window[i] = int32(i % ck.Config().Vocab)
	}
	tokens := 0
	for began := time.Now(); ; { // the first makes the device ready
		if _, err := e.Score(ctx, [][]int32{window}, nil, []model.Variant{nil}, nil); err != nil {
			return 0, err
		}
		if tokens == 0 {
			began = time.Now()
		}
		if took := time.Since(began); took >= o.time() && tokens > 0 {
			return float64(tokens) / took.Seconds(), nil
		}
		tokens += len(window)
	}
}

// printLlama prints the installations of llama.cpp, or why there is none.
func (s *session) printLlama(all []benchLibrary, none string) {
	if none != "" {
		s.Printf("\n%s\n", none)
	}
	for _, l := range all {
		s.Printf("\nllama.cpp  %s  %s\n", l.Folder, l.Version+l.Error)
		var rows [][]string
		for _, d := range l.Devices {
			speed := d.Error
			if d.NLL > 0 {
				speed = fmt.Sprintf("%.0f", d.NLL)
			}
			rows = append(rows, []string{d.Name, d.Description, ui.Megabytes(d.Free), ui.Megabytes(d.Total), speed})
		}
		if len(rows) > 0 {
			ui.Table(s.Stdout, []string{"DEVICE", "", ">FREE", ">MEMORY", ">TOKENS/S"}, rows)
		}
	}
}
