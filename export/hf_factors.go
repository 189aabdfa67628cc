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
	for _, l := range e.layers {
		for _, p := range l.parts {
			for input, together := range p.byInput() {
				factors := sharedFactors(together)
				scales := slices.ContainsFunc(factors, func(f float32) bool { return f != 1 })
				if factors == nil || input > 0 && scales { // only the first input is a norm
					continue
				}
				for _, m := range together {
					m.levels = m.levels.(*packed.Scaled).Unscaled()
				}
				if input == 0 {
					p.norm = factors
				}
			}
		}
	}
}

// byInput groups the modules of a sub-block by what they read, in forward order. Runtimes such as vLLM
// merge each group into one matrix.
func (p *hfPart) byInput() [][]*hfModule {
	var groups [][]*hfModule
	for i, m := range p.modules {
		if i == 0 || m.Input != p.modules[i-1].Input {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], m)
	}
	return groups
}

// sharedFactors returns the factors that all of some modules have, if they are powers of 2; else nil.
func sharedFactors(modules []*hfModule) []float32 {
	var stored []byte
	for _, m := range modules {
		s, ok := m.levels.(*packed.Scaled)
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

// norm returns a norm of the folder; that before a sub-block takes over factors. p is the sub-block that
// it belongs to, nil for the last norm.
func (e *hfExport) norm(want model.TensorSpec, p *hfPart) array {
	from := model.InBlock(want.Name, func(to int) int { return e.layers[to].from })
	t, err := e.ck.Tensor(from)
	if p == nil || p.norm == nil || err != nil || from != p.Norm+".weight" {
		return e.copyTensor(from, want.Name, want.Shape, p != nil && p.dropped)
	}
	return e.dense(want.Name, want.Shape, func(first, n int, dst []float32) {
		t.DecodeRows(first, n, dst)
		for j, f := range p.norm {
			dst[j] *= f
		}
	})
}
