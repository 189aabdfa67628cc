package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/model"
)

// TestFoldChangesNothing folds scales into every norm that takes any. A reader of a norm that
// Foldable forgets would change the predictions.
func TestFoldChangesNothing(t *testing.T) {
	eachFamily(t, func(t *testing.T, ck *model.Checkpoint, windows [][]int32) {
		fold := model.Fold{}
		for norm := range ck.Config().Foldable() {
			fold[norm] = map[int]int{1: 1, 6: model.MostFolded}
		}
		require.NotEmpty(t, fold)
		parsed, err := model.ParseFold(fold.String())
		require.NoError(t, err)
		view, err := ck.WithFold(parsed)
		require.NoError(t, err)
		for _, numerics := range []Numerics{Exact, Fast} {
			source, folded := loaded(t, ck, Options{Threads: 1, Numerics: numerics}), loaded(t, view, Options{Threads: 1, Numerics: numerics})
			require.Equal(t, score(t, source, windows, nil, nil), score(t, folded, windows, nil, nil))
			before, err := source.NormSquares(t.Context(), windows[0])
			require.NoError(t, err)
			after, err := folded.NormSquares(t.Context(), windows[0])
			require.NoError(t, err)
			for norm := range fold {
				require.Equal(t, []float64{before[norm][0], before[norm][1] / 4}, after[norm][:2], norm)
			}
		}
	})
}
