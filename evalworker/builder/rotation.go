package builder

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// rotation returns the size of the blocks in which the modules of a Gram are rotated; 0 if they are
// not. Embeddings that are only looked up have no inputs to even out.
func (b *Builder) rotation(g evaluator.Gram) int {
	if c := b.Checkpoint.Config(); b.Bank == nil || !c.TieEmbeddings && g.Modules[0] == c.EmbeddingUnit() {
		return 0
	}
	return b.Bank.Header().Rotation
}

// rotateGram replaces a Gram matrix of n inputs by that of the rotated inputs. It must be shrunk
// before: afterwards its diagonal no longer tells which inputs are large.
func rotateGram(each obs.Each, sum []float32, n, block int) {
	rotate := func(rows []float32) {
		for row := range slices.Chunk(rows, n) {
			packed.Rotate(row, block)
		}
	}
	each(n/block, func(i int) { // R·G, for each block of rows
		rows := sum[i*block*n:][:block*n]
		rotate(rows)
		column := make([]float32, block*columnsAtOnce)
		for first := 0; first < n; first += columnsAtOnce {
			for k := range column {
				column[k%columnsAtOnce*block+k/columnsAtOnce] = rows[k/columnsAtOnce*n+first+k%columnsAtOnce]
			}
			packed.Rotate(column, block)
			for k := range column {
				rows[k/columnsAtOnce*n+first+k%columnsAtOnce] = column[k%columnsAtOnce*block+k/columnsAtOnce]
			}
		}
	})
	for i := range n { // rounding has left the two halves a little apart
		for j := range i {
			sum[i*n+j] = sum[j*n+i]
		}
	}
}

// columnsAtOnce is a cache line of float32.
const columnsAtOnce = 16
