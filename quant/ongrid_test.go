package quant

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
)

const gridRows, gridCols = 16, 512

func onGrid(t testing.TB, name string) OnGrid {
	t.Helper()
	g, err := ParseOnGrid(name)
	if err != nil || g.String() != name {
		t.Fatalf("%s reads as %v, %v", name, g, err)
	}
	return g
}

// trainedWeights returns weights on the grids of a level. Most blocks leave codes at the ends of
// their range unused. scaleOf gives a scale the bits that training kept of it.
func trainedWeights(g OnGrid, scaleOf func(float32) float32) []float32 {
	r, f := rand.New(rand.NewPCG(3, 4)), g.finder(gridCols)
	w := make([]float32, gridRows*gridCols)
	for x := range slices.Chunk(w, f.span) {
		low, top := f.low, f.top
		if f.ownZero {
			low = -4 - r.IntN(f.top-7)
			top += low
		}
		scale, offset := scaleOf(float32(0.05+0.2*r.Float64())/float32(top-low)), float32(0)
		if f.signed && r.IntN(2) == 0 {
			scale = -scale
		}
		if f.affine {
			offset = binary16.round(-scale * float32(top) * float32(0.3+0.4*r.Float64()))
		}
		low, top = low+r.IntN(3), top-r.IntN(3)
		for i := range x {
			x[i] = float32(scale*float32(low+r.IntN(top-low+1))) + offset
		}
	}
	return w
}

func roundedTo(p *precision, w []float32) []float32 {
	out := make([]float32, len(w))
	for i, v := range w {
		out[i] = p.round(v)
	}
	return out
}

func rebuilt(t *testing.T, g OnGrid, w []float32) []float32 {
	t.Helper()
	p, err := g.Build(w, len(w)/gridCols, gridCols, nil)
	if err != nil {
		t.Fatal(err)
	}
	out := make([]float32, len(w))
	p.DecodeRows(0, len(w)/gridCols, out)
	return out
}

var gridLevels = []string{"grid-q4_0", "grid-q4_1", "grid-q5_0", "grid-q5_1", "grid-q8_0", "grid-4b-g128-sym", "grid-4b-g32", "grid-8b-gall-sym"}

// TestOnGridFindsGrids checks that weights come back as they were before they were rounded to 16
// bits, or as weights that round to the same bits, and that no code moves.
func TestOnGridFindsGrids(t *testing.T) {
	for _, name := range gridLevels {
		g := onGrid(t, name)
		span, original := g.finder(gridCols).span, trainedWeights(g, binary16.round)
		for _, c := range []struct {
			format string
			p      *precision
			same   float64 // least share of the blocks that have their original scale again
		}{{"f32", binary32, 1}, {"f16", binary16, 0.97}, {"bf16", bfloat16, 0.25}} {
			w := roundedTo(c.p, original)
			if !g.Holds(w, gridRows, gridCols) {
				t.Errorf("%s in %s: the grid is not seen", name, c.format)
			}
			got := rebuilt(t, g, w)
			if !slices.Equal(roundedTo(c.p, got), w) {
				t.Errorf("%s in %s: the weights round to other bits", name, c.format)
			}
			same := 0
			for at := 0; at < len(w); at += span {
				if slices.Equal(got[at:at+span], original[at:at+span]) {
					same++
				}
				// A step of 8 bits is at least 1/128 of the largest weight.
				for i := at; i < at+span; i++ {
					if math.Abs(float64(got[i]-original[i])) > math.Abs(float64(peakOf(original[at:at+span])))/150 {
						t.Fatalf("%s in %s: weight %d is %v, was %v", name, c.format, i, got[i], original[i])
					}
				}
			}
			share := float64(same*span) / float64(len(w))
			if t.Logf("%s in %s: %.3f of the blocks are the original ones", name, c.format, share); share < c.same {
				t.Errorf("%s in %s: %.3f of the blocks are the original ones, want %v", name, c.format, share, c.same)
			}
		}
	}
}

// TestOnGridWithOtherScales has scales in bfloat16, which are stored as they are, and in float32,
// which lose the bits that binary16 lacks.
func TestOnGridWithOtherScales(t *testing.T) {
	for _, name := range []string{"grid-q4_0", "grid-4b-g32"} {
		g := onGrid(t, name)
		for _, c := range []struct {
			scales, weights *precision
			off             float64
		}{{bfloat16, bfloat16, 0}, {binary32, binary32, 0x1p-11}, {binary32, bfloat16, 0x1p-8}} {
			original := trainedWeights(g, c.scales.round)
			w := roundedTo(c.weights, original)
			if !g.Holds(w, gridRows, gridCols) {
				t.Errorf("%s: the grid is not seen", name)
			}
			for i, v := range rebuilt(t, g, w) {
				if math.Abs(float64(v-original[i])) > 1.01*c.off*math.Abs(float64(original[i])) {
					t.Fatalf("%s: weight %d is %v, was %v, want it within %v", name, i, v, original[i], c.off)
				}
			}
		}
	}
}

// TestOnGridKeepsBytes checks that blocks as ggml's quantizer writes them, with -8 for the largest
// weight, come back from binary16 with the same bytes.
func TestOnGridKeepsBytes(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	data := make([]byte, packed.Q4_0.Bytes(gridRows, gridCols))
	for dst := range slices.Chunk(data, packed.Q4_0.BlockBytes()) {
		b := packed.GGMLBlock{Scale: float16.EncodeF16(float32(0.01 * r.NormFloat64()))}
		for i := range 32 {
			b.Codes[i] = uint8(r.IntN(16))
		}
		b.Codes[r.IntN(32)] = 0
		packed.Q4_0.Pack(dst, &b)
	}
	w := make([]float32, gridRows*gridCols)
	packed.Q4_0.Decode(w, data)
	p, err := onGrid(t, "grid-q4_0").Build(roundedTo(binary16, w), gridRows, gridCols, nil)
	if err != nil || !slices.Equal(p.(*packed.GGML).Data(), data) {
		t.Errorf("the blocks have other bytes, %v", err)
	}
}

// TestOnGridOffTheGrid checks that ordinary weights lie on no grid and are rounded to nearest, and
// how many such blocks a matrix on a grid may have.
func TestOnGridOffTheGrid(t *testing.T) {
	ordinary := heavy(rand.New(rand.NewPCG(7, 8)), gridRows*gridCols)
	for _, name := range gridLevels {
		g := onGrid(t, name)
		for _, p := range []*precision{binary32, binary16, bfloat16} {
			w := roundedTo(p, ordinary)
			plain, err := g.plain.Build(w, gridRows, gridCols, nil)
			if err != nil {
				t.Fatal(err)
			}
			want := make([]float32, len(w))
			plain.DecodeRows(0, gridRows, want)
			if g.Holds(w, gridRows, gridCols) || !slices.Equal(rebuilt(t, g, w), want) {
				t.Errorf("%s finds a grid in ordinary weights", name)
			}
		}
		if g.Holds(make([]float32, gridCols), 1, gridCols) {
			t.Errorf("%s: zeros count as a grid", name)
		}
	}
	g := onGrid(t, "grid-q4_0")
	w := trainedWeights(g, binary16.round)
	for blocks, want := range []bool{true, true, true, true, true, false} { // of 256
		if copy(w, ordinary[:32*blocks]); g.Holds(w, gridRows, gridCols) != want {
			t.Errorf("with %d blocks off the grid Holds is not %v", blocks, want)
		}
	}
	if g.Holds(trainedWeights(onGrid(t, "grid-q5_0"), binary16.round), gridRows, gridCols) {
		t.Error("5 bits lie on a grid of 4")
	}
	for _, name := range []string{"grid", "grid-q4_K", "grid-9b-g32", "grid-int8", "q4_0"} {
		if _, err := ParseOnGrid(name); err == nil {
			t.Errorf("%s is a level", name)
		}
	}
}

func BenchmarkOnGrid(b *testing.B) {
	g := onGrid(b, "grid-q4_0")
	w := roundedTo(bfloat16, trainedWeights(g, binary16.round))
	for b.Loop() {
		if _, err := g.Build(w, gridRows, gridCols, nil); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(w)), "ns/weight")
}
