package model

import (
	"slices"
	"strings"
)

// StoredTensor is a tensor of a Hugging Face checkpoint, as it follows from the model's tensors.
type StoredTensor struct {
	Name       string
	Shape      []int // as it is stored, except that Transposed exchanges the two dimensions
	Transposed bool  // The matrix is stored column after column.
	F32        bool  // The tensor loses too much in 16 bits.

	// Sources names the tensors of the model that it is made of: one, or a gate and an up matrix.
	Sources []string
	// Row returns the index in Sources, and the row there, for each stored row. It is nil if the
	// tensor has all rows of its one source in their order.
	Row   func(r int) (source, row int)
	Cols  []int                 // the source's column for each stored one; nil: the same
	Value func(float32) float32 // the stored number for each of the model's; nil: the same
}

// StoredTensors lists the tensors of the model's Hugging Face checkpoint, in the layout in which its
// family is published. A [Config.Listed] model has none.
func (c Config) StoredTensors() []StoredTensor {
	return c.storedTensors(func(_ string, rows []tensorRow) tensorRow { return rows[0] })
}

// CheckpointTensors is like [Config.StoredTensors] for an export to transformers or to vLLM. For vLLM
// each expert has its own tensors, since it loads quantized experts only in that layout.
// Tensors without Sources are zeros that stand in for a vision encoder.
func (c Config) CheckpointTensors(vllm bool) []StoredTensor {
	f := c.family()
	separate := vllm || f.textFamily == &qwen3MoE
	list := c.storedTensors(func(_ string, rows []tensorRow) tensorRow {
		at := slices.IndexFunc(rows, func(r tensorRow) bool { return separate && strings.Contains(r.checkpoint, "*") })
		return rows[max(0, at)]
	})
	if vllm || f.container == nil {
		return list
	}
	for i, t := range list {
		list[i].Name = strings.Replace(t.Name, "model.", "model.language_model.", 1)
	}
	for _, t := range f.container.tensors(c) {
		list = append(list, StoredTensor{Name: t.Name, Shape: t.Shape})
	}
	return list
}

// storedTensors undoes the transforms of the rows that choose returns.
func (c Config) storedTensors(choose func(name string, rows []tensorRow) tensorRow) (list []StoredTensor) {
	halves := map[string]piece{} // that wait for their other half
	for _, p := range c.pieces() {
		rows, _ := c.rowsOf(p.Name)
		r := choose(p.Name, rows)
		names, shape := r.stored(p.Shape)
		rowOrder, colOrder := r.order(c, p.Shape)
		height := elements(shape[:len(shape)-1])
		back := inverse(rowOrder, height)
		t := StoredTensor{Shape: shape, Transposed: r.transposed, Sources: []string{p.source}, Cols: inverse(colOrder, shape[len(shape)-1])}
		if r.values != nil {
			t.Value, t.F32 = r.values.write, r.values == negativeExp
		}
		for e, name := range names {
			switch other, second := halves[name]; {
			case r.half > 0 && !second:
				halves[name] = p
				continue
			case r.half > 0:
				both, n := [2]piece{other, other}, p.height()
				both[r.half-1] = p
				t.Sources = []string{both[0].source, both[1].source}
				t.Row = func(i int) (int, int) { return i / n % 2, both[i/n%2].row(i/(2*n)*n + i%n) }
			case back != nil:
				t.Row = func(i int) (int, int) { return 0, p.row(back[i]) }
			case len(names) > 1 || p.source != p.Name:
				t.Row = func(i int) (int, int) { return 0, p.row(e*height + i) }
			}
			t.Name = name
			list = append(list, t)
		}
	}
	return list
}

// piece is a tensor of the model, or one of the matrices that a GGUF file has joined into a tensor.
type piece struct {
	TensorSpec
	source       string
	first, total int // its first row in each matrix of the source, and the rows of that matrix
}

// height returns the rows of one matrix of the piece.
func (p piece) height() int { return p.Shape[max(0, len(p.Shape)-2)] }

// row returns the source's row for a row of the piece.
func (p piece) row(i int) int { return i/p.height()*p.total + p.first + i%p.height() }

// pieces lists the tensors of the model as its family's table has them, with joined ones split.
func (c Config) pieces() (list []piece) {
	apart := c
	apart.FusedExperts, apart.DeltaNet.Joined = false, false
	shapes := shapesOf(append(apart.required(), apart.idleTensors()...))
	for _, t := range c.Tensors() {
		names := []string{t.Name}
		if b, _ := BlockOf(t.Name); shapes[t.Name] == nil {
			for _, kind := range joinedKinds[Kind(t.Name)] {
				names = append(names, ggml.of(b, kind)+weightSuffix)
			}
		}
		p := piece{source: t.Name}
		for _, name := range names {
			if shapes[name] != nil {
				p.TensorSpec, p.total = TensorSpec{name, shapes[name]}, piece{TensorSpec: t}.height()
				list = append(list, p)
				p.first += p.height()
			}
		}
	}
	return list
}

// inverse returns the inverse of a permutation of n numbers; nil if it changes nothing.
func inverse(order func(int) int, n int) []int {
	if order == nil {
		return nil
	}
	back := make([]int, n)
	for i := range back {
		back[order(i)] = i
	}
	if slices.IsSorted(back) {
		return nil
	}
	return back
}

// Weights returns the stored numbers as a matrix, before it is transposed, given the weights of each
// of the Sources. A vector is one row.
func (t StoredTensor) Weights(sources ...Weights) Weights {
	var w Weights = storedWeights{t, sources}
	if t.Cols != nil {
		w = ColsAt(w, t.Cols)
	}
	return w
}

type storedWeights struct {
	of      StoredTensor
	sources []Weights
}

func (w storedWeights) Shape() (rows, cols int) {
	_, cols = w.sources[0].Shape()
	return elements(w.of.Shape) / cols, cols
}

func (w storedWeights) DecodeRows(first, n int, dst []float32) {
	_, cols := w.Shape()
	if w.of.Row == nil {
		w.sources[0].DecodeRows(first, n, dst)
	} else {
		for i := range n {
			source, row := w.of.Row(first + i)
			w.sources[source].DecodeRows(row, 1, dst[i*cols:])
		}
	}
	if w.of.Value != nil {
		for i, x := range dst[:n*cols] {
			dst[i] = w.of.Value(x)
		}
	}
}

// Stored is the name of a tensor in a Hugging Face checkpoint, with its simple transforms.
type Stored struct {
	Name       string
	Transposed bool
	Less       float32 // what its numbers are smaller by than the model's
}

// FolderTensor returns how Hugging Face checkpoints name a tensor of the model. It does not say
// whether rows are reordered, split or joined; [Config.StoredTensors] does.
func (c Config) FolderTensor(name string) Stored {
	rows, _ := c.rowsOf(name)
	if len(rows) == 0 || c.Listed() {
		return Stored{Name: name}
	}
	s := Stored{Name: rows[0].checkpoint, Transposed: rows[0].transposed}
	if rows[0].values == plusOne {
		s.Less = 1
	}
	return s
}
