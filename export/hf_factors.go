package export

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// foldFactors moves the factors of columns (see packed.Scaled) into the norm that their modules read,
// for which compressed-tensors needs no scheme. All modules that read the norm must have the same
// factors, and these must be powers of 2, which change no weight of the norm but for its exponent.
// Factors of 1 need no norm.
func (e *hfExport) foldFactors() {
	readers := map[string][]*hfTensor{}
	for _, m := range e.modules {
		readers[m.Input] = append(readers[m.Input], m)
	}
	for _, br := range e.out.Branches() {
		for i, first := range br.Modules {
			factors := sharedFactors(readers[first.Name])
			scales := slices.ContainsFunc(factors, func(f float32) bool { return f != 1 })
			if factors == nil || scales && (i > 0 || !e.absorbsFactors(br)) { // Only the first input comes from a norm.
				continue
			}
			for _, m := range readers[first.Name] {
				m.level.Weights = m.level.Weights.(*packed.Scaled).Unscaled()
			}
			if scales {
				e.tensor(br.Norm).multiply(factors)
			}
		}
	}
}

// multiply multiplies each element of a vector by its factor.
func (t *hfTensor) multiply(factors []float32) {
	vector := model.Decode(t.level.Weights)
	for j, f := range factors {
		vector.Data[j] *= f
	}
	t.level.Weights = vector
}

// absorbsFactors reports whether the norm before a branch can absorb factors exactly. It cannot if a
// router reads it too, if it has a bias, or if it is stored as its difference from 1.
func (e *hfExport) absorbsFactors(br model.Branch) bool {
	return br.Kind == model.KindPlain && !e.out.LayerNorm && e.tensor(br.Norm).stored[0].Value == nil
}

// sharedFactors returns the factors that all of some modules have, if they are powers of 2; else nil.
func sharedFactors(modules []*hfTensor) []float32 {
	var stored []byte
	for _, m := range modules {
		s, ok := m.level.Weights.(*packed.Scaled)
		if !ok || stored != nil && !bytes.Equal(s.Factors(), stored) {
			return nil
		}
		stored = s.Factors()
	}
	factors := make([]float32, len(stored)/2)
	for j := range factors {
		factors[j] = float16.DecodeF16(binary.LittleEndian.Uint16(stored[2*j:]))
		if fraction, _ := math.Frexp(float64(factors[j])); fraction != 0.5 {
			return nil
		}
	}
	return factors
}
