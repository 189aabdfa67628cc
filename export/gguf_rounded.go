package export

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/workpool"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// RoundGGUF writes the GGUF file of a model again with some of its matrices in other types of ggml.
// Levels are by unit, and must need no calibration. All other tensors, their order and the metadata
// stay as they are, but for the number of the file's main type; a model in several files becomes as
// many, unless o.Split is set. A folder that is [model.Config.Listed] counts as its GGUF file.
// There must be no file at path. The options Dense, Simulated and Untied are not used.
//
// No more has to be known of the model than the list of its matrices, of which only some rows are
// in memory at a time.
func RoundGGUF(path string, ck *model.Checkpoint, levels level.Assignment, o GGUFOptions) (GGUFResult, error) {
	if err := CheckVacant(path); err != nil {
		return GGUFResult{}, err
	}
	parts, err := sourceParts(ck, roundings(ck, levels), o)
	if err != nil {
		return GGUFResult{}, err
	}
	return createAll(path, parts, o.Progress)
}

// RoundedBytes returns the size of the files that [RoundGGUF] writes, or its error for levels that
// the model cannot have.
func RoundedBytes(ck *model.Checkpoint, levels level.Assignment, o GGUFOptions) (size int64, err error) {
	parts, err := sourceParts(ck, roundings(ck, levels), o)
	return sizeOf(parts), err
}

// change gives a matrix of a GGUF file another content.
type change struct {
	level string
	apply func(t *tensor) error
}

// roundings returns the changes for levels that are made when the file is written.
func roundings(ck *model.Checkpoint, levels level.Assignment) map[string]change {
	changes := map[string]change{}
	for unit, l := range levels {
		changes[unit] = change{l.String(), func(t *tensor) error { return t.round(ck, l) }}
	}
	return changes
}

// replacements returns the changes for a candidate whose levels are made already.
func replacements(cand model.Variant) map[string]change {
	changes := map[string]change{}
	for unit, r := range cand {
		changes[unit] = change{r.Name, func(t *tensor) error { return t.replace(r) }}
	}
	return changes
}

// sourceParts lays out the files of a model as its source has them, with changes of some matrices
// by their units. With o.Split there are as many as it needs. A folder becomes one file, with the
// keys that [GGUF] gives every folder.
func sourceParts(ck *model.Checkpoint, changes map[string]change, o GGUFOptions) ([]*file, error) {
	if err := checkSplit(o.Split); err != nil {
		return nil, err
	}
	if ck.Parts() == nil {
		return nil, fmt.Errorf("export: the model is not a GGUF file")
	}
	if err := ck.Config().CheckGGUF(); err != nil {
		return nil, fmt.Errorf("export: %w: write a Hugging Face checkpoint", err)
	}
	units := map[string]string{} // by tensor
	for _, m := range ck.Config().Matrices() {
		units[m.Tensor] = m.Name
	}
	left := maps.Clone(changes)
	whole := &file{layout: layout{arch: ck.Parts()[0].Metadata.String("general.architecture")}}
	var parts []*file
	for _, source := range ck.Parts() {
		part := &file{layout: whole.layout, meta: slices.Clone(source.Metadata)}
		if align, err := source.Int("general.alignment", gguf.Alignment); err != nil || align != gguf.Alignment {
			part.meta = without(part.meta, "general.alignment")
		}
		for _, from := range source.Tensors {
			t := &tensor{name: from.Name, shape: from.Shape, kind: from.Type, content: asStored(from.Data)}
			if ck.GGUFPath() == "" {
				t.content = converted{ck, from.Name}
			}
			if folded, err := ck.Tensor(from.Name); err == nil && folded.Folded() {
				t.content = floatRows{name: from.Name, weights: folded.Weights()}
			}
			if unit, ok := units[from.Name]; ok {
				t.unit, t.module, t.level = unit, unit, level.Level{}.String()
				if c, ok := left[unit]; ok {
					if t.level = c.level; c.level != (level.Level{}).String() {
						if err := c.apply(t); err != nil {
							return nil, err
						}
					}
					delete(left, unit)
				}
			}
			part.tensors = append(part.tensors, t)
		}
		parts, whole.tensors = append(parts, part), append(whole.tensors, part.tensors...)
	}
	for _, unit := range slices.Sorted(maps.Keys(left)) {
		return nil, fmt.Errorf("export: %s is not a matrix that has its own tensor in the model", unit)
	}
	dropFP8Scales(ck, parts...)
	parts[0].warnings = append(parts[0].warnings, whole.fp8Notes()...)
	if ck.GGUFPath() == "" {
		parts[0].meta, parts[0].blind = nil, ck.Pictures()
		if err := parts[0].convertKeys(ck, o.Name); err != nil {
			return nil, err
		}
	}
	if len(changes) > 0 || ck.GGUFPath() == "" {
		parts[0].meta.Set("general.quantization_version", uint32(2))
		parts[0].meta.Set("general.file_type", fileTypes[whole.mainType()])
	}
	if o.Within > 0 && ck.GGUFPath() == "" && parts[0].size() > o.Within {
		parts[0].shorten(o.Within)
	}
	if o.Split == 0 {
		return parts, nil
	}
	return join(parts).split(o.Split), nil
}

// join returns the parts of a model as one file.
func join(parts []*file) *file {
	whole := &file{layout: parts[0].layout, meta: without(parts[0].meta, "split."), warnings: parts[0].warnings}
	for _, p := range parts {
		whole.tensors = append(whole.tensors, p.tensors...)
	}
	return whole
}

// without returns metadata without the keys that begin with prefix.
func without(m gguf.Metadata, prefix string) gguf.Metadata {
	return slices.DeleteFunc(slices.Clone(m), func(e gguf.Entry) bool { return strings.HasPrefix(e.Key, prefix) })
}

// round gives a tensor a level that is made when it is written.
func (t *tensor) round(ck *model.Checkpoint, l level.Level) error {
	kind, ok := l.GGML()
	if !ok || l.Calibrated() || l.Narrower() {
		return fmt.Errorf("export: %s cannot be %v: this architecture supports only ggml's quantization types without calibration, such as q4_K", t.unit, l)
	}
	rows, cols := t.matrix()
	if err := l.Fits(rows, cols); err != nil {
		return fmt.Errorf("export: %s: %w", t.unit, err)
	}
	from, err := ck.Tensor(t.unit)
	if err != nil {
		return err
	}
	t.kind, t.content = kind, roundedRows{name: t.name, rows: rows, cols: cols, level: l, decode: func(dst []float32, first, n int) { from.DecodeRows(first, n, dst) }}
	return nil
}

// replace gives a tensor the blocks of a level.
func (t *tensor) replace(r model.Replacement) error {
	g, ok := r.Weights.(*packed.GGML)
	if !ok {
		return fmt.Errorf("export: %s cannot be %s: this architecture supports only ggml's quantization types", t.unit, r.Name)
	}
	rows, cols := t.matrix()
	if n, m := g.Shape(); n != rows || m != cols {
		return fmt.Errorf("export: %s is %dx%d; the weights for it are %dx%d", t.unit, rows, cols, n, m)
	}
	t.kind, t.content = g.Type(), asStored(g.Data())
	return nil
}

// asStored is a tensor that is copied as it is stored.
type asStored []byte

func (s asStored) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	for part := range slices.Chunk([]byte(s), reportEvery) { // so that progress is seen, and the writing can be ended
		if _, err := w.Write(part); err != nil {
			return false, err
		}
	}
	return false, nil
}

// converted is a tensor of a folder that is written as its GGUF file has it.
type converted struct {
	ck   *model.Checkpoint
	name string
}

func (c converted) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	data, err := c.ck.StoredBytes(c.name)
	if err == nil {
		_, err = io.CopyBuffer(w, data, make([]byte, min(1<<20, data.Size())))
	}
	return false, err
}

// roundedRows is a matrix that is rounded while it is written, some rows at a time: all experts of
// a block can be larger than the memory.
type roundedRows struct {
	name       string // in errors
	rows, cols int
	level      level.Level
	decode     func(dst []float32, first, n int) // of n rows of the file; several threads call it
}

// roundedAtOnce is the number of weights that a thread rounds at a time.
const roundedAtOnce = 1 << 18

func (r roundedRows) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	pool := workpool.NewPool(0)
	defer pool.Close()
	each := (roundedAtOnce/r.cols + 31) &^ 31 // levels are the same by 32 rows as whole
	made := make([][]byte, pool.Threads())
	errs := make([]error, len(made))
	for first := 0; first < r.rows; first += each * len(made) {
		pool.Run(len(made), func(i int) { made[i], errs[i] = r.blocks(first+i*each, min(r.rows, first+(i+1)*each)) })
		for i, b := range made {
			if errs[i] != nil {
				return false, fmt.Errorf("export: %s: %w", r.name, errs[i])
			}
			if _, err := w.Write(b); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// blocks returns the blocks of some rows; none if there are no such rows.
func (r roundedRows) blocks(from, to int) ([]byte, error) {
	if from >= to {
		return nil, nil
	}
	x := make([]float32, (to-from)*r.cols)
	r.decode(x, from, to-from)
	made, err := r.level.Build(x, to-from, r.cols, nil)
	if err != nil {
		return nil, err
	}
	return made.(*packed.GGML).Data(), nil
}
