package llama

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// TestSmallerModels drops a layer of every family and narrows the rest. llama.cpp must score the
// candidate and its GGUF file as the engine scores the candidate.
func TestSmallerModels(t *testing.T) {
	try := Trier(Options{Folder: llamatest.Libraries(t)})
	for _, family := range modeltest.Checkpoints() {
		t.Run(family.Name, func(t *testing.T) {
			p, dir := pool(t), family.Write(t)
			source, tokens := acquire(t, p, evaluator.Key{Ref: dir}), 40
			if c := source.Config(); c.SlidingWindow > 0 && !c.NormAfter { // llama.cpp ignores this window.
				tokens = min(tokens, c.SlidingWindow)
			}
			windows := text(tokens)
			nll := func(s *evaluator.Slot, levels level.Assignment) float64 {
				outcome := scores(t, s, windows, levels)[0]
				require.NoError(t, outcome.Err)
				return outcome.Windows[0].NLL / float64(tokens-1)
			}
			levels := smallerLevels(t, source.Config())
			variant, err := source.Variant(levels, nil)
			require.NoError(t, err)
			file := filepath.Join(t.TempDir(), "smaller.gguf")
			_, err = export.GGUF(file, source.Checkpoint, variant, export.GGUFOptions{})
			require.NoError(t, err)

			want := nll(source, levels)
			assert.InEpsilon(t, want, nll(acquire(t, p, evaluator.Key{Ref: file}), nil), 2e-4, "the file in the engine")
			_, got, err := try(t.Context(), file, windows[0], 1)
			require.NoError(t, err)
			assert.InEpsilon(t, want, got, 3e-3, "the file in llama.cpp")
			inLlama := acquire(t, p, evaluator.Key{Ref: dir, Evaluator: Name, Numerics: evaluator.MustParseNumerics(jobs.NumericsFast)})
			assert.InEpsilon(t, want, nll(inLlama, levels), 3e-3, "the candidate in llama.cpp")
		})
	}
}

// smallerLevels returns a candidate of the width space that drops the first unit that it can, and
// narrows all that it can by a level.
func smallerLevels(t *testing.T, c model.Config) level.Assignment {
	t.Helper()
	s, _, err := space.Build(c, jobs.Run{Space: jobs.SpaceWidth, Groups: []int{1}}, space.Sizes{})
	if err != nil {
		require.ErrorContains(t, err, "--groups")
		s, _, err = space.Build(c, jobs.Run{Space: jobs.SpaceWidth}, space.Sizes{})
	}
	require.NoError(t, err)
	candidate := make(search.Candidate, len(s.Units))
	for u, unit := range s.Units {
		if len(unit.Levels) > 1 && unit.Levels[1].Name != search.LevelDrop {
			candidate[u] = 1
		}
	}
	if u := slices.IndexFunc(s.Units, func(u search.Unit) bool { return u.Level(search.LevelDrop) > 0 }); u >= 0 {
		candidate[u] = s.Units[u].Level(search.LevelDrop)
	}
	var config strings.Builder
	require.NoError(t, s.WriteConfig(&config, candidate))
	levels, err := level.ParseConfig("levels", []byte(config.String()), c, nil)
	require.NoError(t, err)
	require.NotEmpty(t, levels)
	return levels
}
