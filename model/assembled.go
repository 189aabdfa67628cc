package model

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
)

// assembled is a tensor of a GGUF file that is computed from tensors of a folder, a row at a time.
// Its values are those of its type, so it equals the file's tensor whichever way it is read.
type assembled struct {
	shape   []int
	kind    packed.GGMLType // F32, F16 or BF16
	sources []Tensor        // of one shape; their rows are numbered through
	row     func(int) int   // source of each row; nil: the same number
	column  func(int) int   // likewise
	change  func(float32) float32
}

// assemble returns the rows of the sources in a shape. It has their type if that is a plain one,
// and BF16 if they are quantized.
func assemble(shape []int, sources ...Tensor) *assembled {
	a := &assembled{shape: shape, kind: sources[0].storedAs(), sources: sources}
	if slices.ContainsFunc(sources, func(t Tensor) bool { return t.storedAs() != a.kind }) {
		a.kind = packed.F32
	}
	return a
}

func (a *assembled) tensor() Tensor {
	return Tensor{Shape: a.shape, Type: strings.ToUpper(a.kind.String()), kind: notDecoded, compressed: a}
}

// storedAs returns the type that a tensor of a folder has in a GGUF file.
func (t Tensor) storedAs() packed.GGMLType {
	switch a := t.compressed.(type) {
	case nil:
		return t.kind
	case *assembled:
		return a.kind
	case transposed:
		return a.kind
	}
	if t.needsFloat32() {
		return packed.F32
	}
	return packed.BF16
}

// mapped returns a function of each number, in float32.
func (t Tensor) mapped(change func(float32) float32) Tensor {
	a := assemble(t.Shape, t)
	a.kind, a.change = packed.F32, change
	return a.tensor()
}

// inF32 returns the same numbers in float32.
func (t Tensor) inF32() Tensor { return t.mapped(nil) }

// vectorOf returns a tensor of the given numbers.
func vectorOf(x []float32) Tensor {
	return Tensor{Shape: []int{len(x)}, Type: "F32", kind: packed.F32, data: packed.F32.AppendFloats(nil, x)}
}

func (a *assembled) cols() int { return a.shape[len(a.shape)-1] }

func (a *assembled) rowBytes() int { return a.cols() * a.kind.BlockBytes() }

func (a *assembled) bytes() int64 { return int64(elements(a.shape)) * int64(a.kind.BlockBytes()) }

// source returns the tensor and the row that row r comes from.
func (a *assembled) source(r int) (Tensor, int) {
	if a.row != nil {
		r = a.row(r)
	}
	each := a.sources[0].Rows()
	return a.sources[r/each], r % each
}

// run returns how many rows from r on, up to limit, follow each other in the sources too. They are
// decoded together, since a transposed source is slow to read one row at a time.
func (a *assembled) run(r, limit int) int {
	n := 1
	for n < limit && (a.row == nil || a.row(r+n) == a.row(r)+n) {
		n++
	}
	return n
}

func (a *assembled) decodeRows(first, n int, dst []float32) {
	var before []float32
	decoded := 0
	for i := range n {
		row := dst[i*a.cols():][:a.cols()]
		t, r := a.source(first + i)
		if i == decoded {
			decoded += a.run(first+i, min(n-i, t.Rows()-r))
			t.DecodeRows(r, decoded-i, dst[i*a.cols():decoded*a.cols()])
		}
		if a.column != nil {
			before = append(before[:0], row...)
			for j := range row {
				row[j] = before[a.column(j)]
			}
		}
		if a.change != nil {
			for j, x := range row {
				row[j] = a.change(x)
			}
		}
		if a.kind == packed.BF16 && t.compressed != nil {
			for j, x := range row {
				row[j] = float16.DecodeBF16(float16.EncodeBF16(x))
			}
		}
	}
}

func (a *assembled) check(name string) error {
	for _, t := range a.sources {
		if t.Name == "" {
			t.Name = name
		}
		if err := t.Check(); err != nil {
			return err
		}
	}
	if a.change == nil {
		return nil
	}
	all := make([]float32, elements(a.shape)) // only vectors are changed
	a.decodeRows(0, len(all)/a.cols(), all)
	if at := slices.IndexFunc(all, func(x float32) bool { return x-x != 0 }); at >= 0 {
		return fault.NotFinite("tensor %s: number %d is infinite when it is converted", name, at)
	}
	return nil
}

// ReadAt implements [io.ReaderAt] for the bytes of the tensor in a GGUF file. Reads must lie within
// them.
func (a *assembled) ReadAt(p []byte, off int64) (n int, _ error) {
	size := a.rowBytes()
	var row []float32
	var encoded []byte
	for n < len(p) {
		at := off + int64(n)
		r, skip := int(at/int64(size)), int(at%int64(size))
		if t, from := a.source(r); t.kind == a.kind && a.column == nil && a.change == nil {
			n += copy(p[n:], t.data[from*size:][skip:size])
			continue
		}
		rows := min(64, max(1, (len(p)-n)/size))
		row = slices.Grow(row[:0], rows*a.cols())[:rows*a.cols()]
		a.decodeRows(r, rows, row)
		encoded = a.kind.AppendFloats(encoded[:0], row)
		n += copy(p[n:], encoded[skip:])
	}
	return n, nil
}

// StoredBytes returns the bytes that a tensor in the [Config.GGUFLayout] has in its GGUF file, in
// the type that [Checkpoint.Parts] gives it. It returns an error if there is no such tensor. They
// must not be read after the checkpoint is closed.
func (c *Checkpoint) StoredBytes(name string) (*io.SectionReader, error) {
	if err := c.open(); err != nil {
		return nil, err
	}
	t, ok := c.tensors[name]
	if !ok || !c.config.GGUFLayout() {
		return nil, fmt.Errorf("model: %s: no tensor %s in a list of matrices", c.ref, name)
	}
	if a, ok := t.compressed.(*assembled); ok {
		return io.NewSectionReader(a, 0, a.bytes()), nil
	}
	return io.NewSectionReader(bytes.NewReader(t.data), 0, int64(len(t.data))), nil
}
