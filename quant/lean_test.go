package quant

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/paretopress/paretopress/internal/obs/obstest"
)

// TestLeanAbsorbsErrors: outputs are nearer to the dense outputs than with codebooks alone.
func TestLeanAbsorbsErrors(t *testing.T) {
	const rows, cols = 48, 160
	r := rand.New(rand.NewPCG(43, 44))
	gram := obstest.Gram(r, cols)
	f, w := obstest.Factor(t, gram, cols), obstest.Weights(r, rows*cols)
	alone := errorOf(decodeLevel(t, Squeeze{bits: 3}, w, rows, cols, f), w, gram, cols, 0, cols)
	if got := errorOf(decodeLevel(t, Lean{3}, w, rows, cols, f), w, gram, cols, 0, cols); got > 0.85*alone {
		t.Errorf("the outputs err by %g, without feedback by %g", got, alone)
	}
}

// TestLeanWithDiagonalHessian: there is nothing to absorb errors with, so that the level equals
// SqueezeLLM's.
func TestLeanWithDiagonalHessian(t *testing.T) {
	const rows, cols = 10, 96
	gram := make([]float32, cols*cols)
	for j := range cols {
		gram[j*cols+j] = float32(1 + j%7)
	}
	f, w := obstest.Factor(t, gram, cols), obstest.Weights(rand.New(rand.NewPCG(45, 46)), rows*cols)
	a, err := Lean{3}.Build(w, rows, cols, f)
	if err != nil {
		t.Fatal(err)
	}
	b, err := Squeeze{bits: 3}.Build(w, rows, cols, f)
	if err != nil {
		t.Fatal(err)
	}
	for i, p := range a.Parts() {
		if !bytes.Equal(p.Data, b.Parts()[i].Data) {
			t.Errorf("%s differ from those without feedback", p.Name)
		}
	}
}
