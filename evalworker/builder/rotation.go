package builder

import (
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/kernel"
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
	each(n/block, func(i int) { // R·G·R, for each block of rows
		rows, columns := sum[i*block*n:][:block*n], make([]float32, n*block)
		packed.Rotate(rows, block)
		kernel.Transpose(columns, block, rows, n, block, n)
		packed.Rotate(columns, block)
		kernel.Transpose(rows, n, columns, block, n, block)
	})
	for i := range n { // rounding has left the two halves a little apart
		for j := range i {
			sum[i*n+j] = sum[j*n+i]
		}
	}
}
