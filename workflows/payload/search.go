package payload

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/paretopress/paretopress/objective"
)

// Take records what a step reports about the search, elapsed after the search began.
func (s *State) Take(adv AdvanceResult, elapsed time.Duration) {
	s.Generation, s.Stage, s.Tokens = adv.Generation, adv.Stage, adv.Tokens
	if s.Time > 0 {
		s.Elapsed = elapsed
	}
	s.Best, s.BestBytes, s.Fitness, s.Ended = adv.Best, adv.BestBytes, adv.Fitness, adv.Ended
	s.Candidates = cmp.Or(adv.Asked, s.Candidates+int64(adv.Candidates)) // older workers leave Asked out
	s.Machines = adv.Machines
	s.Front = adv.Front[:min(len(adv.Front), FrontRows)]
}

// Progress returns how far the search had come at its last step: in tokens of a budget or, if more
// of its time has passed than of that, in seconds. The note has the best KL and the counters. The
// terminal, the Temporal UI and the library all show this, so that they agree.
func (s State) Progress(budget int64) Progress {
	p := Progress{Done: s.Tokens, Total: budget, Unit: "tokens"}
	if s.Time > 0 && s.Elapsed.Seconds()/s.Time.Seconds() >= float64(s.Tokens)/float64(max(1, budget)) {
		p = Progress{Done: int64(min(s.Elapsed, s.Time).Seconds()), Total: int64(math.Ceil(s.Time.Seconds())), Unit: "seconds"}
	}
	if !objective.Fitness(s.Fitness).OnText() {
		p.Note = fmt.Sprintf("best %s %.5g, ", s.Fitness, s.Best)
	} else if s.Best > 0 {
		if p.Note = fmt.Sprintf("best KL %.3g", s.Best); s.Fitness != "" {
			p.Note = fmt.Sprintf("best NLL %.4f", s.Best)
		}
		if s.BestBytes > 0 {
			p.Note += fmt.Sprintf(" at %.2f MB", float64(s.BestBytes)/1e6)
		}
		p.Note += " on fixed windows, "
	}
	p.Note += fmt.Sprintf("%d candidates", s.Candidates)
	if s.Failed > 0 {
		p.Note += fmt.Sprintf(" (%d failed)", s.Failed)
	}
	p.Note += strings.TrimSpace(fmt.Sprintf(", generation %d %s", s.Generation, s.Stage))
	return p
}

// Line returns [State.Progress] as a line of text, with the reason if the search has ended early.
func (s State) Line(budget int64) string {
	p := s.Progress(budget)
	line := fmt.Sprintf("%d %%, %d of %d %s, %s", p.Percent(), p.Done, p.Total, p.Unit, p.Note)
	if s.Ended != "" {
		line += "; " + WhyEnded(s.Ended)
	}
	return line
}

// Percent returns the share of the work that is done, from 0 to 100 and rounded down; 0 while the
// total is not known.
func (p Progress) Percent() int64 { return 100 * min(p.Done, p.Total) / max(1, p.Total) }

// WhyEnded returns a reason for the end of a search, such as [EndedTime], in words for people. The
// reasons themselves are stored in folders and histories, and cannot be reworded.
func WhyEnded(reason string) string {
	switch reason {
	case "":
		return EndedBudget
	case EndedSmallBudget:
		return "the budget is too small to compare candidates, so the result was selected by estimated KL cost"
	case EndedTime:
		return "the time limit was reached"
	case EndedQuick:
		return "only the initial result was requested"
	case EndedPrices:
		return "no other configuration is expected to be better"
	}
	return reason
}
