package quant

import (
	"sync"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
)

// digits is the number of parts of a point: single coordinates, or pairs if it has 8.
const digits = 4

// neighbours is the number of points that are compared for weights.
const neighbours = len(kernel.Points{})

// codebookIndex finds the points of a codebook that are near to weights.
type codebookIndex struct {
	book   *packed.GGMLCodebook
	values []float64 // of a coordinate
	points *kernel.Codebook
}

// pointsOf holds the points of types that were in use: they take up to a tenth of a second to make.
var pointsOf sync.Map // packed.GGMLType → func() *points

// codebookPoints returns the points of a type that has a codebook.
func codebookPoints(t packed.GGMLType) *codebookIndex {
	f, _ := pointsOf.LoadOrStore(t, sync.OnceValue(func() *codebookIndex { return newPoints(t.Codebook()) }))
	return f.(func() *codebookIndex)()
}

func newPoints(book *packed.GGMLCodebook) *codebookIndex {
	p := &codebookIndex{book: book}
	for _, v := range book.Values {
		p.values = append(p.values, float64(v))
	}
	// The squared distance of two values of a digit, and the digits of all points.
	n, width := len(p.values), book.Dim/digits
	size := n
	if width == 2 {
		size = n * n
	}
	var between [9][16]float32
	for a := range size {
		for b := range size {
			stored := b%n + b/n<<2 // as in kernel.Points
			for x, y := a, b; x+y > 0; x, y = x/n, y/n {
				d := book.Values[x%n] - book.Values[y%n]
				between[a][stored] += float32(d * d)
			}
		}
	}
	index := map[float32]int{}
	for i, v := range book.Values {
		index[v] = i
	}
	all := make([]uint32, len(book.Points)/book.Dim)
	for code := range all {
		all[code] = uint32(code) << 16
		for i, v := range book.Points[code*book.Dim:][:book.Dim] {
			all[code] += uint32(index[v]) << (4 / width * i)
		}
	}
	lists := make([]kernel.Points, size*size*size*size)
	for cell := range lists {
		b := [digits]*[16]float32{&between[cell%size], &between[cell/size%size], &between[cell/size/size%size], &between[cell/size/size/size]}
		near := &lists[cell]
		var distances [neighbours]float32
		count := 0
		for _, c := range all {
			d := b[0][c&15] + b[1][c>>4&15] + b[2][c>>8&15] + b[3][c>>12&15]
			if count == neighbours && d >= distances[neighbours-1] {
				continue
			}
			count = min(count+1, neighbours)
			i := count - 1
			for ; i > 0 && d < distances[i-1]; i-- {
				near[i], distances[i] = near[i-1], distances[i-1]
			}
			near[i], distances[i] = c, d
		}
	}
	p.points = kernel.NewCodebook(book.Dim, book.Values, book.Points, lists, book.EvenSigns)
	return p
}
