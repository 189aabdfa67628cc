package export

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// planner lays out a file.
type planner struct {
	ck     *model.Checkpoint
	o      GGUFOptions
	file   *file
	units  map[string]string // the matrices of the model in the file, by the names of their tensors
	stored map[string]tensor // the tensors of a source in the GGUF layout, which can be copied
}

// plan lays out the file of a candidate. It reads the vectors of the model, but no matrices.
func plan(ck *model.Checkpoint, cand model.Variant, o GGUFOptions) (*file, error) {
	if !slices.Contains([]string{"", "f16", "bf16"}, o.Dense) {
		return nil, fmt.Errorf("export: dense type %q is neither f16 nor bf16", o.Dense)
	}
	l, err := newLayout(ck, cand)
	if err = cmp.Or(err, checkSplit(o.Split)); err != nil {
		return nil, err
	}
	if o.Untied {
		l.config = l.config.Untied()
	}
	f := &file{layout: l}
	p := &planner{ck: ck, o: o, file: f, units: map[string]string{}, stored: map[string]tensor{}}
	if err := p.addTensors(); err != nil {
		return nil, err
	}
	f.dropFP8Scales(ck)
	if err := f.keys(ck, o.Name, len(cand) > 0); err != nil {
		return nil, err
	}
	f.warnings = append(f.warnings, f.fp8Notes()...)
	return f, f.addRotation()
}

func (p *planner) add(t *tensor) { p.file.tensors = append(p.file.tensors, t) }

// addTensors adds all tensors of the model in the file.
func (p *planner) addTensors() error {
	c := p.file.config
	for _, m := range c.Matrices() {
		p.units[model.WeightOf(m.Name)] = m.Name
	}
	if c.GGUFLayout() {
		p.file.others = p.ck.Parts()[1:]
		for _, t := range storedTensors(p.ck) {
			p.stored[t.name] = *t
		}
	} else {
		for _, t := range c.RopeTensors() {
			p.add(&tensor{name: t.Name, shape: t.Shape, content: vector(model.Decode(t.Weights()).Data)})
		}
	}
	for _, want := range c.Tensors() {
		if err := p.addTensor(want); err != nil {
			return err
		}
	}
	p.placeholders()
	return nil
}

// storedTensors lists the tensors of [model.Checkpoint.Parts] with their stored types and bytes.
func storedTensors(ck *model.Checkpoint) (list []*tensor) {
	units := map[string]string{}
	for _, m := range ck.Config().Matrices() {
		units[m.Tensor] = m.Name
	}
	for i, part := range ck.Parts() {
		for _, from := range part.Tensors {
			t := &tensor{name: from.Name, shape: from.Shape, kind: from.Type, content: asStored(from.Data), part: i}
			if unit, ok := units[t.name]; ok {
				t.unit, t.module, t.level = unit, unit, "dense"
			}
			if ck.GGUFPath() == "" {
				t.content = converted{ck, from.Name}
			}
			if folded, err := ck.Tensor(from.Name); err == nil && folded.Folded() {
				t.content = floatRows{name: from.Name, weights: folded.Weights()}
			}
			list = append(list, t)
		}
	}
	return list
}

// addTensor adds one tensor, from its level or else from the checkpoint.
func (p *planner) addTensor(want model.TensorSpec) error {
	r := p.file.reduced
	from, err := r.Tensor(p.ck, want.Name)
	if err != nil {
		return err
	}
	stored, isStored := p.stored[r.Source(want.Name)]
	t := &tensor{name: cmp.Or(model.GGUFName(want.Name), want.Name), shape: want.Shape, part: stored.part}
	p.add(t)
	if module, ok := p.units[want.Name]; ok {
		t.unit, t.module, t.level = r.Source(module), module, cmp.Or(from.Name, "dense")
	}
	slice, isSlice := from.Weights.(model.Slice)
	unchanged := from.Name == "dense" || isSlice && slice.Rows == nil && slice.Cols == nil
	switch rows := p.file.rows(strings.TrimSuffix(want.Name, ".bias")); {
	case isStored && unchanged && (t.unit == "" || p.keeps(stored.kind)):
		t.kind, t.content = stored.kind, stored.content
	case len(want.Shape) == 1:
		all, v := model.Decode(from.Weights).Data, make(vector, want.Shape[0])
		for i := range v {
			v[i] = all[rows.row(i)]
		}
		t.content = v
	case isSlice:
		p.slice(t, slice, rows)
	default:
		return p.level(t, from, rows)
	}
	return nil
}

// keeps reports whether the options let a matrix without a level keep its type.
func (p *planner) keeps(kind packed.GGMLType) bool {
	return p.ck.GGUFPath() != "" || p.o.Dense == "" || p.o.Dense == kind.String()
}

// canCopy reports whether a matrix can be copied as it is stored, and returns its type.
func (p *planner) canCopy(m model.Tensor) (packed.GGMLType, bool) {
	kind, known := storedType(m)
	known = known && m.ByRows() && m.Bytes() == kind.Bytes(m.Rows(), m.Cols())
	return kind, known && p.keeps(kind) && (p.ck.GGUFPath() != "" || kind == packed.F16 || kind == packed.BF16)
}

// level takes a tensor from the weights of a level.
func (p *planner) level(t *tensor, l model.Replacement, rows order) error {
	whole, cols := l.Weights, []int(nil)
	switch w := l.Weights.(type) {
	case nil:
		br, _ := p.file.source.Branch(t.unit)
		return fmt.Errorf("export: only %s is dropped, but every architecture of llama.cpp needs it: drop %s, or keep it", t.unit, br.Name)
	case packed.Rotated:
		whole, l.Weights, t.rotation = w.Matrix, w.Matrix, w.Block
	case interface{ Uncut() (model.Weights, []int) }:
		whole, cols = w.Uncut()
	}
	switch w := whole.(type) {
	case unrounded:
		t.round(l.Weights, w.level, rows)
		return nil
	case *packed.GGML:
		n, _ := w.Shape()
		stride := int(w.Bytes()) / n
		if !p.copyRows(t, w.Type(), func(r int) []byte { return w.Data()[r*stride:][:stride] }, rows, cols) {
			return fmt.Errorf("export: the dropped layers cut through the blocks of %s in %s: leave it dense", l.Name, t.unit)
		}
		return nil
	}
	if _, merged := whole.(Merged); !merged && !p.o.Simulated {
		return p.unsupported(t, l)
	}
	p.plain(t, l.Weights, rows)
	return nil
}

// slice takes a tensor from a matrix of the checkpoint or from a part of it: as it is stored if
// possible, and otherwise in 16 bits.
func (p *planner) slice(t *tensor, s model.Slice, rows order) {
	row := s.Tensor.Row
	if s.Rows != nil {
		row = func(r int) []byte { return s.Tensor.Row(s.Rows[r]) }
	}
	if kind, ok := p.canCopy(s.Tensor); !ok || !p.copyRows(t, kind, row, rows, s.Cols) {
		p.plain(t, s, rows)
	}
}

// copyRows takes a tensor from stored rows, with some of their columns unless cols is nil. It
// reports whether it could: only the per-layer embedding loses its columns in whole blocks.
func (p *planner) copyRows(t *tensor, kind packed.GGMLType, row func(int) []byte, rows order, cols []int) bool {
	if cols != nil && (t.name != model.PerLayerEmbedding || p.file.config.PerLayerDim%kind.Block() != 0) {
		return false
	}
	n, _ := t.matrix()
	t.kind, t.content = kind, storedRows{rows: n, order: rows, cols: cols, row: row}
	return true
}

// unsupported returns the error for a level that no type of llama.cpp stores. It names the nearest
// type that loads.
func (p *planner) unsupported(t *tensor, l model.Replacement) error {
	bits := 16.0
	n, cols := t.matrix()
	if sized, ok := l.Weights.(interface{ Bytes() int64 }); ok {
		bits = 8 * float64(sized.Bytes()) / (float64(n) * float64(cols))
	}
	near := nearestType(cols, bits)
	name := "dense"
	if near != packed.F16 {
		name = near.String()
	}
	return fmt.Errorf("export: %s is at level %s, which no type of llama.cpp stores: the "+
		"nearest that loads is %s (or use --simulated to write 16-bit weights)", t.unit, t.level, name)
}

// plain writes a tensor in 16 bits.
func (p *planner) plain(t *tensor, w model.Weights, rows order) {
	t.kind, t.content = packed.F16, floatRows{name: t.unit, weights: w, order: rows}
	switch {
	case p.o.Dense == "bf16" || p.o.LargeInputs[t.unit]:
		t.kind = packed.BF16
	case p.o.Dense == "":
		t.decide = func() packed.GGMLType { return halfType(w) }
	}
}

// placeholders adds the tensors that llama.cpp needs for missing sub-blocks: norms of ones, and
// matrices of zeros.
func (p *planner) placeholders() {
	for _, t := range p.file.config.DeciPlaceholders() {
		if len(t.Shape) == 1 {
			p.add(&tensor{name: t.Name, shape: t.Shape, content: slices.Repeat(vector{1}, t.Shape[0])})
		} else {
			p.add(&tensor{name: t.Name, shape: t.Shape, kind: packed.F16, content: make(asStored, 2*t.Shape[0]*t.Shape[1])})
		}
	}
}
