package remote

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/store"
)

// TestTrim checks that the cache of copies stays within its limit, but for what is in use.
func TestTrim(t *testing.T) {
	cache := t.TempDir()
	w := NewLink(host.New(evaluator.Options{}))
	defer w.Close()
	open, err := w.host.OpenBank(filepath.Join(cache, "banks", "open"), bank.Header{Model: "m"})
	require.NoError(t, err)
	header, _, err := durable.DiskUse(open.Dir())
	require.NoError(t, err)
	age := map[string]time.Duration{"models/old": 5 * time.Hour, "runs/older": 9 * time.Hour, "banks/open": 10 * time.Hour, "banks/new": time.Minute, "models/mid": 3 * time.Hour}
	age["brought/needed"] = 20 * time.Hour
	needed := func(dir string) bool { return filepath.Base(dir) == "needed" }
	for name, ago := range age {
		dir := filepath.Join(cache, name)
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), make([]byte, 100), 0o644))
		require.NoError(t, os.Chtimes(dir, time.Now().Add(-ago), time.Now().Add(-ago)))
	}
	s, err := store.Open(context.Background(), t.TempDir(), nil)
	require.NoError(t, err)
	w.Connect(&Config{Store: s, Cache: cache, Limit: 400 + header, Needed: needed})
	require.NoError(t, w.trimCache())
	require.NoError(t, w.host.Close())
	require.DirExists(t, filepath.Join(cache, "brought", "needed"))
	for name, want := range map[string]bool{"models/old": false, "runs/older": false, "banks/open": true, "banks/new": true, "models/mid": true} {
		_, err := os.Stat(filepath.Join(cache, name))
		require.Equal(t, want, err == nil, name)
	}
}
