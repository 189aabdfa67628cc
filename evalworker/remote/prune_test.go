package remote

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestPlan(t *testing.T) {
	now := time.Now()
	old := now.Add(-time.Hour)
	v := Inventory{Holders: []Holder{
		{ID: "done", Done: true, Changed: old, own: []string{"journals/a/", "runs/a"}, needs: []string{"objects/file", "objects/model", "banks/1/"}},
		{ID: "failed", Changed: old, own: []string{"journals/b/", "runs/b"}, needs: []string{"objects/model", "banks/2/"}},
	}}
	for _, name := range []string{"paretopress.json", "notes/mine", "runs/a", "runs/b", "journals/a/0", "journals/b/0", "objects/file", "objects/model", "banks/1/x", "banks/2/x", "banks/3/x", "scores/s"} {
		v.entries = append(v.entries, store.Entry{Name: name, Bytes: 2 * smallObject, Written: old})
	}
	v.entries = append(v.entries, store.Entry{Name: "objects/parcel", Bytes: 1, Written: old}, store.Entry{Name: "banks/3/y", Written: now})
	for name, test := range map[string]struct {
		Pruning
		want []string
	}{
		"too young":   {Pruning{Before: old}, nil},
		"old enough":  {Pruning{Before: now}, []string{"runs/a", "journals/a/0", "objects/file", "banks/1/x"}},
		"wanted here": {Pruning{Before: now, Wanted: Wanted{Jobs: []string{"done"}}}, nil},
		"its bank is wanted": {Pruning{Before: now, Wanted: Wanted{Banks: []string{"1"}}},
			[]string{"runs/a", "journals/a/0", "objects/file"}},
		"started again":      {Pruning{Before: now, Running: []string{"done"}}, nil},
		"another job runs":   {Pruning{Before: now, Running: []string{"training"}}, []string{"runs/a", "journals/a/0"}},
		"a job is given up":  {Pruning{Before: old, Drop: []string{"failed"}}, []string{"runs/b", "journals/b/0"}},
		"nothing unfinished": {Pruning{Before: now, Drop: []string{"failed"}}, []string{"runs/a", "runs/b", "journals/a/0", "journals/b/0", "objects/file", "objects/model", "banks/1/x", "banks/2/x", "scores/s", "objects/parcel"}},
	} {
		r := v.Plan(test.Pruning)
		require.Equal(t, test.want, slices.Concat(r.rounds[0], r.rounds[1]), name)
	}
}

// TestSubmitWhilePruning hands a job over between the plan of a pruning and its removal, when the
// job's text is an old object that nobody needs.
func TestSubmitWhilePruning(t *testing.T) {
	defer func(was time.Duration) { leaseTime = was }(leaseTime)
	leaseTime = 6 * time.Second
	ctx, dir, text := t.Context(), t.TempDir(), filepath.Join(t.TempDir(), "text")
	operator, user := linkTo(t, dir).config, linkTo(t, dir)
	require.NoError(t, durable.Write(text, []byte("text")))
	digest, err := user.config.upload(ctx, text)
	require.NoError(t, err)
	job := jobs.Run{Text: text}
	job.SetDefaults()
	submitted := make(chan error, 1)
	require.NoError(t, operator.Exclusively(ctx, func(held context.Context) error {
		v, err := operator.Inventory(held)
		require.NoError(t, err)
		r := v.Plan(Pruning{Before: time.Now().Add(time.Hour)})
		require.Equal(t, 1, r.Objects)
		go func() {
			_, err := user.Submit(ctx, "id", "", job, payload.Tuning{})
			submitted <- err
		}()
		require.Never(t, func() bool { return len(submitted) > 0 }, time.Second, 10*time.Millisecond)
		return operator.Remove(held, r)
	}))
	require.NoError(t, <-submitted)
	_, err = operator.Store.Object(ctx, digest)
	require.NoError(t, err)

	leaseTime = 60 * time.Millisecond
	require.NoError(t, operator.Store.Put(ctx, leasesPrefix+"killed", []byte("x")))
	_, err = user.Submit(ctx, "other", "", job, payload.Tuning{})
	require.NoError(t, err, "the lease of a pruning that was killed runs out")
	require.ErrorIs(t, operator.renewLease(ctx, leasesPrefix+"slept", time.Now().Add(-leaseTime)), errLeaseLost)
}
