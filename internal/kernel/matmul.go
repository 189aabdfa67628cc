package kernel

import (
	"fmt"
	"sync"
	"unsafe"

	"github.com/klauspost/cpuid/v2"
)

// Blocking of MatMul. A slab of at most blockM rows and blockK columns of A stays in the
// second-level cache while panels pass over it; every register tile reads its part of the slab from
// there. With more rows the weights are read less often, with more columns C is written and read
// again less often; the bits are the same, because storing and loading an accumulator does not
// change it. With 1 MB of cache (Zen 4) slabs of 690 KB with shapes from 84 x 2048 to 252 x 640
// differ by 1 % up to 1536 columns, and fewer columns cost 5 % at 4096. With 2 MB (Sapphire Rapids)
// 252 x 1024 gains 13 % at 4096 columns. Skylake has 1 MB and a slow third-level cache, so the
// panels must fit beside the slab: 126 x 1024 gains about 10 % there from 2048 columns on.
var blockM, blockK = blocking(cpuid.CPU.Cache.L2, cpuid.CPU.VendorID)

// blocking returns blockM and blockK for the size of a core's second-level cache in bytes; 0 or
// less means unknown.
func blocking(cache int, vendor cpuid.Vendor) (m, k int) {
	switch {
	case cache >= 2<<20:
		return 252, 1024
	case cache == 1<<20 && vendor == cpuid.Intel:
		return 126, 1024
	}
	return 84, 2048
}

// Rows of A with a stride that is a multiple of 1024 numbers, 4 KB, compete for one set of the
// first-level cache and few sets of the second, which costs a fifth of the speed. The slab is then
// copied to rows with another stride, if there are at least copyPanels panels to make up for it.
const copyPanels = 4

// groupSize is the amount of panel data, in numbers, that all slabs process before the next group,
// 512 KB: it stays in the second-level cache too. A single slab does not need this, and copied
// slabs would be copied again for every group.
const groupSize = 128 << 10

// slabStride returns the stride of the rows of a copied slab.
func slabStride() int { return blockK + 16 }

var slabs = sync.Pool{New: newSlab}

func newSlab() any {
	s := make([]float32, blockM*slabStride())
	return &s
}

// MatMul computes C[m x Rows] = A[m x Cols] · Wᵀ for panels [p0, p1), columns 32·p0 … min(32·p1,
// Rows)-1 of C, and adds to C if accumulate. Row i of A starts at a[i·lda], row i of C at c[i·ldc];
// the numbers between rows are not accessed. Each element is one chain
//
//	c = fma(a[i][k], w[j][k], c)    for k = 0, 1, … Cols-1, starting from +0, or from C if accumulate
//
// in every variant, bit for bit. C must not overlap A. An lda that is not a multiple of 1024 is
// faster.
func MatMul(c []float32, ldc int, a []float32, lda, m int, w *Panels, p0, p1 int, accumulate bool) {
	cols := w.Cols
	if p0 < 0 || p1 < p0 || p1 > w.Panels() || len(w.Data) < w.Panels()*cols*PanelWidth {
		panic(fmt.Sprintf("kernel: panels [%d, %d) of a matrix of %d x %d in %d numbers", p0, p1, w.Rows, cols, len(w.Data)))
	}
	checkMatrix("A", a, lda, m, cols)
	checkMatrix("C", c, ldc, m, min(w.Rows, p1*PanelWidth))
	if cols == 0 {
		if n := min(w.Rows, p1*PanelWidth) - p0*PanelWidth; !accumulate && n > 0 {
			for i := range m {
				clear(c[i*ldc+p0*PanelWidth:][:n])
			}
		}
		return
	}
	v := current()
	if p1 == p0+1 && p1*PanelWidth <= w.Rows && 0 < m && m <= blockM && cols <= blockK {
		// Error feedback makes millions of tiny products, which take less time than the blocking.
		t := tile{k: cols, lda: lda, ldc: ldc, accumulate: accumulate, a: a, b: w.Data[p0*cols*PanelWidth:], c: c[p0*PanelWidth:]}
		t.wide(v, m)
		return
	}
	var copied []float32
	if lda%1024 == 0 && p1-p0 >= copyPanels {
		kept := slabs.Get().(*[]float32)
		defer slabs.Put(kept)
		copied = *kept
	}
	mBlocks, kBlocks := (m+blockM-1)/blockM, (cols+blockK-1)/blockK
	for bk := range kBlocks {
		k0, k1 := cols*bk/kBlocks, cols*(bk+1)/kBlocks
		group := p1 - p0
		if copied == nil && mBlocks > 1 {
			group = max(1, groupSize/((k1-k0)*PanelWidth))
		}
		for first := p0; first < p1; first += group {
			last := min(first+group, p1)
			for bm := range mBlocks {
				m0, m1 := m*bm/mBlocks, m*(bm+1)/mBlocks
				slab, stride := a[m0*lda+k0:], lda
				if copied != nil {
					for i := range m1 - m0 {
						copy(copied[i*slabStride():][:k1-k0], slab[i*lda:])
					}
					slab, stride = copied, slabStride()
				}
				for p := first; p < last; p++ {
					t := tile{
						k: k1 - k0, lda: stride, ldc: ldc, accumulate: accumulate || bk > 0,
						a: slab,
						b: w.Data[(p*cols+k0)*PanelWidth:],
						c: c[m0*ldc+p*PanelWidth:],
					}
					if p+1 < p1 {
						t.ahead = cols * PanelWidth
					}
					if width := w.Rows - p*PanelWidth; width < PanelWidth {
						t.narrow(v, m1-m0, width)
					} else {
						t.wide(v, m1-m0)
					}
				}
			}
		}
	}
}

// tile is the product of some rows of A and one panel, with k steps. Strides are in numbers.
type tile struct {
	k, lda, ldc int
	accumulate  bool
	a, b, c     []float32
	ahead       int // distance from b to the next panel, which is prefetched; 0: none
}

// narrow computes the last panel of a matrix whose Rows is not a multiple of 32. It must not write
// beyond width columns of C, so the product goes through a buffer.
func (t tile) narrow(v variant, rows, width int) {
	const step = 14
	var buf [step * PanelWidth]float32
	for i := 0; i < rows; i += step {
		n := min(step, rows-i)
		part := tile{k: t.k, lda: t.lda, ldc: PanelWidth, accumulate: t.accumulate, a: t.a[i*t.lda:], b: t.b, c: buf[:]}
		if t.accumulate {
			for j := range n {
				copy(buf[j*PanelWidth:], t.c[(i+j)*t.ldc:][:width])
			}
		}
		part.wide(v, n)
		for j := range n {
			copy(t.c[(i+j)*t.ldc:][:width], buf[j*PanelWidth:])
		}
	}
}

// registerTiles holds the rows and columns of C that the kernels of each variant keep in registers.
var registerTiles = [numVariants]struct{ rows, columns int }{
	pureGo: {14, PanelWidth}, neon: {6, 16}, avx2: {6, 16}, avx512: {14, PanelWidth},
}

// wide computes rows of a whole panel. It splits the rows evenly over register tiles, so none is
// padded and no tile is much smaller than the others. The first few tiles each prefetch a part of
// the next panel.
func (t tile) wide(v variant, rows int) {
	most, columns := registerTiles[v].rows, registerTiles[v].columns
	n := int(uint32(rows+most-1) / uint32(most)) // Skylake divides 32 bits three times as fast as 64.
	var r0, r1 int
	for i := range n {
		r0, r1 = r1, int(uint32(rows*(i+1))/uint32(n))
		ahead := t.share(i)
		for j := 0; j < PanelWidth; j += columns {
			v.matmul(r1-r0, t.k, &t.a[r0*t.lda], 4*t.lda, &t.b[j], &t.c[r0*t.ldc+j], 4*t.ldc, t.accumulate, ahead)
			ahead = 0
		}
	}
}

// Each call prefetches fetchBytes out of every fetchShares·fetchBytes bytes of the next panel.
const (
	fetchBytes  = 128
	fetchShares = 4
)

// share returns the distance, in bytes, from b to the data that the i-th register tile prefetches,
// or 0, the data that it reads anyway, if nothing is left to prefetch.
func (t tile) share(i int) int {
	if t.ahead == 0 || i >= fetchShares {
		return 0
	}
	return 4*t.ahead + fetchBytes*i
}

// matmulGo is the definition of the product, for any number of rows. Strides are in bytes.
func matmulGo(rows, k int, a *float32, lda int, b, c *float32, ldc int, accumulate bool, _ int) {
	panel := unsafe.Slice(b, k*PanelWidth)
	for i := range rows {
		out := numbers(c, i*ldc, PanelWidth)
		var acc [PanelWidth]float32
		if accumulate {
			copy(acc[:], out)
		}
		for l, x := range numbers(a, i*lda, k) {
			w := (*[PanelWidth]float32)(panel[l*PanelWidth:])
			// This is acc[j] = fma32(x, w[j], acc[j]), which the compiler does not inline.
			for j := range acc {
				if s := float64(x)*float64(w[j]) + float64(acc[j]); settled(s) {
					acc[j] = float32(s)
				} else {
					acc[j] = fmaOdd(x, w[j], acc[j])
				}
			}
		}
		copy(out, acc[:])
	}
}
