package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// TestEveryFamilySameGradients checks that neither the threads nor the activations that the forward
// pass keeps change a gradient. One window is short and one is long, as LongRoPE counts them.
func TestEveryFamilySameGradients(t *testing.T) {
	windows := (&modeltest.Model{Vocab: 256}).Windows(9, 40)
	for _, c := range modeltest.Checkpoints() {
		t.Run(c.Name, func(t *testing.T) {
			ck, err := model.OpenAny(c.Write(t))
			require.NoError(t, err)
			defer func() { require.NoError(t, ck.Close()) }()
			gradients := func(o Options) map[string][]float32 {
				m, err := Load(ck, o)
				require.NoError(t, err)
				defer m.Close()
				return gradientsOf(t, m, windows)
			}
			require.Equal(t, gradients(Options{Threads: 1}), gradients(Options{Threads: 3, Cache: 1 << 26}))
		})
	}
}
