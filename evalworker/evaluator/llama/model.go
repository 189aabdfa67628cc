package llama

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// Name is the evaluator's name in [evaluator.Options.Evaluators].
const Name = "llama"

// Options say which libraries and which device to use.
type Options struct {
	Folder string              // of the libraries; empty: the first that is found
	Device string              // llama.cpp's name for it; empty: the first graphics card, or else the CPU
	Getenv func(string) string // nil: the process's own
}

// Model is a model in a child process. If the child dies, the next call starts another.
type Model struct {
	options    Options
	load       evaluator.LoadOptions
	checkpoint *model.Checkpoint
	config     model.Config
	units      map[string]model.Module   // by name
	parts      map[string][]model.Branch // sub-blocks by name

	child   *llama.Process
	device  llama.Device
	place   placement
	weights map[string]llama.Weight // by tensor, as they were loaded
	pairs   bool                    // queries and keys have their rows in rotary pairs
	held    map[string]string       // keys of what tensors hold in place of their dense weights
	cache   llama.CacheArgs         // how it keeps keys and values
	counted []int32                 // the tokens that [Model.Ignore] has left; nil: all
}

// Loader returns the loader of this kind of evaluator.
func Loader(o Options) evaluator.Loader {
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	return func(ck *model.Checkpoint, load evaluator.LoadOptions) (evaluator.Evaluator, error) {
		m := &Model{options: o, load: load, checkpoint: ck, config: ck.Config(), units: map[string]model.Module{}, parts: map[string][]model.Branch{}}
		for _, x := range m.config.Matrices() {
			m.units[x.Name] = x
		}
		for _, br := range m.config.Branches() {
			m.parts[br.Name] = append(m.parts[br.Name], br)
		}
		return m, fault.Mark(fault.ErrJob, m.start(context.Background()))
	}
}

// start starts a child and loads the model.
func (m *Model) start(ctx context.Context) error {
	child, err := Open(ctx, m.options)
	if err != nil {
		return startError{err}
	}
	if err := m.fill(ctx, child); err != nil {
		child.Close()
		return startError{err}
	}
	m.child = child
	return nil
}

// startError is why there is no child with the model: no candidate is to blame.
type startError struct{ error }

func (e startError) Unwrap() error { return e.error }

// fill loads the model into a child.
func (m *Model) fill(ctx context.Context, child *llama.Process) error {
	if err := checkFile(child.Library, m.checkpoint); err != nil {
		return err
	}
	m.device = pick(child.Library.Devices, m.options.Device)
	if m.device.Name == "" {
		return fmt.Errorf("llama.cpp has no device %s", cmp.Or(m.options.Device, "to compute on"))
	}
	memory := machineMemory()
	if ownsMemory(m.device) {
		memory += m.device.Total
	}
	m.place.kind = heldIn(m.config.Parameters(), memory, m.load.Numerics)
	m.place.blocks = m.blocksOn(m.device)
	file, remove, err := plainFile(m.checkpoint, m.place.kind)
	if err != nil {
		return err
	}
	defer remove() // the model is in memory then
	a := llama.LoadArgs{Path: file.path, Names: file.tensors, Threads: worthHaving(m.load.Threads, m.checkpoint), Exact: m.place.kind == packed.F32, Memory: m.load.Teachers}
	if m.device.GPU {
		a.Device, a.Blocks = m.device.Name, m.place.blocks
	}
	var weights []llama.Weight
	if err := child.Call(ctx, llama.MethodLoad, a, &weights); err != nil {
		return err
	}
	m.pairs = model.GGUFPairs(file.arch) && !m.config.GGUFLayout()
	m.weights, m.held, m.cache = map[string]llama.Weight{}, map[string]string{}, llama.CacheArgs{}
	for _, w := range weights {
		m.weights[w.Name] = w
	}
	return nil
}

// Open starts a child with the libraries that the options name, or with the first that can be used.
func Open(ctx context.Context, o Options) (*llama.Process, error) {
	if !llama.Loads {
		return nil, llama.ErrStatic
	}
	folders, err := llama.Find(o.Folder, o.Getenv)
	var failed error
	for _, dir := range folders {
		child, err := llama.Start(ctx, dir)
		if err == nil {
			return child, nil
		}
		failed = cmp.Or(failed, err)
	}
	return nil, cmp.Or(err, failed)
}

// Card returns the graphics card that models are computed on unless the options name a device. ok
// is false if there is none with memory of its own, or no llama.cpp that could use it.
func Card(ctx context.Context, o Options) (d llama.Device, ok bool) {
	child, err := Open(ctx, o)
	if err != nil {
		return d, false
	}
	defer child.Close()
	d = pick(child.Library.Devices, o.Device)
	return d, d.GPU && !d.Integrated
}

// pick returns a device by name, or the best.
func pick(devices []llama.Device, name string) (best llama.Device) {
	for _, d := range devices {
		if name == d.Name || name == "" && (best.Name == "" || d.GPU && !best.GPU) {
			best = d
		}
	}
	return best
}

// Config implements [evaluator.Evaluator].
func (m *Model) Config() model.Config { return m.config }

// Numerics implements [evaluator.Evaluator]. Exact stands for weights in float32, Fast for 16 bits.
func (m *Model) Numerics() evaluator.Numerics { return m.load.Numerics }

// String names what computes: scores of different ones must not be compared.
func (m *Model) String() string {
	return fmt.Sprintf("llama.cpp %s on %s%s", m.child.Library.Version, m.device.Name, m.place.rounding(m.load.Numerics))
}

// Close implements [evaluator.Evaluator].
func (m *Model) Close() {
	if m.child != nil {
		m.child.Close()
	}
}

// Gradient returns an error: llama.cpp gives none.
func (m *Model) Gradient(context.Context, [][]int32, model.Variant, evaluator.Loss, func(string) bool, func(string, evaluator.Gradient) error) (evaluator.LossValue, error) {
	return evaluator.LossValue{}, fault.Job("llama.cpp computes no gradients: healing, training and gradient-based cost estimates need the evaluator %s", evaluator.Engine)
}

// check returns an error for windows that the model cannot read.
func (m *Model) check(windows [][]int32) error {
	for i, w := range windows {
		switch {
		case len(w) < 2:
			return fmt.Errorf("window %d has %d tokens, want at least 2", i, len(w))
		case m.config.MaxPositions > 0 && len(w) > m.config.MaxPositions:
			return fmt.Errorf("window %d has %d tokens, the model has %d positions", i, len(w), m.config.MaxPositions)
		case slices.Min(w) < 0 || int(slices.Max(w)) >= m.config.Vocab:
			return fmt.Errorf("window %d has a token outside the vocabulary of %d", i, m.config.Vocab)
		}
	}
	return nil
}

// died reports whether an error is the death of a child that had the model.
func died(err error) bool {
	return errors.Is(err, llama.ErrDied) && !errors.As(err, new(startError))
}
