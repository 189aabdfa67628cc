package shrink

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/model"
)

func smallLlama(t *testing.T) model.Config {
	c, err := model.ParseConfig([]byte(`{"model_type": "llama", "hidden_size": 576, "intermediate_size": 1536,
		"num_hidden_layers": 30, "num_attention_heads": 9, "num_key_value_heads": 3, "vocab_size": 49152,
		"tie_word_embeddings": true}`))
	require.NoError(t, err)
	return c
}

func goalWith(g Goal) Goal {
	g.Examples, g.Tokens, g.Vocab, g.HeaderBytes = 10_000, 18, 3000, 100e3
	return g
}

func TestPlanSpendsTheWorkAndReachesTheSize(t *testing.T) {
	for name, g := range map[string]Goal{
		"importance": {Size: 10e6, Work: 2e14, Search: Importance},
		"evolution":  {Size: 10e6, Work: 2e14, Search: Evolution},
		"long":       {Size: 10e6, Work: 3e15},
		"uncut":      {Size: 100e6, Work: 2e14},
		"tiny":       {Size: 1e6, Work: 2e14},
	} {
		t.Run(name, func(t *testing.T) {
			rounds, err := Plan(smallLlama(t), goalWith(g))
			require.NoError(t, err)
			require.InEpsilon(t, g.Work, Work(rounds...), 0.02)
			var names []string
			var sizes []int64
			for _, round := range rounds {
				earlier := slices.Clone(names)
				for _, s := range round {
					require.Subset(t, earlier, s.From)
					require.NotContains(t, names, s.Name)
					names, sizes = append(names, s.Name), append(sizes, s.Bytes)
				}
			}
			require.Contains(t, sizes, g.Size)
		})
	}
}

func TestPlanRefusesWhatCannotBeReached(t *testing.T) {
	_, err := Plan(smallLlama(t), goalWith(Goal{Size: 200e3}))
	require.ErrorContains(t, err, "the smallest file")
	_, err = Plan(smallLlama(t), goalWith(Goal{Size: 10e6, Work: 1e12}))
	require.ErrorContains(t, err, "TFLOP")
	_, err = Plan(smallLlama(t), goalWith(Goal{Size: 10e6, Memory: 100e6}))
	require.ErrorContains(t, err, "even sparse fine-tuning")
}

func TestPlanLimitsHugeSizesAndWork(t *testing.T) {
	rounds, err := Plan(smallLlama(t), goalWith(Goal{Size: 500e9, Work: 1e21}))
	require.NoError(t, err)
	for _, s := range slices.Concat(rounds...) {
		require.Less(t, s.Bytes, int64(150e6))
		require.Less(t, s.Steps*s.Batch, 256*10_000)
	}
}

func TestPlanIsSparseOnlyWhileMemoryIsShort(t *testing.T) {
	rounds, err := Plan(smallLlama(t), goalWith(Goal{Size: 10e6, Memory: 1.2e9}))
	require.NoError(t, err)
	require.True(t, rounds[0][0].Sparse)
	require.Less(t, rounds[0][0].Memory, int64(1.2e9))
	require.False(t, rounds[len(rounds)-1][0].Sparse)
}

func TestParentIsChosenByValidationLoss(t *testing.T) {
	results := map[string]Result{"a": {Loss: 3}, "b": {Loss: 1}, "c": {Loss: 2}}
	for rank, want := range []string{"b", "c", "a"} {
		require.Equal(t, want, Stage{From: []string{"a", "b", "c"}, Rank: rank}.Parent(results))
	}
}

func TestSelectionFollowsImportanceAndShape(t *testing.T) {
	c := smallLlama(t)
	var scores []gates
	for slot, s := range subBlocks(c) {
		scores = append(scores, newGates(s.parts))
		for i := range s.parts { // Later blocks and later parts matter less.
			scores[slot][i].Score = float32(s.each) / float32(10+slot/2) / (0.1 + (float32(i)+0.5)/float32(s.parts))
		}
	}
	selected := func(s Shape) model.Config {
		s.Parameters = 60e6
		out := withParts(c, selectParts(c, scores, s))
		require.InDelta(t, 58.5e6, parameters(out), 1.5e6)
		return out
	}
	plain := selected(Shape{})
	require.Greater(t, plain.Width(0).FFN, plain.Width(20).FFN)
	require.Less(t, layers(selected(Shape{Depth: 0.25})), layers(plain))
	require.Less(t, selected(Shape{Attention: 3}).Width(0).FFN, plain.Width(0).FFN)
}

func TestDroppedBlocksKeepThePatternOfAttention(t *testing.T) {
	c := model.Config{Layers: 6, SlidingWindow: 8, WindowEvery: 3}
	require.True(t, keepsPattern(c, []int{0, 1, 2, 4}))
	require.False(t, keepsPattern(c, []int{0, 2, 3, 4, 5}), "full attention comes too early")
	require.False(t, keepsPattern(c, []int{0, 1}), "no block has full attention")
}
