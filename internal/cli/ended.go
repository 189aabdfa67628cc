package cli

import (
	"fmt"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// endOf returns why the search of a run ended.
func endOf(job jobs.Run, front front.Front) string {
	switch {
	case front.Ended != "":
		return front.Ended
	case job.Budget >= jobs.NoBudget: // a front of an earlier version, which did not say so
		return payload.EndedTime
	}
	return payload.EndedBudget
}

// furtherSearch returns the flags that let the search of a run go on, which depend on what ended
// it. ok is false if it has nothing left to find.
func furtherSearch(job jobs.Run, front front.Front) (flags string, ok bool) {
	switch endOf(job, front) {
	case payload.EndedBudget:
		return fmt.Sprintf(" --budget %d", 2*max(job.Budget, front.Tokens)), true
	case payload.EndedTime:
		return fmt.Sprintf(" --time %v", job.Time), true // as long again
	case payload.EndedStopped:
		return "", true
	case payload.EndedPrices: // more time buys more text to refine on
		return fmt.Sprintf(" --time %v", max(time.Hour, 4*job.Time)), true
	}
	return "", false
}
