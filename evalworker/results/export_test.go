package results

import "github.com/paretopress/paretopress/evalworker/rundir"

// LimitFinal divides a final ask as a run does that may measure on so many tokens.
func LimitFinal(r *rundir.Run, all Final, answers []string, tokens int64) (kept, left Final, groups []int) {
	f := &finalBuilder{run: r, final: all, windows: all.Trials[0].Windows, answers: answers}
	left, groups = f.limit(tokens)
	return f.final, left, groups
}
