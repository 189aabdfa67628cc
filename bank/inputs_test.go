package bank

import (
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"testing"
)

func TestInputs(t *testing.T) {
	b := create(t, t.TempDir())
	if _, err := b.Inputs(3); !errors.Is(err, ErrNotFound) {
		t.Fatalf("an empty bank has inputs: %v", err)
	}
	want := []Inputs{{Modules: []string{"q", "k"}, Cols: 3, Tokens: 9, Sum: []float32{1, 2, 3, 2, 4, 5, 3, 5, 6}}, {Modules: []string{"o"}, Cols: 1, Tokens: 9, Sum: []float32{-7}}}
	want = append(want, Inputs{Modules: []string{"experts"}, Cols: 2, Tokens: 9, NoSum: true,
		Experts: []int{4, 5}, ByExpert: [][]float32{{1, 3}, {4, 6}}, HasOwn: true, Own: [][]float32{{1, 2, 2, 3}, {4, 5, 5, 6}}})
	wide := Inputs{Modules: []string{"down"}, Cols: 3, Tokens: 9, Rank: 2, Diagonal: []float32{1e-9, 0, 7e9},
		Loadings: []float32{0.3, 0, -1, -0.7, 0, 1e-3}}
	if wide.Round(); math.Abs(float64(wide.Loadings[0])-0.3) > 0.5/math.MaxInt16 {
		t.Errorf("0.3 was rounded to %v", wide.Loadings[0])
	}
	want = append([]Inputs{wide}, want...)
	if err := b.PutInputs(3, want); err != nil {
		t.Fatal(err)
	}
	if got, err := b.Inputs(3); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	data, err := os.ReadFile(b.inputsPath(3))
	if err != nil {
		t.Fatal(err)
	}
	for _, damaged := range [][]byte{nil, []byte("{}\n"), data[:len(data)-1], append(data[:len(data)-1:len(data)-1], data[len(data)-1]^1)} {
		if err := os.WriteFile(b.inputsPath(3), damaged, 0o644); err != nil {
			t.Fatal(err)
		}
		if got, err := b.Inputs(3); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%d damaged bytes give %+v, %v", len(damaged), got, err)
		}
	}
}

// TestCorrelations checks that sums stored in 16 bits are the rounded ones bit for bit, and that
// rounding changes correlations by half a step at most.
func TestCorrelations(t *testing.T) {
	b := create(t, t.TempDir())
	r := rand.New(rand.NewPCG(1, 2))
	var stored []Inputs
	for _, cols := range []int{1, 2, 63, 64, 65, 200} {
		in := Inputs{Modules: []string{"m"}, Cols: cols, Tokens: 40, Sum: make([]float32, cols*cols), Bits: CorrelationBits}
		x := make([]float64, cols)
		for range in.Tokens {
			common := r.NormFloat64()
			for j := range x {
				x[j] = (common + r.NormFloat64()) * math.Pow(10, float64(j%7-3))
			}
			if cols > 60 {
				x[5] = 0 // an input that was always 0
			}
			for i := range x {
				for j := range x {
					in.Sum[i*cols+j] += float32(x[i] * x[j])
				}
			}
		}
		exact := slices.Clone(in.Sum)
		in.Round()
		for i := range cols {
			for j := range cols {
				size := math.Sqrt(float64(exact[i*cols+i]) * float64(exact[j*cols+j]))
				if off := math.Abs(float64(in.Sum[i*cols+j] - exact[i*cols+j])); off > 0.501/math.MaxInt16*size || i == j && off > 0 {
					t.Fatalf("%d columns: element %d, %d is off by %g of %g", cols, i, j, off, size)
				}
			}
		}
		twice := in
		twice.Sum = slices.Clone(in.Sum)
		if twice.Round(); !slices.Equal(twice.Sum, in.Sum) {
			t.Errorf("%d columns: rounding twice gives other numbers", cols)
		}
		stored = append(stored, in)
	}
	if err := b.PutInputs(0, stored); err != nil {
		t.Fatal(err)
	}
	if got, err := b.Inputs(0); err != nil || !reflect.DeepEqual(got, stored) {
		t.Errorf("other inputs, %v", err)
	}
}
