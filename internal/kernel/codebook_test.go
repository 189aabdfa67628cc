package kernel

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// codebookShapes are the kinds of codebooks that ggml's types have, and one with an offset and 4
// coordinates.
var codebookShapes = []struct {
	dim    int
	values []float32
	even   bool
}{
	{4, []float32{4, 12, 20, 28, 36, 44, 52, 62}, true},
	{4, []float32{1, 3, 5, 7, 9, 11, 13, 15}, false},
	{4, []float32{-2, -1, 0, 1, 2}, false},
	{8, []float32{8, 25, 43}, true},
	{8, []float32{8, 25, 43}, false},
	{8, []float32{-1, 0, 1}, false},
}

// randomCodebook returns a codebook of 256 different points, with 16 of them in each list.
func randomCodebook(r *rand.Rand, dim int, values []float32, even bool) *Codebook {
	near := make([]Points, int(math.Pow(float64(len(values)), float64(dim))+0.5))
	var points []uint32
	var coordinates []float32
	for code, digits := range r.Perm(len(near))[:256] {
		point := uint32(code) << 16
		for j := range dim {
			point |= uint32(digits%len(values)) << (16 / dim * j)
			coordinates = append(coordinates, values[digits%len(values)])
			digits /= len(values)
		}
		points = append(points, point)
	}
	for i := range near {
		near[i] = Points(points[r.IntN(len(points)-16):])
	}
	return NewCodebook(dim, values, coordinates, near, even)
}

// randomOctets returns octets with normal weights that suit a codebook.
func randomOctets(r *rand.Rand, c *Codebook, n int) []Octet {
	octets := make([]Octet, n)
	for i := range octets {
		o := Octet{X: new([8]float64), V: new([8]float64), Scale: math.Exp(3 * r.NormFloat64())}
		if c.values[0] < 0 {
			o.Offset = 0.125 * float64(1-i%2*2)
		}
		for j := range o.X {
			o.X[j], o.V[j] = 0.4*c.values[c.count-1]*o.Scale*r.NormFloat64(), math.Exp(r.NormFloat64())
		}
		octets[i] = o
	}
	return octets
}

// makeHard changes an octet in one of the ways that float32 cannot follow.
func makeHard(r *rand.Rand, c *Codebook, o *Octet) {
	special := []float64{0, math.Copysign(0, -1), 1e-300, 1e30, 1e300, math.Inf(1), math.NaN()}
	switch r.IntN(6) {
	case 0, 1: // Weights on the values, or halfway between them, give ties or nearly ties.
		noise := math.Ldexp(float64(r.IntN(2)), -15-r.IntN(20))
		for j := range o.X {
			k := (c.values[r.IntN(c.count)]+c.values[r.IntN(c.count)])/2 + o.Offset
			o.X[j], o.V[j] = o.Scale*k*float64(1-2*r.IntN(2))*(1+noise*r.NormFloat64()), 1
		}
	case 2: // The importances underflow or overflow.
		exponent := r.IntN(340) - 170
		for j := range o.V {
			o.V[j] = math.Ldexp(o.V[j], exponent)
		}
	case 3:
		o.V[r.IntN(8)] *= math.Ldexp(1, r.IntN(60))
	case 4:
		o.X[r.IntN(8)] = special[r.IntN(len(special))]
	case 5:
		o.Scale *= append(special, -1)[r.IntN(len(special)+1)]
	}
}

func sameFloat64(a, b float64) bool {
	return math.Float64bits(a) == math.Float64bits(b) || math.IsNaN(a) && math.IsNaN(b)
}

func TestCodebookRoundsAsInGo(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	for _, shape := range codebookShapes {
		c := randomCodebook(r, shape.dim, shape.values, shape.even)
		octets := randomOctets(r, c, 10001)
		want := slices.Clone(octets)
		for i := range octets {
			if i%4 != 0 {
				makeHard(r, c, &octets[i])
			}
			want[i] = octets[i]
			c.round(&want[i])
		}
		eachVariant(t, func(t *testing.T) {
			all := slices.Clone(octets)
			c.Round(all)
			for i, got := range all {
				w := want[i]
				sameSums := sameFloat64(got.VXK, w.VXK) && sameFloat64(got.VKK, w.VKK)
				if got.Codes != w.Codes || got.Signs != w.Signs || !sameSums {
					t.Fatalf("%v, weights %v, importances %v: got %+v, want %+v", shape, *w.X, *w.V, got, w)
				}
			}
		})
	}
}

// TestCodebookTakesTheBestOfAList gives all cells the same list, so that its best point is known.
func TestCodebookTakesTheBestOfAList(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 4))
	for _, shape := range codebookShapes {
		c := randomCodebook(r, shape.dim, shape.values, false)
		for i := range c.near {
			c.near[i] = c.near[0]
		}
		octets := randomOctets(r, c, 100)
		c.Round(octets)
		for _, o := range octets {
			got, want := o.Err(o.Scale), 0.0
			for j, x := range o.X {
				got += o.V[j] * x * x
			}
			for first := 0; first < 8; first += c.dim {
				var errors [16]float64
				for i, point := range c.near[0] {
					for j, k := range c.coordinates[int(point>>16)*c.dim:][:c.dim] {
						x := o.X[first+j]
						if o.Offset == 0 {
							x = math.Abs(x)
						}
						d := x - o.Scale*(k+o.Offset)
						errors[i] += o.V[first+j] * d * d
					}
				}
				want += slices.Min(errors[:])
			}
			require.InEpsilon(t, want, got, 1e-9, "%v", shape)
		}
	}
}

// If the assembly left many octets to Go, the results would be right, but slow.
func TestCodebookAssemblyIsRarelyUnsure(t *testing.T) {
	if !hasAVX2 {
		t.Skip("the assembly needs AVX2")
	}
	r := rand.New(rand.NewPCG(5, 5))
	for _, shape := range codebookShapes {
		c := randomCodebook(r, shape.dim, shape.values, shape.even)
		octets, unsure := randomOctets(r, c, 100*octetBatch), 0
		for batch := range slices.Chunk(octets, octetBatch) {
			c.guess(avx2, batch)
		}
		for _, o := range octets {
			if o.unsure {
				unsure++
			}
		}
		require.Less(t, unsure, len(octets)/100, "%v", shape)
	}
}

func TestLeastErrors(t *testing.T) {
	eachVariant(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(6, 6))
		for count := 1; count <= 12; count++ {
			roundings, scales := make([]Rounding, count), make([][4]float64, 13-count)
			for i := range roundings {
				roundings[i] = Rounding{r.NormFloat64(), r.Float64()}
			}
			if count%4 == 0 {
				roundings[r.IntN(count)].VXK = math.NaN()
			}
			for i := range scales {
				scales[i] = [4]float64{r.Float64(), r.NormFloat64(), 0, r.ExpFloat64()}
			}
			got := slices.Clone(scales)
			LeastErrors(got, roundings)
			for i := range scales {
				for j, scale := range scales[i] {
					want := math.Inf(1)
					for _, rounding := range roundings {
						want = min(want, rounding.Err(scale))
					}
					if !sameFloat64(got[i][j], want) {
						t.Fatalf("scale %v, roundings %v: got %v, want %v", scale, roundings, got[i][j], want)
					}
				}
			}
		}
	})
}

func BenchmarkCodebook(b *testing.B) {
	r := rand.New(rand.NewPCG(7, 7))
	for _, shape := range codebookShapes {
		c := randomCodebook(r, shape.dim, shape.values, shape.even)
		octets := randomOctets(r, c, 256)
		b.Run(fmt.Sprintf("dim=%d/first=%v/even=%v", shape.dim, shape.values[0], shape.even), func(b *testing.B) {
			for b.Loop() {
				c.Round(octets)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(octets)), "ns/octet")
		})
	}
}
