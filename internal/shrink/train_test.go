package shrink

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// lookup is a task whose answer follows from the first token of the prompt.
type lookup struct{}

func (lookup) Sizes() (training, validation int) { return 64, 8 }

func (lookup) Training(i int, _ *rand.Rand) ([]int32, int) {
	return []int32{40 + int32(i%4), 50 + int32(i%7), 10, 70 + int32(i%4), 2}, 3
}

func (l lookup) Validation(i int) ([]int32, int) { return l.Training(i, nil) }

func open(t *testing.T, path string) *model.Checkpoint {
	ck, err := model.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

// filesFor converts a model to the GGUF file that a stage starts from.
func filesFor(t *testing.T, path string) Files {
	dir := t.TempDir()
	f := Files{filepath.Join(dir, "start.gguf"), filepath.Join(dir, "out.gguf"), filepath.Join(dir, "checkpoint")}
	_, err := export.GGUF(f.Start, open(t, path), nil, export.GGUFOptions{})
	require.NoError(t, err)
	return f
}

func pruningStage(shape Shape) Stage {
	return Stage{Shape: shape, Steps: leastPruning + 20, Pruning: leastPruning, Cooling: 20, Batch: 4, Rate: 0.02}
}

func trainerOf(t *testing.T, path string, s Stage) *trainer {
	tr, err := newTrainer(open(t, path), s, lookup{}, Options{Threads: 1})
	require.NoError(t, err)
	t.Cleanup(tr.close)
	return tr
}

func validated(t *testing.T, tr *trainer) Result {
	r, err := tr.validate(t.Context())
	require.NoError(t, err)
	return r
}

func TestEveryFamilyShrinksAndLearns(t *testing.T) {
	families := modeltest.Checkpoints()
	if testing.Short() {
		families = families[:1]
	}
	for _, family := range families {
		t.Run(family.Name, func(t *testing.T) {
			f := filesFor(t, family.Write(t))
			original := trainerOf(t, f.Start, Stage{Batch: 8})
			before := validated(t, original)
			shape := Shape{Parameters: before.Parameters * 3 / 4}
			after, err := Train(t.Context(), pruningStage(shape), lookup{}, f, Options{Threads: 2})
			require.NoError(t, err)
			require.Less(t, after.Parameters, before.Parameters)
			require.LessOrEqual(t, after.Parameters, max(shape.Parameters, smallest(original.config)))
			require.Less(t, after.Loss, before.Loss*0.8)

			written := validated(t, trainerOf(t, f.Out, Stage{Batch: 8}))
			require.Equal(t, after.Parameters, written.Parameters)
			require.InDelta(t, after.Loss, written.Loss, 0.02)
		})
	}
}

func TestRemovingClosedPartsKeepsPredictions(t *testing.T) {
	f := filesFor(t, model.Builtin)
	for _, sparse := range []bool{false, true} {
		tr := trainerOf(t, f.Start, Stage{Steps: 100, Pruning: 100, Batch: 4, Rate: 0.02, Sparse: sparse})
		require.NoError(t, tr.step(t.Context()))
		tr.hidden().keepBest(224)
		for slot, parts := range map[int]int{0: 1, 1: 64, 4: 0, 5: 0, 6: 0} {
			tr.gates[slot].keepBest(parts)
		}
		for range fadeSteps {
			for _, all := range tr.gates {
				all.move()
			}
		}
		before := validated(t, tr)
		require.NoError(t, tr.removeClosed())
		after := validated(t, tr)
		require.Equal(t, []int{5, 224}, []int{after.Layers, after.Hidden})
		require.InEpsilon(t, before.Loss, after.Loss, 2e-3)
	}
}

func TestInterruptionsAndThreadsDoNotChangeTheFile(t *testing.T) {
	if testing.Short() {
		t.Skip("four trainings take minutes under the race detector")
	}
	for _, sparse := range []bool{false, true} {
		f, s := filesFor(t, model.Builtin), pruningStage(Shape{Parameters: 800e3, Hidden: 192})
		s.Sparse = sparse
		require.NoError(t, os.WriteFile(f.Checkpoint, []byte("damaged"), 0o600))
		result, err := Train(t.Context(), s, lookup{}, f, Options{Threads: 1})
		require.NoError(t, err)
		require.Less(t, result.Loss, 3.0)
		require.Equal(t, 192, open(t, f.Out).Config().Hidden)
		want, err := os.ReadFile(f.Out)
		require.NoError(t, err)

		f = filesFor(t, model.Builtin)
		ctx, cancel := context.WithCancel(t.Context())
		steps := 0
		o := Options{Threads: 3, Progress: func(int, int, string) {
			if steps++; steps == leastPruning-6 {
				cancel()
			}
		}}
		_, err = Train(ctx, s, lookup{}, f, o)
		require.ErrorIs(t, err, context.Canceled)
		_, err = Train(t.Context(), s, lookup{}, f, o)
		require.NoError(t, err)
		require.Equal(t, s.Steps, steps, "no step is repeated")
		got, err := os.ReadFile(f.Out)
		require.NoError(t, err)
		require.True(t, string(want) == string(got), "the files differ")
	}
}
