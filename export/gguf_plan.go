package export

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// file is a GGUF file that is to be written.
type file struct {
	layout
	meta    gguf.Metadata
	tensors []*tensor

	warnings []string // notes on what the file lacks of its source
}

// tensor is one of its tensors.
type tensor struct {
	name    string // ggml's
	unit    string // in the source: a linear module, the embedding or the head; empty for other tensors
	module  string // name of the unit in the exported model
	level   string // of the unit
	shape   []int  // as in Hugging Face's files, outermost dimension first
	kind    packed.GGMLType
	decide  func() packed.GGMLType // chooses the 16-bit type when the tensor is written; nil: kind
	content content

	rotation int // size of the blocks in which it is rotated; 0: it is not
}

// bytes returns the size of the tensor without padding.
func (t *tensor) bytes() int64 {
	rows, cols := t.matrix()
	return t.kind.Bytes(rows, cols)
}

// matrix returns the shape of the tensor as a matrix; a vector is one row, and the matrices of a stack
// follow one another.
func (t *tensor) matrix() (rows, cols int) {
	rows, cols = 1, 1
	for _, n := range t.shape {
		rows, cols = rows*cols, n
	}
	return rows, cols
}

// planner lays out a file.
type planner struct {
	ck   *model.Checkpoint
	cand model.Variant
	o    GGUFOptions
	gguf bool // the checkpoint is a GGUF file
	file *file
}

// plan lays out the file of a candidate. It reads the vectors of the model, but no matrices.
func plan(ck *model.Checkpoint, cand model.Variant, o GGUFOptions) (*file, error) {
	if !slices.Contains([]string{"", "f16", "bf16"}, o.Dense) {
		return nil, fmt.Errorf("export: dense type %q is neither f16 nor bf16", o.Dense)
	}
	l, err := newLayout(ck, cand)
	if err != nil {
		return nil, err
	}
	p := &planner{ck: ck, cand: cand, o: o, gguf: ck.Metadata() != nil, file: &file{layout: l}}
	if err := p.check(); err != nil {
		return nil, err
	}
	if p.untied() {
		p.file.config.TieEmbeddings = false
	}
	if factors := l.config.RopeFactors(); factors != nil {
		p.add(&tensor{name: "rope_freqs.weight", shape: []int{len(factors)}, content: vector(factors)})
	}
	for _, want := range p.file.config.Tensors() {
		if err := p.required(want); err != nil {
			return nil, err
		}
	}
	p.placeholders()
	if err := p.file.keys(ck, o.Name); err != nil {
		return nil, err
	}
	return p.file, p.file.addRotation()
}

// check returns an error if the candidate has a unit that the model does not have.
func (p *planner) check() error {
	known := knownUnits(p.file.source)
	for _, unit := range slices.Sorted(maps.Keys(p.cand)) {
		if !known[unit] && unit != p.file.source.OwnHeadUnit() {
			return fmt.Errorf("export: the model has no linear module or sub-block %q", unit)
		}
	}
	return nil
}

// knownUnits returns the matrices and the sub-blocks of a model as a set.
func knownUnits(c model.Config) map[string]bool {
	known := map[string]bool{}
	for _, m := range c.Matrices() {
		known[m.Name] = true
	}
	for _, unit := range c.SubBlocks() {
		known[unit] = true
	}
	return known
}

// untied reports whether a tied head needs a tensor of its own, because the candidate gives it
// another level than the embedding.
func (p *planner) untied() bool {
	c := p.file.source
	head, ok := p.cand[c.OwnHeadUnit()]
	embedding, same := p.cand[c.EmbeddingUnit()]
	return c.TieEmbeddings && (p.o.Untied || ok && (!same || head.Name != embedding.Name))
}

func (p *planner) add(t *tensor) { p.file.tensors = append(p.file.tensors, t) }

// required adds a tensor that the model in the file needs.
func (p *planner) required(want model.TensorSpec) error {
	source := p.file.unit(want.Name)
	t := &tensor{name: model.GGUFName(want.Name), shape: want.Shape}
	rows := p.file.rows(strings.TrimSuffix(strings.TrimSuffix(source, ".weight"), ".bias"))
	p.add(t)
	if len(want.Shape) == 1 {
		dense, err := p.ck.Tensor(source)
		if err != nil {
			return err
		}
		all, v := p.cand[strings.TrimSuffix(source, ".bias")].Bias, make(vector, want.Shape[0])
		if all == nil {
			all = make([]float32, want.Shape[0])
			dense.DecodeRows(0, 1, all)
		}
		for i := range v {
			v[i] = all[rows.row(i)]
		}
		t.content = v
		return nil
	}
	c, unit := p.file.source, strings.TrimSuffix(source, ".weight")
	if want.Name == c.PositionTensor() { // looked up, and too small to matter
		return p.dense(t, unit, rows)
	}
	t.unit, t.module = unit, strings.TrimSuffix(want.Name, ".weight")
	level, ok := p.cand[unit]
	if unit == c.OwnHeadUnit() && c.TieEmbeddings { // it is the embedding
		unit = c.EmbeddingUnit()
		if !ok {
			level, ok = p.cand[unit]
		}
	}
	if ok {
		return p.level(t, level, rows)
	}
	return p.dense(t, unit, rows)
}

// dense takes the matrix of a name from the checkpoint: as it is stored if possible, and otherwise in
// 16 bits.
func (p *planner) dense(t *tensor, name string, rows order) error {
	t.level = "dense"
	dense, err := p.ck.Tensor(name + ".weight")
	if err != nil {
		return err
	}
	if kind, ok := p.canCopy(dense); ok {
		n, _ := t.matrix()
		t.kind, t.content = kind, storedRows{rows: n, order: rows, row: dense.Row}
		return nil
	}
	w, err := model.Dense(p.ck, name)
	if err != nil {
		return err
	}
	p.plain(t, w, rows)
	return nil
}

// canCopy reports whether a matrix can be copied as it is stored, and returns its type.
func (p *planner) canCopy(m model.Tensor) (packed.GGMLType, bool) {
	kind, known := storedType(m)
	known = known && m.ByRows() && m.Bytes() == kind.Bytes(m.Rows(), m.Cols())
	return kind, known && (p.gguf || (kind == packed.F16 || kind == packed.BF16) && (p.o.Dense == "" || p.o.Dense == kind.String()))
}

// level takes a tensor from the weights of a level.
func (p *planner) level(t *tensor, l model.Replacement, rows order) error {
	t.level = l.Name
	n, cols := t.matrix()
	if l.Weights == nil {
		return fmt.Errorf("export: %s is dropped, but every architecture of llama.cpp needs it: keep it", t.unit)
	}
	if r, c := l.Weights.Shape(); r != n || c != cols {
		return fmt.Errorf("export: %s is %dx%d; the weights for it are %dx%d", t.unit, n, cols, r, c)
	}
	if r, ok := l.Weights.(packed.Rotated); ok {
		l.Weights, t.rotation = r.Matrix, r.Block
	}
	if g, ok := l.Weights.(*packed.GGML); ok {
		data, stride := g.Data(), int(g.Bytes())/n
		t.kind = g.Type()
		t.content = storedRows{rows: n, order: rows, row: func(r int) []byte { return data[r*stride : (r+1)*stride] }}
		return nil
	}
	if s, ok := l.Weights.(model.Slice); ok {
		p.slice(t, s, rows)
		return nil
	}
	if _, merged := l.Weights.(Merged); !merged && !p.o.Simulated {
		return p.unsupported(t, l)
	}
	p.plain(t, l.Weights, rows)
	return nil
}

// slice takes a tensor from a part of a matrix of the checkpoint. Rows are copied as they are
// stored if possible; a selection of columns is written in 16 bits, since it does not keep blocks
// whole.
func (p *planner) slice(t *tensor, s model.Slice, rows order) {
	kind, ok := p.canCopy(s.Tensor)
	if !ok || s.Cols != nil {
		p.plain(t, s, rows)
		return
	}
	n, _ := t.matrix()
	row := s.Tensor.Row
	if s.Rows != nil {
		row = func(r int) []byte { return s.Tensor.Row(s.Rows[r]) }
	}
	t.kind, t.content = kind, storedRows{rows: n, order: rows, row: row}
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
	switch p.o.Dense {
	case "bf16":
		t.kind = packed.BF16
	case "":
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

// mainType returns the type that takes the most bytes among the units.
func (f *file) mainType() packed.GGMLType {
	sizes := map[packed.GGMLType]int64{}
	for _, t := range f.tensors {
		if t.unit != "" {
			sizes[t.kind] += t.bytes()
		}
	}
	best := packed.F16
	for _, t := range append([]packed.GGMLType{packed.F32, packed.F16, packed.BF16}, packed.GGMLTypes()...) {
		if sizes[t] > sizes[best] {
			best = t
		}
	}
	return best
}

// header returns everything before the tensors, padded.
func (f *file) header() []byte {
	tensors := make([]gguf.Tensor, len(f.tensors))
	for i, t := range f.tensors {
		tensors[i] = gguf.Tensor{Name: t.name, Shape: t.shape, Type: t.kind}
	}
	return gguf.Header(f.meta, tensors)
}

// size returns the size of the whole file.
func (f *file) size() int64 {
	n := int64(len(f.header()))
	for _, t := range f.tensors {
		n += gguf.Padded(t.bytes())
	}
	return n
}
