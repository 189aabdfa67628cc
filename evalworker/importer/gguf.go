package importer

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/pairing"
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
	if err := checkTypes(ck, theirs); err != nil {
		return err
	}
	if got, want := blocks(theirs.Config()), blocks(ck.Config()); got != want {
		return fmt.Errorf("the file is from another model: it has %d layers, not %d", got, want)
	}
	if _, err := pairing.Compare(ck, theirs); err != nil {
		return fmt.Errorf("the file is from another model: %w", err)
	}
	optional := ck.OptionalTensors()
	for _, want := range ck.Config().Tensors() {
		own, err := ck.Tensor(want.Name)
		if err != nil {
			continue // of a type that is only copied
		}
		if t, err := theirs.Tensor(want.Name); err == nil && hasTokenRows(ck, want.Name) && t.Cols() == own.Cols() {
			continue // Its rows are paired by their tokens.
		}
		w, err := theirs.Counterpart(ck, want.Name)
		if err != nil && (optional[want.Name] || joinable.MatchString(want.Name)) {
			continue
		}
		if err != nil {
			return fmt.Errorf("the file is from another model: %w", err)
		}
		switch rows, _ := w.Shape(); {
		case rows != own.Rows():
			return fmt.Errorf("the file is from another model: %s has %d rows, not %d", own.Name, rows, own.Rows())
		case len(own.Shape) == 1 && !sameVector(own, w[0].Tensor):
			return fmt.Errorf("the file is from another model, or has scales folded in: %s has different values", own.Name)
		}
	}
	return nil
}

// hasTokenRows reports whether a tensor or a unit of a model has one row for each token.
func hasTokenRows(ck *model.Checkpoint, name string) bool {
	return ck.Config().HasTokenRows(name) || ck.Config().HasTokenRows(strings.TrimSuffix(name, ".weight"))
}

// rowsFor returns a file's rows of a matrix, in the model's order. It returns nil for a matrix with
// a row for each token if the file lacks one of the model's tokens. A row that only pads the model
// and has no counterpart gets First -1, which stands for zeros.
func rowsFor(ck, theirs *model.Checkpoint, match *pairing.Match, unit string) (rows model.RowRanges, err error) {
	if !hasTokenRows(ck, unit) || match.SameRows() {
		return theirs.Counterpart(ck, unit)
	}
	t, err := theirs.Tensor(unit)
	if err != nil {
		return nil, err
	}
	for id, row := range match.FileRows() {
		if row < 0 && !match.PadsOriginal(int32(id)) {
			return nil, nil
		}
		rows = append(rows, model.RowRange{Tensor: t, First: int(row), Rows: 1})
	}
	return rows, nil
}

// joinable matches the biases that --fuse-qkv joins, so that two files have other names for them.
var joinable = regexp.MustCompile(`\.attn_(?:q|k|v|qkv)\.bias$`)

// checkTypes returns an error if a file stores matrices in a form that a level cannot hold.
func checkTypes(ck, theirs *model.Checkpoint) error {
	const instead = "import a file that was quantized from the model in 16 bits"
	if theirs.Rotated() && (!ck.Config().GGUFLayout() || !ck.Rotated()) { // a listed model keeps its own rotation
		return errors.New("its matrices are stored rotated, which cannot be imported")
	}
	types := map[string]packed.GGMLType{}
	for _, part := range theirs.Parts() {
		for _, t := range part.Tensors {
			types[t.Name] = t.Type
		}
	}
	optional := ck.OptionalTensors()
	for _, m := range ck.Config().Matrices() {
		kind := types[m.Tensor]
		if !kind.Known() {
			return fmt.Errorf("tensor %s is of type %v, which cannot be imported", m.Tensor, kind)
		}
		scale := strings.TrimSuffix(m.Tensor, ".weight") + ".scale"
		if _, scaled := types[scale]; !scaled || !kind.Quantized() {
			continue
		}
		if _, err := ck.Tensor(scale); err != nil || optional[scale] {
			return fmt.Errorf("tensor %s needs the factor in %s, which cannot be imported: %s", m.Tensor, scale, instead)
		}
	}
	return nil
}

// blocks returns the number of a model's blocks without its MTP heads.
func blocks(c model.Config) int {
	n := c.Layers
	for name := range c.MTP() {
		block, _ := model.BlockOf(name)
		n = min(n, block)
	}
	return n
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
	match, err := pairing.Compare(ck, theirs)
	if err != nil {
		return err
	}
	found, optional := false, ck.OptionalTensors()
	for _, m := range ck.Config().Matrices() {
		rows, err := rowsFor(ck, theirs, match, m.Name)
		if err != nil && optional[m.Name] || err == nil && rows == nil {
			continue
		}
		if err != nil {
			return err
		}
		kind, quantized := commonType(rows)
		if !quantized {
			continue
		}
		l, err := level.ImportedGGML(name, tag, kind)
		if err != nil {
			return err
		}
		w, err := blocksOf(rows, kind)
		if err != nil {
			return fmt.Errorf("%s is damaged: %w", m.Tensor, err)
		}
		if err := put(m, l, w); err != nil {
			return err
		}
		found = true
	}
	if !found {
		return errors.New("none of its matrices is quantized to a block type such as Q4_K or Q8_0: give a file in 16 bits or F8_E4M3 as --model instead")
	}
	return nil
}

// commonType returns the quantization type of a matrix. ok is false if it is not quantized, or if
// it consists of parts with different types, which one tensor cannot hold.
func commonType(w model.RowRanges) (kind packed.GGMLType, ok bool) {
	name := w[0].Tensor.Type
	if slices.ContainsFunc(w, func(r model.RowRange) bool { return r.Tensor.Type != name }) {
		return 0, false
	}
	return packed.ParseGGMLType(name)
}

// blocksOf returns a quantized matrix with its rows in the model's order, as levels have them.
func blocksOf(w model.RowRanges, kind packed.GGMLType) (*packed.GGML, error) {
	rows, cols := w.Shape()
	data := make([]byte, 0, kind.Bytes(rows, cols))
	for _, r := range w {
		if r.First < 0 { // A block of zero bytes holds zeros in every type.
			data = append(data, make([]byte, kind.Bytes(r.Rows, cols))...)
			continue
		}
		for row := range r.Rows {
			data = append(data, r.Tensor.Row(r.First+row)...)
		}
	}
	return packed.NewGGML(kind, rows, cols, data)
}
