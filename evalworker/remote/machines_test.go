package remote

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestFairShare checks that a worker takes as much of a batch as its speed allows.
func TestFairShare(t *testing.T) {
	s, err := store.Open(t.Context(), t.TempDir(), nil)
	require.NoError(t, err)
	w := NewLink(host.New(evaluator.Options{}))
	defer w.Close()
	defer func() { require.NoError(t, w.host.Close()) }()
	require.Equal(t, 8, w.BatchPart(8), "without a store")
	w.Connect(&Config{Store: s, Cache: t.TempDir()})
	require.NoError(t, s.Put(t.Context(), machinesPrefix+"other", durable.EncodeJSON(announcement{payload.Machine{Speed: 1000}, time.Now().UnixNano()})))
	for _, c := range []struct{ speed, want int }{{0, 8}, {1100, 8}, {800, 8}, {500, 4}, {10, 1}} {
		w.rate.Store(int64(c.speed))
		require.Equal(t, c.want, w.BatchPart(8), "at %d tokens a second", c.speed)
	}
}
