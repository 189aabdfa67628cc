package refine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

func TestFixedShare(t *testing.T) {
	units := []search.Unit{{Name: "model.embed_tokens"}, {Name: "mlp", Modules: []string{"model.layers.0.mlp"}}, {Name: "lm_head"}}
	costs := [][]float64{{0, 6}, {0, 1}, {0, 3}}
	refined := []model.Module{{Name: "lm_head"}}
	require.InDelta(t, 0.6, fixedShare(units, costs, search.Candidate{1, 1, 1}, refined), 1e-9)
	require.Zero(t, fixedShare(units, costs, search.Candidate{0, 1, 1}, refined), "exact embeddings cost nothing")
	require.Zero(t, fixedShare(units, costs, search.Candidate{0, 0, 0}, refined), "NaN cannot be stored as JSON")
}

func TestMedianGain(t *testing.T) {
	for name, test := range map[string]struct {
		before, after []float64
		want          float64
	}{
		"an outlier does not count": {[]float64{1, 2, 4}, []float64{0.9, 2000, 3.2}, 0.1},
		"a loss is negative":        {[]float64{1}, []float64{1.5}, -0.5},
		"no error to lower":         {[]float64{0}, []float64{0}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			require.InDelta(t, test.want, medianGain(test.before, test.after), 1e-9)
		})
	}
}
