package engine

import (
	"math"
	"strconv"
	"strings"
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

// TestEveryFamilyVectorGradients compares the gradients of norms and biases with PyTorch's, which
// have passed through llama.cpp's converter as if they were weights.
func TestEveryFamilyVectorGradients(t *testing.T) {
	for name, c := range modeltest.ConvertedFamilies() {
		if c.Gradients == nil {
			continue
		}
		t.Run(name, func(t *testing.T) {
			m, ck := loadMixture(t, c, Options{Threads: 1})
			config, got := ck.Config(), gradientsOf(t, m, [][]int32{c.Tokens})
			for _, vector := range normsAndBiases(config) {
				require.Contains(t, got, vector)
				added := float64(config.FolderTensor(vector).Less) // by the converter
				sum, squares := 0.0, 0.0
				for i, x := range got[vector] {
					sum += (float64(x) + added) * math.Sin(float64(i+1))
					squares += float64(x) * float64(x)
				}
				fields := strings.Fields(c.Gradients[vector])
				want, err := strconv.ParseFloat(fields[len(fields)-1], 64)
				require.NoError(t, err)
				require.InDelta(t, want, sum, 1e-4*math.Sqrt(squares)+2e-6*added+1e-8, vector)
			}
		})
	}
}

// normsAndBiases lists the vectors that have gradients.
func normsAndBiases(c model.Config) []string {
	names := []string{model.WeightOf(c.LastNorm())}
	for _, br := range c.Branches() {
		for _, norm := range []string{br.Norm, br.QNorm, br.KNorm, br.Beside, br.After} {
			if norm != "" {
				names = append(names, model.WeightOf(norm))
			}
		}
		for _, m := range br.Modules {
			if c.HasBias(m.Role) {
				names = append(names, model.BiasOf(m.Name))
			}
		}
	}
	return names
}

// TestLongRopeFollowsWindowLength changes each list of factors. The original context has 16 tokens.
func TestLongRopeFollowsWindowLength(t *testing.T) {
	score := func(changed string) (short, long float64) {
		c := modeltest.ConvertedFamilies()["phi4"]
		if changed != "" {
			c.Config["rope_parameters"].(map[string]any)[changed] = []int{3, 3, 3, 3, 3, 3}
		}
		m, _ := loadMixture(t, c, Options{Threads: 1})
		scores, err := m.Score(t.Context(), [][]int32{c.Tokens[:16], c.Tokens[:17]}, nil, []model.Variant{nil}, nil)
		require.NoError(t, err)
		return scores[0].Windows[0].NLL, scores[0].Windows[1].NLL
	}
	short, long := score("")
	for _, changed := range []string{"short_factor", "long_factor"} {
		gotShort, gotLong := score(changed)
		require.Equal(t, changed == "short_factor", gotShort != short, "%s changes the short window", changed)
		require.Equal(t, changed == "long_factor", gotLong != long, "%s changes the long window", changed)
	}
}

// TestProjectExpert compares the products of each expert with those of its dense gradient. The
// windows are so short that some experts, the last one among them, get no position.
func TestProjectExpert(t *testing.T) {
	m, ck := loadMixture(t, modeltest.ConvertedFamilies()["mixtral"], Options{Threads: 1})
	experts, unreached := ck.Config().Experts.Count, false
	isStack := func(name string) bool { return strings.Contains(name, "_exps") }
	check := func(p *Product) error {
		rows, cols := p.Shape()
		rows /= experts
		for e := range experts {
			dense, u, v := make([]float32, rows*cols), make([]float32, rows), make([]float32, cols)
			p.Rows(dense, e*rows, (e+1)*rows)
			u[3], v[5] = 1, 1
			left, right := ones(nil, cols), ones(nil, rows)
			p.ProjectExpert(e, left, u, right, v, 1)
			require.InDeltaSlice(t, dense[3*cols:][:cols], left, 1e-6, p.Name)
			for i, x := range right {
				require.InDelta(t, dense[i*cols+5], x, 1e-6, p.Name)
			}
			unreached = unreached || e == experts-1 && left[0] == 0
		}
		return nil
	}
	for token := range int32(4) {
		_, err := m.Gradient(t.Context(), [][]int32{{token, token}}, nil, Loss{}, isStack, check)
		require.NoError(t, err)
	}
	require.True(t, unreached)
}
