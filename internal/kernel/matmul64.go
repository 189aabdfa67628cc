package kernel

import (
	"fmt"
	"math"
	"unsafe"
)

// PanelWidth64 is the number of columns of B and C in [SubMatMul64].
const PanelWidth64 = 16

// blockK64 bounds the depth of one assembly call, which cannot be preempted, to ~20 µs.
const blockK64 = 2048

// SubMatMul64 computes C[m x 16] -= A[m x k] · B[k x 16] in float64. Row i of A starts at a[i·lda],
// row i of C at c[i·ldc], row l of B at b[16·l]. Each element is one chain
//
//	c = math.FMA(-a[i][l], b[l][j], c)    for l = 0, 1, … k-1
//
// in every variant, bit for bit. C must not overlap A or B.
func SubMatMul64(c []float64, ldc int, a []float64, lda, m int, b []float64, k int) {
	if m <= 0 || k <= 0 {
		return
	}
	if lda < k || ldc < PanelWidth64 || len(a) < (m-1)*lda+k || len(b) < k*PanelWidth64 || len(c) < (m-1)*ldc+PanelWidth64 {
		panic(fmt.Sprintf("kernel: product of %d x %d and %d x 16 numbers with strides of %d and %d from %d, %d and %d", m, k, k, lda, ldc, len(a), len(b), len(c)))
	}
	v := current()
	most, columns := registerTiles64[v].rows, registerTiles64[v].columns
	for l := 0; l < k; l += blockK64 {
		depth := min(blockK64, k-l)
		for j := 0; j < PanelWidth64; j += columns {
			for i, rows := 0, most; i < m; i += rows {
				if i+rows > m {
					rows = 1
				}
				v.subMatMul(rows, depth, &a[i*lda+l], 8*lda, &b[l*PanelWidth64+j], &c[i*ldc+j], 8*ldc)
			}
		}
	}
}

// registerTiles64 holds the rows and columns of C that the kernels of each variant keep in
// registers; they also accept single rows.
var registerTiles64 = [numVariants]struct{ rows, columns int }{
	pureGo: {1, PanelWidth64}, neon: {4, 8}, avx2: {4, 8}, avx512: {8, PanelWidth64},
}

// subMatMulGo is the definition of the product, for any number of rows. Strides are in bytes.
func subMatMulGo(rows, k int, a *float64, lda int, b, c *float64, ldc int) {
	panel := unsafe.Slice(b, k*PanelWidth64)
	for i := range rows {
		sum := (*[PanelWidth64]float64)(numbers(c, i*ldc, PanelWidth64))
		for l, x := range numbers(a, i*lda, k) {
			for j, y := range (*[PanelWidth64]float64)(panel[l*PanelWidth64:]) {
				sum[j] = math.FMA(-x, y, sum[j])
			}
		}
	}
}
