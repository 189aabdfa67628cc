package score

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model/imatrix"
	"github.com/paretopress/paretopress/workflows/payload"
)

// ImportanceInput says what [Importance] measures, and where it writes that.
type ImportanceInput struct {
	Folder string // of a run: its model, on the windows that it calibrates on; empty: Model and Text are used

	Model      string // as for a job
	Text       string // file; empty: the builtin model's text
	SeqLen     int    // tokens per window, limited to the model's context
	MaxWindows int    // spread over the text, at most; 0: all
	Numerics   string // exact or fast; empty: exact

	Out   string // file to write: in the older format if its name ends in .dat, else in GGUF's form
	Force bool   // replace an existing one
}

// ImportanceResult describes an importance file.
type ImportanceResult struct {
	Path    string `json:"path"`
	Bytes   int64  `json:"bytes"`
	Tensors int    `json:"tensors"`
	Tokens  int64  `json:"tokens"`
	// Experts is the number of matrices in mixtures of experts, and Unread counts the ones that no
	// token reached.
	Experts int `json:"experts,omitempty"`
	Unread  int `json:"unread,omitempty"`
}

// Importance measures the mean squares of what the matrices of a model read on a text, and writes
// them as an importance file of llama.cpp, see package [imatrix].
func Importance(ctx context.Context, h *host.Host, in ImportanceInput, report payload.Reporter) (out ImportanceResult, err error) {
	if _, err := os.Lstat(in.Out); err == nil && !in.Force {
		return out, fault.Job("%s exists already: give another path, or --force to replace it", in.Out)
	}
	o, err := openObserved(ctx, h, in, "")
	if err != nil {
		return out, err
	}
	defer h.Pool.Release(o.slot)
	if source := durable.Covers(in.Out, o.slot.Checkpoint.Paths()...); source != "" {
		return out, fault.Job("%s is the model itself: give another path", source)
	}
	moments, err := o.moments(ctx, report)
	if err != nil {
		return out, err
	}
	f := importanceFile(o.slot, moments)
	f.Chunks, f.ChunkSize = o.windows.Len(), len(o.windows.Tokens[0])
	for _, name := range jobs.Texts(cmp.Or(o.text, jobs.Builtin)) { // without folders: people publish these files
		f.Datasets = append(f.Datasets, filepath.Base(name))
	}
	for _, e := range f.Entries {
		if len(e.Counts) == 1 {
			continue
		}
		out.Experts += len(e.Counts)
		for _, n := range e.Counts {
			if n == 0 {
				out.Unread++
			}
		}
	}
	data := f.GGUF()
	if strings.EqualFold(filepath.Ext(in.Out), ".dat") {
		data = f.Older()
	}
	write := durable.Publish // fails if another program has created the file in the meantime
	if in.Force {
		write = durable.Write
	}
	if err := write(in.Out, data); err != nil {
		return out, fmt.Errorf("--imatrix: %w", err)
	}
	for _, window := range o.windows.Tokens {
		out.Tokens += int64(len(window))
	}
	out.Path, out.Bytes, out.Tensors = in.Out, int64(len(data)), len(f.Entries)
	return out, nil
}

// observed is a model with the windows that its inputs are measured on.
type observed struct {
	slot    *evaluator.Slot // to be released
	windows corpus.Windows
	text    string     // what they are from; empty: the builtin model's
	bank    *bank.Bank // that may know the inputs of these windows; nil: none
}

// openObserved loads the model, without a run by the named evaluator; empty: the one that fits.
func openObserved(ctx context.Context, h *host.Host, in ImportanceInput, by string) (o observed, err error) {
	if in.Folder != "" {
		r, err := rundir.Open(in.Folder)
		if err != nil {
			return o, err
		}
		o.text = r.Job.Text
		if o.windows, err = r.Windows(rundir.PartCalibration); err != nil {
			return o, err
		}
		if r.Prepared.OnDemand() { // else a bank keeps no inputs
			if o.bank, err = h.Bank(r); err != nil {
				return o, err
			}
		}
		o.slot, err = h.Slot(ctx, r)
		return o, err
	}
	o.text = in.Text
	o.slot, err = h.Acquire(ctx, evaluator.Key{Ref: in.Model, Numerics: evaluator.MustParseNumerics(cmp.Or(in.Numerics, jobs.NumericsExact)), Evaluator: by})
	if err != nil {
		return o, err
	}
	if o.windows, _, err = readWindows(in.Text, o.slot.Checkpoint, o.slot.Config().Within(in.SeqLen), 0); err != nil {
		h.Pool.Release(o.slot)
		return o, err
	}
	if in.MaxWindows > 0 {
		o.windows = o.windows.Pick(o.windows.Spread(in.MaxWindows))
	}
	return o, nil
}

// moments returns the second moments of what all matrices of the model read.
func (o observed) moments(ctx context.Context, report payload.Reporter) (all []evaluator.Moments, err error) {
	if s, ok := o.slot.Evaluator.(evaluator.Observer); ok {
		return s.Moments(ctx, o.windows.Tokens, report.Count(payload.Progress{Total: int64(o.windows.Len()), Unit: "windows"}))
	}
	blocks := o.slot.Config().Layers + 1 // with the head
	count := report.Count(payload.Progress{Total: int64(blocks), Unit: "blocks"})
	count(0)
	visit := func(block int, grams []evaluator.Gram) error {
		for _, g := range grams {
			if g.ByExpert != nil {
				all = append(all, evaluator.Moments{Modules: g.Modules, Tokens: g.Experts, Squares: g.ByExpert})
				continue
			}
			m := evaluator.Moments{Modules: g.Modules, Tokens: []int{g.Tokens}, Squares: [][]float32{make([]float32, g.Cols)}}
			for j, sum := range g.Squares() {
				m.Squares[0][j] = float32(sum)
			}
			all = append(all, m)
		}
		count(block + 1)
		return nil
	}
	if o.bank != nil {
		err = builder.Calibrate(ctx, o.slot, o.bank, o.windows.Tokens, 0, blocks, visit)
	} else {
		err = o.slot.Calibrate(ctx, o.windows.Tokens, 0, blocks, visit, nil)
	}
	return all, err
}

// importanceFile returns moments by the names that tensors have in GGUF files.
func importanceFile(s *evaluator.Slot, moments []evaluator.Moments) *imatrix.File {
	tensors := map[string]string{}
	for _, m := range s.Config().Matrices() {
		tensors[m.Name] = m.Tensor
	}
	exponents, foldable := map[string]map[int]int{}, s.Config().Foldable()
	for norm, of := range s.Fold() {
		for _, reader := range foldable[norm] {
			exponents[reader] = of
		}
	}
	f := &imatrix.File{}
	for _, m := range moments {
		e := imatrix.Entry{Sums: slices.Concat(m.Squares...)}
		for channel, exponent := range exponents[m.Modules[0]] { // people use the file with the source
			for at := channel; at < len(e.Sums); at += len(m.Squares[0]) {
				e.Sums[at] *= float32(int(1) << (2 * exponent))
			}
		}
		for _, n := range m.Tokens {
			e.Counts = append(e.Counts, float32(n))
		}
		for _, module := range m.Modules {
			e.Tensor = tensors[module]
			f.Entries = append(f.Entries, e)
		}
	}
	slices.SortFunc(f.Entries, func(a, b imatrix.Entry) int { return cmp.Compare(a.Tensor, b.Tensor) })
	return f
}
