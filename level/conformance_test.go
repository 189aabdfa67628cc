package level

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/obs/obstest"
	"github.com/paretopress/paretopress/internal/packed"
)

// TestConformance checks the guarantees of every operator in the table, for many shapes and kinds
// of weights.
func TestConformance(t *testing.T) {
	for _, m := range Methods() {
		for _, name := range m.Examples {
			l, err := Parse(name)
			if err != nil || l.String() != name || l.Method().Name != m.Name && !l.Narrower() {
				t.Errorf("%s reads as %v of method %s, %v", name, l, l.Method().Name, err)
				continue
			}
			if l.Stored() && !l.Narrower() && !l.Imported() {
				t.Run(name, func(t *testing.T) { conforms(t, l) })
			}
		}
	}
}

// conforms checks one level.
func conforms(t *testing.T, l Level) {
	if Of(l.operator) != l.Weights() {
		t.Errorf("%v is not the level of its operator", l)
	}
	if l.Calibrated() != (l.Needs() != Nothing) || l.Method().Needs != l.Needs() {
		t.Errorf("%v needs %v", l, l.Needs())
	}
	for _, shape := range [][2]int{{1, 256}, {3, 512}, {16, 32}, {33, 64}, {17, 48}, {3, 7}} {
		rows, cols := shape[0], shape[1]
		for kind, w := range matrices(rows, cols) {
			g := inputsOf(t, cols, kind == "dead columns")
			before := slices.Clone(w)
			if err := l.Fits(rows, cols); err != nil {
				if _, err := l.Build(w, rows, cols, g.factor); err == nil {
					t.Errorf("%d x %d: built in spite of %v", rows, cols, err)
				}
				continue
			}
			p, err := l.Build(w, rows, cols, given(l, g))
			if err != nil {
				t.Errorf("%d x %d, %s: %v", rows, cols, kind, err)
				continue
			}
			if !slices.Equal(w, before) {
				t.Fatalf("%s: the weights were changed", kind)
			}
			again, err := l.Build(w, rows, cols, given(l, g))
			if err != nil || !slices.Equal(decoded(p), decoded(again)) {
				t.Errorf("%d x %d, %s: built again it is another, %v", rows, cols, kind, err)
			}
			isStored(t, p, rows, cols)
			measure := g.outputError
			if typ, ok := l.GGML(); ok && typ.Codebook() != nil && kind == "outliers" {
				measure = squares // without a value for 0, the neighbours of an outlier err in one direction
			}
			if e, all := measure(w, decoded(p)), measure(w, make([]float32, len(w))); e > all && kind != "subnormal halves" { // a 16-bit scale has few significant bits there
				t.Errorf("%d x %d, %s: the output errs by %g, without any weights by %g", rows, cols, kind, e, all)
			}
		}
		if l.Fits(rows, cols) != nil {
			continue
		}
		w := matrices(rows, cols)["normal"]
		if _, err := l.Build(w, rows, cols, nil); (err != nil) != l.Calibrated() {
			t.Errorf("%v needs %v; without inputs it gives %v", l, l.Needs(), err)
		}
		w[len(w)-1] = float32(math.NaN())
		if _, err := l.Build(w, rows, cols, given(l, inputsOf(t, cols, false))); err == nil {
			t.Error("a weight that is not a number is stored")
		}
	}
}

// isStored checks that a matrix can be restored from its parts, whole and row by row.
func isStored(t *testing.T, p packed.Matrix, rows, cols int) {
	t.Helper()
	if r, c := p.Shape(); r != rows || c != cols {
		t.Fatalf("%d x %d weights are stored as %d x %d", rows, cols, r, c)
	}
	all := decoded(p)
	row := make([]float32, cols)
	for i := range rows {
		if p.DecodeRows(i, 1, row); !slices.Equal(row, all[i*cols:][:cols]) {
			t.Fatalf("row %d by itself is another", i)
		}
	}
	back, err := packed.Unpack(p.Format(), rows, cols, p.Parts())
	if err != nil || !slices.Equal(decoded(back), all) {
		t.Errorf("from its parts it comes back as another, %v", err)
	}
}

// given returns the factor that a level is built with.
func given(l Level, g *inputs) *obs.Factor {
	if l.Calibrated() {
		return g.factor
	}
	return nil
}

func decoded(p packed.Matrix) []float32 {
	rows, cols := p.Shape()
	w := make([]float32, rows*cols)
	p.DecodeRows(0, rows, w)
	return w
}

// matrices returns weights of every awkward kind.
func matrices(rows, cols int) map[string][]float32 {
	r := rand.New(rand.NewPCG(1, 2))
	normal := make([]float32, rows*cols)
	for i := range normal {
		normal[i] = float32(r.NormFloat64()) / 8
	}
	change := func(f func(i int, x float32) float32) []float32 {
		w := slices.Clone(normal)
		for i, x := range w {
			w[i] = f(i, x)
		}
		return w
	}
	return map[string][]float32{
		"normal":       normal,
		"dead columns": normal,
		"zeros":        change(func(int, float32) float32 { return 0 }),
		"constant rows": change(func(i int, _ float32) float32 {
			return float32(i/cols%3-1) / 4
		}),
		"outliers": change(func(i int, x float32) float32 {
			if i%97 == 5 {
				return 300 * x
			}
			return x
		}),
		"subnormal halves": change(func(_ int, x float32) float32 { return x * 1e-7 }),
	}
}

// inputs are random inputs and their Gram matrix.
type inputs struct {
	cols   int
	gram   []float32
	factor *obs.Factor
}

// outputError returns the squared difference of the outputs of two matrices, summed over the
// inputs.
func (g *inputs) outputError(a, b []float32) float64 {
	sum := 0.0
	d := make([]float64, g.cols)
	for first := 0; first < len(a); first += g.cols {
		for j := range d {
			d[j] = float64(a[first+j]) - float64(b[first+j])
		}
		for i, x := range d {
			for j, y := range d {
				sum += x * y * float64(g.gram[i*g.cols+j])
			}
		}
	}
	return sum
}

// squares returns the squared difference of two matrices.
func squares(a, b []float32) (sum float64) {
	for i, x := range a {
		d := float64(x) - float64(b[i])
		sum += d * d
	}
	return sum
}

var known = map[[2]int]*inputs{}

// inputsOf returns random inputs. If dead is set, some features are always 0.
func inputsOf(t *testing.T, cols int, dead bool) *inputs {
	t.Helper()
	key := [2]int{cols, 0}
	var zero []int
	if dead {
		key[1] = 1
		for j := 1; j < cols; j += 3 {
			zero = append(zero, j)
		}
	}
	if known[key] == nil {
		gram := obstest.Gram(rand.New(rand.NewPCG(3, 4)), cols, zero...)
		known[key] = &inputs{cols, gram, obstest.Factor(t, gram, cols)}
	}
	return known[key]
}

// TestByRows checks that levels that say so are the same when some rows are built at a time.
func TestByRows(t *testing.T) {
	names := []string{"rtn-4b-g64", "int8", "fp8", "q4_K", "imatrix-iq4_nl", "gptq-3b-g64", "gptq-q4_K", "gptq-iq2_xxs", "actorder-3b-g64",
		"cd-3b-g64", "cd-4b-g128-sym", "cd-q3_K", "cd-q8_0", "cd-mxfp4", "cd-iq3_xxs"}
	const rows, cols = 70, 256
	w := matrices(rows, cols)["normal"]
	for _, name := range names {
		l, err := Parse(name)
		if err != nil || !l.ByRows() {
			t.Fatalf("%s: %v", name, err)
		}
		f := given(l, inputsOf(t, cols, false))
		whole, err := l.Build(w, rows, cols, f)
		if err != nil {
			t.Fatal(err)
		}
		var parts []packed.Matrix
		for at := 0; at < rows; at += 32 {
			n := min(32, rows-at)
			p, err := l.Build(w[at*cols:][:n*cols], n, cols, f)
			if err != nil {
				t.Fatal(err)
			}
			parts = append(parts, p)
		}
		got, err := packed.Stack(parts)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got.Parts(), whole.Parts()) {
			t.Errorf("%s of some rows at a time is another", name)
		}
	}
}
