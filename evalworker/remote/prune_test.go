package remote

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/store"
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
		"too young":          {Pruning{Before: old}, nil},
		"old enough":         {Pruning{Before: now}, []string{"runs/a", "journals/a/0", "objects/file", "banks/1/x"}},
		"started again":      {Pruning{Before: now, Running: []string{"done"}}, nil},
		"another job runs":   {Pruning{Before: now, Running: []string{"training"}}, []string{"runs/a", "journals/a/0"}},
		"a job is given up":  {Pruning{Before: old, Drop: []string{"failed"}}, []string{"runs/b", "journals/b/0"}},
		"nothing unfinished": {Pruning{Before: now, Drop: []string{"failed"}}, []string{"runs/a", "runs/b", "journals/a/0", "journals/b/0", "objects/file", "objects/model", "banks/1/x", "banks/2/x", "scores/s", "objects/parcel"}},
	} {
		r := v.Plan(test.Pruning)
		require.Equal(t, test.want, slices.Concat(r.rounds[0], r.rounds[1]), name)
	}
}
