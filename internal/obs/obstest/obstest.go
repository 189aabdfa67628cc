// Package obstest makes calibration data for the tests of operators that prune or quantize with
// [obs].
package obstest

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// Tokens is the number of inputs that [Gram] sums over.
const Tokens = 256

// Gram returns Σ x·xᵀ, cols x cols, over correlated inputs of unequal sizes, with zeros in dead
// columns.
func Gram(r *rand.Rand, cols int, dead ...int) []float32 {
	g := make([]float32, cols*cols)
	x := make([]float64, cols)
	for range Tokens {
		common := r.NormFloat64()
		for j := range x {
			x[j] = (common + r.NormFloat64()) * (0.3 + float64(j%5))
		}
		for _, j := range dead {
			x[j] = 0
		}
		for i := range x {
			for j := range x {
				g[i*cols+j] += float32(x[i] * x[j])
			}
		}
	}
	return g
}

// Halves returns the Gram matrices of two samples of the same inputs, each of so many tokens: one to
// calibrate on, and one to judge by. The inputs have a few common causes, as hidden states do.
func Halves(r *rand.Rand, cols, tokens int) (halves [2][]float32) {
	const causes = 24
	mix := make([]float64, causes*cols)
	for i := range mix {
		mix[i] = r.NormFloat64() / math.Sqrt(float64(1+i/cols))
	}
	x := make([]float64, cols)
	for h := range halves {
		halves[h] = make([]float32, cols*cols)
		for range tokens {
			for j := range x {
				x[j] = r.NormFloat64()
			}
			for c := range causes {
				size := r.NormFloat64()
				for j := range x {
					x[j] += float64(size * mix[c*cols+j])
				}
			}
			addProducts(halves[h], x)
		}
		mirror(halves[h], cols)
	}
	return halves
}

// Factor returns the factor of a Gram matrix, which must not fail.
func Factor(t testing.TB, g []float32, cols int) *obs.Factor {
	t.Helper()
	f, err := obs.New(g, cols, Tokens)
	if err != nil || f.Failure() != nil {
		t.Fatal(err, f.Failure())
	}
	return f
}

// Weights returns n normal weights.
func Weights(r *rand.Rand, n int) []float32 {
	w := make([]float32, n)
	for i := range w {
		w[i] = float32(0.1 * r.NormFloat64())
	}
	return w
}

// Builder builds a level, by its name, of a matrix of rows x cols.
type Builder func(level string, w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error)

// Refusals checks the errors that an operator returns for weights and calibration data that it can do
// nothing with. Of the two levels only the second needs calibration.
func Refusals(t *testing.T, plain, calibrated string, build Builder) {
	f := Factor(t, Gram(rand.New(rand.NewPCG(6, 6)), 3), 3)
	for name, c := range map[string]struct {
		level string
		w     []float32
		cols  int
		f     *obs.Factor
		want  string
	}{
		"NaN":         {plain, []float32{1, 2, 3, 4, float32(math.NaN()), 6}, 3, nil, "weight NaN in row 1, column 1"},
		"infinite":    {calibrated, []float32{1, float32(math.Inf(1)), 3}, 3, f, "weight +Inf in row 0, column 1"},
		"no Hessian":  {calibrated, []float32{1, 2, 3}, 3, nil, "needs calibration"},
		"other width": {calibrated, []float32{1, 2}, 2, f, "has 3 columns"},
	} {
		p, err := build(c.level, c.w, len(c.w)/c.cols, c.cols, c.f)
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), c.level) || p != nil {
			t.Errorf("%s: got %v, %v", name, p, err)
		}
	}
}

// BenchmarkBuild times levels of matrices with the shapes of SmolLM2-135M's MLPs.
func BenchmarkBuild(b *testing.B, build Builder, levels ...string) {
	for _, shape := range [][2]int{{1536, 576}, {576, 1536}} {
		rows, cols := shape[0], shape[1]
		r := rand.New(rand.NewPCG(7, 7))
		g := make([]float32, cols*cols)
		for i := range cols {
			g[i*cols+i] = 1 + r.Float32()
			for j := range i {
				g[i*cols+j] = (r.Float32() - 0.5) / float32(cols)
				g[j*cols+i] = g[i*cols+j]
			}
		}
		f := Factor(b, g, cols)
		w := Weights(r, rows*cols)
		for _, level := range levels {
			b.Run(fmt.Sprintf("%s/%dx%d", level, rows, cols), func(b *testing.B) {
				b.SetBytes(int64(4 * rows * cols))
				for b.Loop() {
					if _, err := build(level, w, rows, cols, f); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// Digest is the SHA-256 of a level of a random matrix of 48 rows, built by an operator. The matrix
// and its Gram matrix are made in integers, so that they are the same on every architecture: what
// the digest holds is the operator, with the factor of an edition.
func Digest(t testing.TB, e obs.Edition, cols int, build func(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error)) string {
	t.Helper()
	const rows = 48
	r := rand.New(rand.NewPCG(5, 8))
	w := make([]float32, rows*cols)
	for i := range w {
		w[i] = float32(r.IntN(2001)-1000) / 8192
	}
	gram := make([]float32, cols*cols)
	x := make([]int, cols)
	for range Tokens {
		common := r.IntN(41) - 20
		for j := range x {
			x[j] = (common + r.IntN(41) - 20) * (1 + j%3)
		}
		addProducts(gram, x) // below 2^24: no rounding
	}
	mirror(gram, cols)
	f, err := e.New(nil, gram, cols, Tokens)
	if err != nil {
		t.Fatal(err)
	}
	p, err := build(w, rows, cols, f)
	if err != nil {
		t.Fatal(err)
	}
	h := sha256.New()
	for _, part := range p.Parts() {
		h.Write(part.Data)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// addProducts adds the products of an input's elements to the lower triangle of a Gram matrix.
func addProducts[T int | float64](gram []float32, x []T) {
	for i, a := range x {
		row := gram[i*len(x):][:i+1]
		for j, b := range x[:len(row)] {
			row[j] += float32(a * b)
		}
	}
}

// mirror copies the lower triangle of a matrix to the upper one.
func mirror(gram []float32, cols int) {
	for i := range cols {
		for j := range i {
			gram[j*cols+i] = gram[i*cols+j]
		}
	}
}
