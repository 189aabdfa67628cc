package bank

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatesStayUntilTheirBlockIsRemoved(t *testing.T) {
	for _, shared := range []bool{false, true} {
		b, remote := create(t, t.TempDir()), objects{}
		b.Exchange(remote, true)
		states, got := b.States(shared), make([]float32, 2)
		require.NoError(t, states.Put(1, 0, []float32{1, 2}))
		require.NoError(t, states.Put(2, 0, []float32{3, 4}))
		require.Equal(t, shared, len(remote) > 0, "whether the states are in the remote")
		require.NoError(t, b.Verify(t.Context(), nil))

		require.NoError(t, states.RemoveBlock(1))
		require.ErrorIs(t, states.Get(1, 0, got), ErrNotFound)
		require.NoError(t, states.Get(2, 0, got))
		require.Equal(t, []float32{3, 4}, got)

		require.NoError(t, states.RemoveAll())
		require.ErrorIs(t, states.Get(2, 0, got), ErrNotFound)
	}
}

func TestDamagedStateIsRemoved(t *testing.T) {
	b, remote := create(t, t.TempDir()), objects{}
	b.Exchange(remote, true)
	states := b.States(true)
	require.NoError(t, states.Put(1, 0, []float32{1, 2}))
	remote[stateObject(1, 0)][0]++
	require.ErrorIs(t, states.Get(1, 0, make([]float32, 2)), ErrNotFound)
	require.Empty(t, remote)
}
