package llama

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/llama"
)

// Models are timed in turns, one token each in a round, since other work slows a machine down for
// seconds at a time: it then slows them all alike. The rounds end early once they have taken
// enough.
const (
	leastRounds = 8
	mostRounds  = 40
	enough      = 5 * time.Second
)

// After them each model reads prompts.
const (
	promptTokens = 32
	promptRounds = 2
)

// steady is the most by which undisturbed rounds differ: the upper quartile of their times over the
// lower one.
const steady = 1.25

// leastShare is the share of the time that undisturbed threads are on a processor.
const leastShare = 0.75

// turn is a model that is timed.
type turn struct {
	depth  int         // tokens that it reads beforehand, in place of prompts
	model  int         // its number in the child
	length int         // tokens so far
	time   device.Rate // the result, in nanoseconds a token
}

// enter sets the loaded model aside for a turn.
func (s *Stopwatch) enter(ctx context.Context, t *turn) error {
	err := s.runtime.child.Call(ctx, llama.MethodAside, t.depth+promptRounds*promptTokens+mostRounds+1, &t.model)
	for err == nil && t.length < t.depth {
		_, err = s.add(ctx, t, min(t.depth-t.length, llama.RowsAtOnce))
	}
	if err == nil { // the first token allocates
		_, err = s.add(ctx, t, 1)
	}
	return err
}

// add adds tokens to a model's text and returns the nanoseconds of each.
func (s *Stopwatch) add(ctx context.Context, t *turn, tokens int) (float64, error) {
	var took llama.Took
	err := s.runtime.child.Call(ctx, llama.MethodTime, llama.TimeArgs{Model: t.model, At: t.length, Tokens: tokens}, &took)
	t.length += tokens
	s.took = llama.Took{Wall: s.took.Wall + took.Wall, Processor: s.took.Processor + took.Processor}
	return float64(max(1, took.Wall)) / float64(tokens), err
}

// inTurns times models that have been entered, and reports whether the machine was busy.
func (s *Stopwatch) inTurns(ctx context.Context, turns []*turn, progress func(round int)) (busy bool, err error) {
	var rounds [][]float64
	for began := time.Now(); len(rounds) < mostRounds && (len(rounds) < leastRounds || time.Since(began) < enough); {
		progress(len(rounds))
		round := make([]float64, len(turns))
		for i, t := range turns {
			if round[i], err = s.add(ctx, t, 1); err != nil {
				return false, err
			}
		}
		rounds = append(rounds, round)
	}
	times, busy := undisturbed(rounds)
	for i, t := range turns {
		t.time = device.Rate{Decode: times[i], Prefill: math.Inf(1)}
	}
	for range promptRounds {
		for _, t := range turns {
			if t.depth > 0 {
				continue
			}
			each, err := s.add(ctx, t, promptTokens)
			if err != nil {
				return false, err
			}
			t.time.Prefill = min(t.time.Prefill, each)
		}
	}
	// Other programs that never pause slow all rounds alike, but take the processors from the
	// threads.
	share := float64(s.took.Processor) / float64(s.took.Wall) / float64(s.runtime.threads)
	return busy || !s.runtime.device.GPU && share > 0 && share < leastShare, nil
}

// undisturbed returns the time of each model from its times by round: its median share of a round,
// of a round that takes the lower quartile of their times. Other work only ever adds time.
func undisturbed(rounds [][]float64) (times []float64, busy bool) {
	totals := make([]float64, len(rounds))
	for r, round := range rounds {
		for _, t := range round {
			totals[r] += t
		}
	}
	n, sorted := len(rounds), slices.Sorted(slices.Values(totals))
	for i := range rounds[0] {
		shares := make([]float64, n)
		for r, round := range rounds {
			shares[r] = round[i] / totals[r]
		}
		slices.Sort(shares)
		times = append(times, shares[n/2]*sorted[n/4])
	}
	return times, sorted[3*n/4] > steady*sorted[n/4]
}
