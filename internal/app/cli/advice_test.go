package cli

import (
	"testing"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/summary"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The advice under a result is more of what ended the search.
func TestFurtherSearch(t *testing.T) {
	for name, c := range map[string]struct {
		job   jobs.Run
		ended string
		want  string
		ok    bool
	}{
		"budget":                    {jobs.Run{Budget: 1000}, "", " --budget 2000", true},
		"budget, with a time":       {jobs.Run{Budget: 1000, Time: time.Hour}, "", " --budget 2000", true},
		"time":                      {jobs.Run{Budget: 1000, Time: time.Hour}, payload.EndedTime, " --time 1h0m0s", true},
		"time, by an older version": {jobs.Run{Budget: jobs.NoBudget, Time: time.Hour}, "", " --time 1h0m0s", true},
		"stopped":                   {jobs.Run{Budget: 1000}, payload.EndedStopped, "", true},
		"no gain":                   {jobs.Run{Budget: 1000}, "further steps would not pay", "", false},
	} {
		got, ok := summary.FurtherSearch(c.job, front.Front{Ended: c.ended, Tokens: 900})
		if got != c.want || ok != c.ok {
			t.Errorf("%s: advice %q, %v", name, got, ok)
		}
	}
}
