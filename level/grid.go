package level

import (
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/quant"
)

// gridRows is the number of rows of a matrix that show whether it lies on a grid.
const gridRows = 8

// Grid returns the level that keeps weights on a grid of the given form: a type of ggml such as
// q4_0, or a layout such as 4b-g128. ok is false if no grids of that form are found.
func Grid(form string) (l Level, ok bool) {
	g, err := quant.ParseOnGrid("grid-" + form)
	if err != nil {
		return Level{}, false
	}
	return Of(g), true
}

// OnGrid reports whether the level keeps the grid that weights lie on; see [quant.OnGrid].
func (l Level) OnGrid() bool {
	_, is := l.operator.(quant.OnGrid)
	return is
}

// GridSample returns the rows of a matrix that [Level.Holds] judges it by: 8, evenly spaced.
func GridSample(w model.Weights) *model.Matrix {
	rows, _ := w.Shape()
	index := make([]int, min(rows, gridRows))
	for i := range index {
		index[i] = (2*i + 1) * rows / (2 * len(index))
	}
	return model.Decode(model.RowsAt(w, index))
}

// Holds reports whether the level keeps a grid, and weights lie on it.
func (l Level) Holds(w *model.Matrix) bool {
	g, is := l.operator.(quant.OnGrid)
	return is && g.Holds(w.Data, w.Rows, w.Cols)
}
