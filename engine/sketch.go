package engine

import (
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/model"
)

// widestFull is the number of features up to which every input keeps its full Gram matrix.
const widestFull = 4096

// sketchRows is the largest number of rows in the sketch of a wide input.
const sketchRows = 16384

// IsWide reports whether [Relay.LowRank] applies to an input of so many features. It does so above
// 4,096 features and twice the hidden size, which the last matrix of a large MLP has.
// The Gram matrices of other inputs cost only a small part of a pass through the model.
func IsWide(c model.Config, cols int) bool { return cols > max(widestFull, 2*c.Hidden) }

// SketchRows returns the number of rows of float32 numbers that calibration on so many tokens holds
// in memory for a wide input.
func SketchRows(tokens int) int { return min(tokens, sketchRows) }

// startSketch makes g collect a sketch in place of its Sum.
//
// Each position is added to one row of the sketch S with a random sign, so SᵀS estimates the Gram
// matrix (K. Clarkson and D. Woodruff, arXiv 1207.6365). Unlike a sample of the positions, it sees
// the features that only a few tokens activate.
func (g *Gram) startSketch() {
	g.Diagonal, g.sketch = make([]float32, g.Cols), machine.Floats(SketchRows(g.Tokens)*g.Cols)
}

// sketchPlace returns the row and the sign with which a position of the text is added to a sketch.
func sketchPlace(position, rows int) (row int, sign float32) {
	mix := func(n int) uint64 {
		x := uint64(n) * 0x9e3779b97f4a7c15
		x = (x ^ x>>32) * 0xd6e8feb86659fd93
		return (x ^ x>>32) * 0xd6e8feb86659fd93
	}
	// Each round over the rows starts elsewhere, so that the large first tokens of windows do not meet.
	row = (position + int(mix(position/rows)>>40)) % rows
	return row, 1 - 2*float32(mix(position)>>63)
}

// sketch adds the batch's features first … first+gramRows-1 of an input to a Gram's sketch and
// diagonal. Each sum takes the positions in the order of the text.
func (t *tap) sketch(g *Gram, input, first int) {
	rows := len(g.sketch) / g.Cols
	var decoded [panelRows]float32
	for from := first; from < min(first+gramRows, g.Cols); from += panelRows {
		squares, position := g.Diagonal[from:min(from+panelRows, g.Cols)], g.sketched
		for w, start := range t.start {
			for at := start; at < start+len(t.windows[w]); at++ {
				x := decoded[:len(squares)]
				if t.numerics == Exact {
					x = t.f32[input][from*t.rows+at*panelRows:][:len(x)]
				} else {
					pairs := t.bf16[input][from*t.rows+at/2*2*panelRows+at%2:]
					for j := range x {
						x[j] = float16.DecodeBF16(pairs[2*j])
					}
				}
				for j, v := range x {
					squares[j] += float32(v * v)
				}
				row, sign := sketchPlace(position, rows)
				kernel.AddScaled(g.sketch[row*g.Cols+from:][:len(x)], x, sign)
				position++
			}
		}
	}
}

// reduce replaces the sketch of a Gram, if it has one, by its Loadings.
func (m *Model) reduce(g *Gram) {
	if g.sketch != nil {
		g.Loadings, g.sketch = obs.Reduce(m.pool.Run, g.sketch, g.Cols), nil
	}
}
