package quant

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
)

// absorb returns the codes of w (rows x cols, row-major), chosen column by column in the order of
// [obs.Factor.SweepByInput], so that later weights absorb the errors of earlier ones. nearest
// returns the code of the number that is nearest to v, of those that a weight can have, and that
// number.
func absorb(f *obs.Factor, w []float32, rows, cols int, nearest func(row, col int, v float32) (code uint8, number float32)) ([]uint8, error) {
	rounded := kernel.NewPanels(rows, cols)
	rounded.Pack(0, w, rows)
	inPanels := make([]uint8, len(rounded.Data))
	f.SweepByInput(rounded, func(q, x []float32, row, col int) {
		for i, v := range x {
			inPanels[row*cols+col*width+i], q[i] = nearest(row+i, col, v)
		}
	})
	if err := checkOverflow(rounded); err != nil {
		return nil, err
	}
	codes := make([]uint8, len(w))
	kernel.RowMajor(codes, inPanels, rows, cols)
	return codes, nil
}

// checkOverflow returns an error that names the first weight that error feedback has made infinite
// or NaN, if there is one.
func checkOverflow(w *kernel.Panels) error {
	if kernel.Finite(w.Data) {
		return nil
	}
	at := slices.IndexFunc(w.Data, func(x float32) bool { return !(math.Abs(float64(x)) <= math.MaxFloat32) })
	return fmt.Errorf("row %d: the weight in column %d overflows in error feedback", at/(w.Cols*width)*width+at%width, at/width%w.Cols)
}
