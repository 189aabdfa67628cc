package export

import (
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// PlainGGUF writes a model as one GGUF file in which every matrix of [model.Config.Matrices] has
// the same kind of tensor, which an evaluator can overwrite in place: packed.F32; packed.F16, which
// stands for the 16-bit type that fits its weights best; or packed.Q8_0, with 16 bits for matrices
// whose rows are no multiple of its blocks. There must be no file at path.
func PlainGGUF(path string, ck *model.Checkpoint, kind packed.GGMLType) (GGUFResult, error) {
	if err := CheckVacant(path); err != nil {
		return GGUFResult{}, err
	}
	f, err := plan(ck, nil, GGUFOptions{})
	if err != nil {
		return GGUFResult{}, err
	}
	f.meta = without(f.meta, "split.")
	for _, t := range f.tensors {
		if t.unit == "" {
			if _, ok := t.content.(floatRows); ok { // embeddings of positions, which are small
				t.kind = packed.F32
			}
			continue
		}
		w, err := model.Dense(ck, t.unit)
		if err != nil {
			return GGUFResult{}, err
		}
		order := f.rows(t.unit)
		plain := floatRows{name: t.unit, weights: w, order: order}
		_, cols := w.Shape()
		_, isConverted := t.content.(converted)
		switch {
		case kind == packed.F32:
			t.kind, t.content = kind, plain
		case kind == packed.Q8_0 && cols%kind.Block() == 0:
			t.round(w, eightBits, order)
		case isConverted && t.kind != packed.F32: // has 16 bits already
		default:
			t.kind, t.content = halfType(w), plain
		}
	}
	f.dropFP8Scales(ck)
	return f.create(path, nil)
}

// eightBits is the level Q8_0.
var eightBits = level.OfGGML(packed.Q8_0)

// AppendQ8 appends a row, whose length must be a multiple of 32, to b as blocks of Q8_0.
func AppendQ8(b []byte, row []float32) ([]byte, error) {
	made, err := eightBits.Build(row, 1, len(row), nil)
	if err != nil {
		return b, err
	}
	return append(b, made.(*packed.GGML).Data()...), nil
}
