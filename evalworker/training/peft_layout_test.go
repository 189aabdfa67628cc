package training

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
)

// integerDelta returns a delta of small integers, whose products are exact. It is sparse if rank is 0.
func integerDelta(c model.Config, rank int) *sparseft.Delta {
	d, next := new(sparseft.Delta), 0
	numbers := func(n int) (x []float32) {
		for range n {
			next++
			x = append(x, float32(1+next%251))
		}
		return x
	}
	for _, m := range c.TrainedModules(false) {
		t := sparseft.TensorDelta{Name: m.Name, Rows: m.Rows, Cols: m.Cols, Experts: m.Count, Rank: rank, Scale: 1}
		for at := 0; rank == 0 && at < m.Rows*m.Cols; at += 37 {
			t.Indices = append(t.Indices, int32(at))
		}
		t.A, t.B, t.Values = numbers(m.Count*rank*m.Cols), numbers(m.Rows*rank), numbers(len(t.Indices))
		d.Tensors = append(d.Tensors, t)
	}
	return d
}

// denseChanges returns what a delta adds to each tensor, by its name without ".weight".
func denseChanges(d *sparseft.Delta) map[string]*model.Matrix {
	all := map[string]*model.Matrix{}
	for _, t := range d.Tensors {
		w := &model.Matrix{Rows: t.Rows, Cols: t.Cols, Data: make([]float32, t.Rows*t.Cols)}
		t.Merge(w.Data)
		all[strings.TrimSuffix(t.Name, ".weight")] = w
	}
	return all
}

// TestForTransformers checks that a delta is reordered and fused like the weights that it changes.
func TestForTransformers(t *testing.T) {
	for _, family := range modeltest.Checkpoints() {
		ck, err := model.Open(family.Write(t))
		require.NoError(t, err)
		c, tensors := ck.Config(), ck.LoadedTensors()
		require.NoError(t, ck.Close())
		for _, rank := range []int{0, 2} {
			delta := integerDelta(c, rank)
			moved, err := ForTransformers(delta, c, tensors)
			if rank == 0 && (c.Experts.Count > 0 || c.Arch == "gpt2") {
				require.ErrorContains(t, err, "sparse format does not support")
				continue
			}
			require.NoError(t, err)
			before, after := denseChanges(delta), denseChanges(moved)
			require.NotEmpty(t, after)
			for _, loaded := range tensors {
				var sources []model.Weights
				for _, name := range loaded.Sources {
					if w, ok := before[strings.TrimSuffix(name, ".weight")]; ok {
						sources = append(sources, w)
					}
				}
				if sources != nil {
					got := after[strings.TrimSuffix(loaded.Name, ".weight")]
					require.Equal(t, model.Decode(loaded.Weights(sources...)), got, "%s: %s", family.Name, loaded.Name)
				}
			}
		}
	}
}
