package builder

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
)

// Inputs that have taken their share of the disk are used, although there would be no room for them
// a second time.
func TestStoredInputsOnFullDisk(t *testing.T) {
	pool := evaluator.NewPool(evaluator.Options{}.WithDefaults())
	defer pool.Close()
	s, err := pool.Acquire(t.Context(), evaluator.Key{Ref: modeltest.Folder(t)})
	require.NoError(t, err)
	defer pool.Release(s)
	l, err := level.Parse("cd-q4_0")
	require.NoError(t, err)
	b, err := bank.Create(t.TempDir(), bank.Header{Model: "m", Operators: level.VersionsIn(level.SecondEdition, []level.Level{l})})
	require.NoError(t, err)
	defer func() { _ = b.Close() }()
	tokens := func(window ...int32) (n int) {
		require.NoError(t, Calibrate(t.Context(), s, b, [][]int32{window}, 0, 2, func(_ int, grams []evaluator.Gram) error {
			n = grams[0].Tokens
			return nil
		}))
		return n
	}
	require.Equal(t, 4, tokens(1, 2, 3, 4))
	diskOf = func(dir string) (string, int64, bool) { return dir, 0, true }
	defer func() { diskOf = machine.DiskOf }()
	require.Equal(t, 4, tokens(1, 2), "the text was read again")
}
