package importer

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/safetensors"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

const safetensorsExt = ".safetensors"

// openSafetensors returns a file whose tensors become levels of the import called name. A tensor is
// named MODULE/LEVEL and has the weights that the level computes with, [rows, cols] in F16 or BF16.
// The metadata have its size in bytes under the same name. The file is read into memory whole.
func openSafetensors(ck *model.Checkpoint, name, path string) (file, error) {
	data, err := os.ReadFile(path)
	return file{path, durable.Digest(data), func(put putFunc) error { return readSafetensors(ck, name, path, put) }}, err
}

// readSafetensors calls put with each tensor of a file.
func readSafetensors(ck *model.Checkpoint, name, path string, put putFunc) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	sizes, tensors, err := safetensors.Parse(data)
	if err != nil {
		return err
	}
	if len(tensors) == 0 {
		return errors.New("it has no tensors")
	}
	matrices := ck.Config().Matrices()
	for _, t := range tensors {
		module, tag, named := strings.Cut(t.Name, "/")
		at := slices.IndexFunc(matrices, func(m model.Module) bool { return m.Name == module })
		if !named || at < 0 {
			return fmt.Errorf("tensor %s: want a matrix of the model and a level, as in %s/3", t.Name, matrices[len(matrices)/2].Name)
		}
		bytes, err := parseBytes(sizes[t.Name])
		if err != nil {
			return fmt.Errorf("tensor %s: %w", t.Name, err)
		}
		l, err := level.ImportedBytes(name, tag, bytes)
		if err != nil {
			return fmt.Errorf("tensor %s: %w", t.Name, err)
		}
		w, err := matrixOf(t, matrices[at], bytes)
		if err != nil {
			return fmt.Errorf("tensor %s: %w", t.Name, err)
		}
		if err := put(matrices[at], l, w); err != nil {
			return err
		}
	}
	return nil
}

// parseBytes reads a size from the metadata. Python writes the result of a division as 896.0, and a
// fraction of a byte counts as a whole one.
func parseBytes(text string) (int64, error) {
	if text == "" {
		return 0, errors.New("the metadata has no entry with its size in bytes")
	}
	bytes, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || math.IsNaN(bytes) || math.Abs(bytes) > 1<<53 {
		return 0, fmt.Errorf(`the metadata give its size as %q, want a number of bytes such as "896"`, text)
	}
	return int64(math.Ceil(bytes)), nil
}

// A size outside these limits is in another unit, such as bits per weight or megabytes. The lower
// limit leaves room for low-rank factors, which can take less than a bit for a weight.
const (
	leastBits = 0.1 // for each weight that is not zero
	mostBits  = 64
)

// matrixOf returns a tensor for a module without its zeros, which a training then keeps. bytes is
// the size that the metadata claim for it.
func matrixOf(t safetensors.Tensor, m model.Module, bytes int64) (*packed.Bitmask, error) {
	kind, ok := map[string]packed.GGMLType{"F16": packed.F16, "BF16": packed.BF16}[t.Type]
	if !ok {
		return nil, fmt.Errorf("it is of type %s, want F16 or BF16", t.Type)
	}
	if want := []int{m.Rows, m.Cols}; !slices.Equal(t.Shape, want) {
		return nil, fmt.Errorf("it has the shape %v, want %v", t.Shape, want)
	}
	w, keep := make([]float32, m.Rows*m.Cols), make([]bool, m.Rows*m.Cols)
	kind.Decode(w, t.Data)
	nonzero := 0
	for i, x := range w {
		if x != 0 {
			keep[i] = true
			nonzero++
		}
	}
	if bits := 8 * float64(bytes); bits < leastBits*float64(nonzero) || bits > mostBits*float64(len(w)) {
		return nil, fmt.Errorf("the metadata give %d bytes for %d weights, which is %.3g bits per weight: store the size of the whole compressed matrix in bytes",
			bytes, len(w), bits/float64(len(w)))
	}
	return packed.PackBitmask(m.Rows, m.Cols, w, keep, kind == packed.BF16)
}
