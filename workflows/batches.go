package workflows

import (
	"cmp"
	"fmt"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// batches scores the candidates of asks on the evaluation queue, one ask at a time.
type batches struct {
	folder          string
	shared          string // see [payload.PrepareResult]
	tuning          payload.Tuning
	paused, stopped func() bool   // requested by the user
	done, total     int           // batches of the current ask: scored, all
	longest         time.Duration // that one of them took its worker
}

// run scores every batch of an ask. complete is false if the user stopped the run first.
//
// A pause or a stop takes effect at once: batches in flight are cancelled, which loses at most the
// candidate that each is working on, because scores are stored one by one; after a pause the
// unfinished batches are sent again.
func (b *batches) run(ctx workflow.Context, ask, label string, ranges [][2]int) (sum payload.EvaluateResult, complete bool, err error) {
	b.done, b.total, b.longest = 0, len(ranges), 0
	todo := make([]int, len(ranges))
	for i := range todo {
		todo[i] = i
	}
	for len(todo) > 0 {
		if err := b.waitResumed(ctx); err != nil || b.stopped() {
			return sum, false, err
		}
		todo, err = b.round(ctx, ask, label, ranges, todo, &sum)
		if err != nil {
			return sum, false, err
		}
	}
	return sum, true, nil
}

// build builds the levels that the candidates [from,to) of an ask lack, or all if only is zero. A
// pause or a stop takes effect at once, as in run; levels are stored one by one.
func (b *batches) build(ctx workflow.Context, ask string, only [2]int, label string, ranges [][2]int) (complete bool, err error) {
	if len(ranges) == 0 {
		return true, nil
	}
	for {
		if err := b.waitResumed(ctx); err != nil || b.stopped() {
			return false, err
		}
		interrupted, err := interruptible(ctx, b.interrupted, func(ctx workflow.Context) error {
			_, err := build(ctx, b.tuning, label+" levels", ranges, payload.BuildLevelsInput{Folder: b.folder, Ask: ask, Candidates: only, Shared: b.shared})
			return err
		})
		if !interrupted || !temporal.IsCanceledError(err) || ctx.Err() != nil {
			return err == nil, err
		}
	}
}

// interrupted reports whether the user wants the work in flight to end.
func (b *batches) interrupted() bool { return b.paused() || b.stopped() }

// waitResumed blocks while the run is paused and not stopped.
func (b *batches) waitResumed(ctx workflow.Context) error {
	return flow.Await(ctx, func() bool { return !b.paused() || b.stopped() })
}

// round sends the batches todo, waits until all are scored, one fails for good, or the user
// interrupts, and returns the batches to be sent again.
func (b *batches) round(ctx workflow.Context, ask, label string, ranges [][2]int, todo []int, sum *payload.EvaluateResult) (again []int, err error) {
	flight, cancel := flow.WithCancel(ctx)
	defer cancel()
	left := len(todo)
	for _, i := range todo {
		flow.Go(flight, func(ctx workflow.Context) {
			summary := fmt.Sprintf("%s batch %d/%d", label, i+1, len(ranges))
			res, e := b.evaluate(ctx, ask, summary, ranges[i][0], ranges[i][1])
			switch {
			case e == nil:
				b.done++
				b.longest = max(b.longest, time.Duration(res.Seconds*float64(time.Second)))
				sum.Add(res)
			case temporal.IsCanceledError(e) || ctx.Err() != nil: // interrupted, whatever the error
				again = append(again, i)
			case err == nil:
				err = e
			}
			left--
		})
	}
	// The error of a cancelled ctx is handled below, once the batches in flight have ended.
	_ = flow.Await(ctx, func() bool { return left == 0 || err != nil || b.interrupted() })
	cancel()
	awaitEnd(ctx, func() bool { return left == 0 })
	return again, cmp.Or(ctx.Err(), err)
}

// evaluate scores the candidates [from,to) of an ask. If their workers keep dying it halves the
// batch until the candidate at fault is alone, and records that one as failed, so that one
// candidate cannot end a run.
func (b *batches) evaluate(ctx workflow.Context, ask, summary string, from, to int) (payload.EvaluateResult, error) {
	in := payload.EvaluateInput{Folder: b.folder, Ask: ask, From: from, To: to, Shared: b.shared}
	attempts := b.tuning.WithDefaults().Attempts
	if to-from == 1 {
		attempts *= 2 // workers may have been killed for other reasons
	}
	out, err := b.soonest(ctx, summary, attempts, in)
	for err == nil && out.Next > in.From {
		in.From = out.Next
		var rest payload.EvaluateResult
		rest, err = b.soonest(ctx, summary+" (the rest)", attempts, in)
		out.Add(rest)
		out.Next = rest.Next
	}
	switch {
	case err == nil || ctx.Err() != nil || temporal.IsCanceledError(err) || !blamesCandidates(err):
		return out, err
	case to-from == 1:
		flow.Warn(ctx, fmt.Sprintf("candidate %d of %s is recorded as failed", from, ask), err)
		in.MarkFailed = true
		return do[payload.EvaluateResult](ctx, b.tuning, ActivityEvaluate, summary+" (mark failed)", in)
	}
	flow.Warn(ctx, fmt.Sprintf("the batch [%d,%d) of %s is halved", from, to, ask), err)
	mid := from + (to-from)/2
	out, err = b.evaluate(ctx, ask, summary, from, mid)
	if err != nil {
		return out, err
	}
	rest, err := b.evaluate(ctx, ask, summary, mid, to)
	out.Add(rest)
	return out, err
}

// Patience with a worker that holds the others up: so many times as long as any other batch took,
// and at least so long.
const (
	patienceFactor = 3
	leastPatience  = 30 * time.Second
)

// soonest scores a batch. Workers that share a store go on with what others have begun. So when
// most batches are done and this one takes much longer than any of them, on a slow or frozen
// machine, it is sent to a second worker as well, and the first to end wins.
func (b *batches) soonest(ctx workflow.Context, summary string, attempts int, in payload.EvaluateInput) (out payload.EvaluateResult, err error) {
	if in.Shared == "" {
		return attempt[payload.EvaluateResult](ctx, b.tuning, ActivityEvaluate, summary, attempts, in)
	}
	both, cancel := flow.WithCancel(ctx)
	defer cancel() // the slower one, which nobody waits for
	running, won := 0, false
	try := func(ctx workflow.Context, summary string) {
		running++
		res, e := attempt[payload.EvaluateResult](ctx, b.tuning, ActivityEvaluate, summary, attempts, in)
		running--
		switch {
		case won:
		case e == nil:
			out, err, won = res, nil, true
		case err == nil:
			err = e
		}
	}
	ended := func() bool { return won || running == 0 }
	flow.Go(both, func(ctx workflow.Context) { try(ctx, summary) })
	flow.Go(both, func(ctx workflow.Context) {
		if flow.Await(ctx, func() bool { return ended() || 4*b.done >= 3*b.total }) != nil || ended() {
			return
		}
		if flow.Sleep(ctx, max(leastPatience, patienceFactor*b.longest)) == nil && !ended() {
			try(ctx, summary+" (again, its worker is slow)")
		}
	})
	awaitEnd(ctx, func() bool { return running > 0 })
	awaitEnd(ctx, ended)
	return out, err
}
