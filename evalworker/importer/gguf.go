package importer

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// lastWord finds the last word in the name of a GGUF file, before the number of a part. By custom
// that is its preset, such as Q4_K_M.
var lastWord = regexp.MustCompile(`(\w{1,64})\W*?(?:-\d{5}-of-\d{5})?(?i:\.gguf)?$`)

// openGGUF returns a GGUF file of the model, whose quantized matrices become levels of the import
// called name.
func openGGUF(ck *model.Checkpoint, name, path string) (_ file, err error) {
	theirs, err := model.OpenAny(path)
	if err != nil {
		return file{}, err
	}
	defer func() { err = errors.Join(err, theirs.Close()) }()
	if err := sameModel(ck, theirs); err != nil {
		return file{}, fmt.Errorf("%s: %w", path, err)
	}
	tag := "gguf"
	if m := lastWord.FindStringSubmatch(filepath.Base(path)); m != nil {
		tag = m[1]
	}
	digest, err := theirs.Digest()
	return file{path, digest + " " + tag, func(put putFunc) error { return readGGUF(ck, name, tag, path, put) }}, err
}

// sameModel returns an error unless a GGUF file has the tensors of the model in the same shapes,
// and the same norms and biases. Its matrices were rounded for these, and will run with the
// model's.
func sameModel(ck, theirs *model.Checkpoint) error {
	c := ck.Config()
	matrices := c.Matrices()
	for _, part := range theirs.Parts() {
		for _, t := range part.Tensors {
			if !t.Type.Known() && slices.ContainsFunc(matrices, func(m model.Module) bool { return m.Tensor == t.Name }) {
				return fmt.Errorf("tensor %s is of type %v, which cannot be imported", t.Name, t.Type)
			}
		}
	}
	if n := theirs.Config().Layers; n != c.Layers {
		return fmt.Errorf("a file of another model: it has %d blocks, not %d", n, c.Layers)
	}
	for _, want := range c.Tensors() {
		own, err := ck.Tensor(want.Name)
		if err != nil {
			continue // of a type that is only copied
		}
		switch t, err := theirs.Tensor(want.Name); {
		case err != nil:
			return fmt.Errorf("a file of another model: it has no tensor %s", want.Name)
		case !slices.Equal(t.Shape, own.Shape):
			return fmt.Errorf("a file of another model: %s has the shape %v, not %v", t.Name, t.Shape, own.Shape)
		case t.Rotation() > 0:
			return fmt.Errorf("%s is stored rotated, which cannot be imported", t.Name)
		case len(t.Shape) == 1 && !sameVector(own, t):
			return fmt.Errorf("a file of another model, or with scales folded in: %s has other values", t.Name)
		}
	}
	return nil
}

// sameVector reports whether two vectors of one length differ by no more than rounding to 16 bits
// does.
func sameVector(a, b model.Tensor) bool {
	return slices.EqualFunc(model.Decode(a.Weights()).Data, model.Decode(b.Weights()).Data, func(x, y float32) bool {
		return math.Abs(float64(x-y)) <= math.Abs(float64(x))/256+1e-6
	})
}

// readGGUF calls put with each quantized matrix of a file that [sameModel] has accepted.
func readGGUF(ck *model.Checkpoint, name, tag, path string, put putFunc) (err error) {
	theirs, err := model.OpenAny(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, theirs.Close()) }()
	found := false
	for _, m := range ck.Config().Matrices() {
		t, err := theirs.Tensor(m.Name)
		if err != nil {
			return err
		}
		kind, quantized := packed.ParseGGMLType(t.Type)
		if !quantized {
			continue
		}
		l, err := level.ImportedGGML(name, tag, kind)
		if err != nil {
			return err
		}
		w, err := blocksOf(theirs, t, kind)
		if err != nil {
			return fmt.Errorf("%s is damaged: %w", m.Tensor, err)
		}
		if err := put(m, l, w); err != nil {
			return err
		}
		found = true
	}
	if !found {
		return errors.New("none of its matrices is quantized")
	}
	return nil
}

// blocksOf returns a quantized tensor with its rows in the model's order, as levels have them.
func blocksOf(theirs *model.Checkpoint, t model.Tensor, kind packed.GGMLType) (*packed.GGML, error) {
	data := make([]byte, 0, t.Bytes())
	if theirs.Config().Listed() { // whose order is the file's, also in stacks of experts
		r, err := theirs.StoredBytes(t.Name)
		if err != nil {
			return nil, err
		}
		data = data[:cap(data)]
		if _, err := io.ReadFull(r, data); err != nil {
			return nil, err
		}
	} else {
		for row := range t.Rows() {
			data = append(data, t.Row(row)...)
		}
	}
	return packed.NewGGML(kind, t.Rows(), t.Cols(), data)
}
