package quant

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/obs/obstest"
	"github.com/paretopress/paretopress/internal/packed"
)

// cdLayouts are layouts and types of every kind.
func cdLayouts() []string {
	all := []string{"2b-g16", "3b-g64", "4b-g7", "3b-gall", "8b-g32", "4b-g64-sym", "2b-gall-sym"}
	for _, t := range packed.GGMLTypes() {
		all = append(all, t.String())
	}
	return all
}

// dampedError is the output error with GPTQ's damping: what coordinate descent lowers.
func dampedError(w, q, g []float32, rows, cols int) float64 {
	damping, _ := damped(g, cols)
	sum := outputError(w, q, g, rows, cols)
	for i := range w {
		d := float64(w[i]) - float64(q[i])
		sum += float64(damping) * d * d
	}
	return sum
}

// TestCDBeatsGPTQ compares the errors over some matrices. A single row's error can be larger, since
// the descent does not begin with GPTQ's codes.
func TestCDBeatsGPTQ(t *testing.T) {
	const rows, cols, matrices = 5, 256, 3
	r := rand.New(rand.NewPCG(21, 1))
	var grams, weights [matrices][]float32
	for i := range matrices {
		grams[i], weights[i] = obstest.Gram(r, cols), heavy(r, rows*cols)
	}
	for i := range 2 * len(cdLayouts()) {
		layout, edition := cdLayouts()[i/2], []obs.Edition{obs.FirstEdition, obs.SecondEdition}[i%2]
		var byCD, byGPTQ float64
		for i, w := range weights {
			f, err := edition.New(nil, grams[i], cols, obstest.Tokens)
			if err != nil {
				t.Fatal(err)
			}
			_, cd := build(t, "cd-"+layout, w, rows, cols, f)
			_, gptq := build(t, "gptq-"+layout, w, rows, cols, f)
			byCD += dampedError(w, cd, grams[i], rows, cols)
			byGPTQ += dampedError(w, gptq, grams[i], rows, cols)
		}
		t.Logf("edition %d, %s: error of coordinate descent %.3f of GPTQ's", edition, layout, byCD/byGPTQ)
		most := byGPTQ
		if layout == "q2_K" && edition > obs.FirstEdition { // GPTQ chooses its coarse scales again after earlier errors
			most *= 1.1
		}
		if byCD >= most {
			t.Errorf("%s: coordinate descent errs by %v, GPTQ by %v", layout, byCD, byGPTQ)
		}
	}
}

// TestActOrder checks that the order of the inputs' size lowers GPTQ's error where they differ in
// it, and that the descent goes on from there.
func TestActOrder(t *testing.T) {
	const rows, cols = 32, 256
	r := rand.New(rand.NewPCG(23, 1))
	g, w := obstest.Gram(r, cols), heavy(r, rows*cols)
	size := make([]float32, cols)
	for j := range size {
		size[j] = float32(math.Exp(r.NormFloat64()))
	}
	for i := range g {
		g[i] *= size[i/cols] * size[i%cols]
	}
	f := obstest.Factor(t, g, cols)
	var errors [3]float64
	for i, method := range []string{"gptq", "actorder", "cd"} {
		_, q := build(t, method+"-3b-g64", w, rows, cols, f)
		errors[i] = dampedError(w, q, g, rows, cols)
	}
	t.Logf("errors of gptq, actorder and cd: %.4g", errors)
	if errors[1] >= errors[0] || errors[2] >= errors[1] {
		t.Errorf("errors of gptq, actorder and cd: %v", errors)
	}
}

// TestCDPassesLowerTheError checks that no pass adds to the error.
func TestCDPassesLowerTheError(t *testing.T) {
	const rows, cols = 3, 512
	r := rand.New(rand.NewPCG(22, 2))
	g, w := obstest.Gram(r, cols), heavy(r, rows*cols)
	f := obstest.Factor(t, g, cols)
	for _, layout := range cdLayouts() {
		s, _ := Parse("cd-" + layout)
		last := math.Inf(1)
		for passes := range 4 {
			p, err := s.descend(w, rows, cols, f, passes)
			if err != nil {
				t.Fatal(err)
			}
			q := make([]float32, rows*cols)
			p.DecodeRows(0, rows, q)
			e := dampedError(w, q, g, rows, cols)
			if e > last*(1+1e-5) { // gradients are float32
				t.Errorf("%s: pass %d raises the error from %v to %v", layout, passes, last, e)
			}
			last = e
		}
	}
}

// TestCDBesideAllCodes compares with the best of all codes for the stored scale and zero.
func TestCDBesideAllCodes(t *testing.T) {
	const cols, bits, trials = 5, 2, 100
	r := rand.New(rand.NewPCG(23, 3))
	sum, least := 0.0, 0.0
	for range trials {
		g, w := obstest.Gram(r, cols), obstest.Weights(r, cols)
		p, got := build(t, "cd-2b-gall", w, 1, cols, obstest.Factor(t, g, cols))
		scale := float16.DecodeF16(binary.LittleEndian.Uint16(p.Parts()[1].Data))
		zero := int(p.Parts()[2].Data[0])
		best := math.Inf(1)
		q := make([]float32, cols)
		for codes := range 1 << (bits * cols) {
			for j := range q {
				q[j] = scale * float32(codes>>(bits*j)&3-zero)
			}
			best = min(best, dampedError(w, q, g, 1, cols))
		}
		e := dampedError(w, got, g, 1, cols)
		if e < best*(1-1e-5) {
			t.Fatalf("error %v, below %v, the least of all codes", e, best)
		}
		sum += e
		least += best
	}
	t.Logf("error %.3f of the least", sum/least)
	if sum > 1.25*least {
		t.Errorf("errors are %v in all, the least are %v", sum, least)
	}
}

// TestCDWithDiagonalHessian checks that without correlations the result is at least as good as the
// best that is known for each block by itself, or nearly so after a single pass.
func TestCDWithDiagonalHessian(t *testing.T) {
	const rows, cols = 5, 256
	r := rand.New(rand.NewPCG(24, 4))
	g := make([]float32, cols*cols)
	for j := range cols {
		g[j*cols+j] = float32(math.Exp(2 * r.NormFloat64()))
	}
	w := heavy(r, rows*cols)
	for edition, most := range map[obs.Edition]float64{obs.FirstEdition: 1 + 1e-6, obs.SecondEdition: 1.02} {
		f, err := edition.New(nil, g, cols, obstest.Tokens)
		if err != nil {
			t.Fatal(err)
		}
		for _, layout := range cdLayouts() {
			_, cd := build(t, "cd-"+layout, w, rows, cols, f)
			_, gptq := build(t, "gptq-"+layout, w, rows, cols, f)
			if a, b := dampedError(w, cd, g, rows, cols), dampedError(w, gptq, g, rows, cols); a > b*most {
				t.Errorf("edition %d, %s: %.4f of the error by separate rounding", edition, layout, a/b)
			}
		}
	}
}

// TestCDRowsAndVariants checks that a row depends neither on the others nor on the processor.
func TestCDRowsAndVariants(t *testing.T) {
	const rows, cols = 34, 256
	r := rand.New(rand.NewPCG(25, 5))
	g, w := obstest.Gram(r, cols, 3, 4, 200), heavy(r, rows*cols)
	active := kernel.Active()
	t.Cleanup(func() {
		if err := kernel.Use(active); err != nil {
			t.Error(err)
		}
	})
	for _, layout := range []string{"3b-g64", "iq4_nl", "q2_K", "iq2_s", "iq1_m"} {
		var want packed.Matrix
		for _, variant := range kernel.Variants() {
			if err := kernel.Use(variant); err != nil {
				t.Fatal(err)
			}
			f := obstest.Factor(t, g, cols)
			all, q := build(t, "cd-"+layout, w, rows, cols, f)
			if want == nil {
				want = all
				for _, i := range []int{0, 31, 33} {
					_, one := build(t, "cd-"+layout, w[i*cols:(i+1)*cols], 1, cols, f)
					for j, x := range one {
						if x != q[i*cols+j] {
							t.Fatalf("%s: row %d depends on the others", layout, i)
						}
					}
				}
			}
			for i, p := range all.Parts() {
				if !bytes.Equal(p.Data, want.Parts()[i].Data) {
					t.Errorf("%s: %s of %s are others", layout, p.Name, variant)
				}
			}
		}
	}
}
