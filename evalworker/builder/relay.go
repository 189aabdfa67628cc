package builder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// ErrStalled reports that the hidden states of the previous block did not arrive in time. The
// caller should free its worker, since that block may be waiting for one.
var ErrStalled = errors.New("builder: the hidden states of the previous block did not arrive")

// longestPoll is the longest pause between two requests for a hidden state.
const longestPoll = 500 * time.Millisecond

// batchesPerWorker keeps a pipeline full: a block must have at least as many batches as there are
// workers behind it, and some more make up for uneven speeds.
const batchesPerWorker = 4

// Relay passes hidden states between the activities of neighboring blocks, through a bank.
type Relay struct {
	payload.Relay
	Edition level.Edition // of the bank
	Bank    *bank.Bank
	States  bank.States
	Note    func(string) // is told what the calibration is doing
}

// Stage returns a slot that calibrates the dense model for the edition, and as a stage of the relay
// if that has workers. It returns s itself if that is a stage already, or if its evaluator does not
// expose its hidden states.
func (r Relay) Stage(s *evaluator.Slot) *evaluator.Slot {
	relayer, ok := s.Evaluator.(evaluator.Relayer)
	if !ok {
		return s
	}
	staged := *s
	staged.Evaluator = stage{s.Evaluator, relayer, r}
	return &staged
}

// stage is an evaluator whose calibration goes through a relay.
type stage struct {
	evaluator.Evaluator
	relayer evaluator.Relayer
	relay   Relay
}

func (s stage) Calibrate(ctx context.Context, windows [][]int32, from, to int,
	visit func(int, []evaluator.Gram) error, through func(int) (model.Variant, error)) error {
	if through != nil {
		return s.Evaluator.Calibrate(ctx, windows, from, to, visit, through)
	}
	r, states := s.relay, s.relay.States
	hooks := evaluator.Relay{LowRank: r.Edition >= level.ThirdEdition}
	if r.Workers == 0 {
		return s.relayer.CalibrateRelayed(ctx, windows, from, to, hooks, visit)
	}
	if r.Bank.HasInputs(from - 1) { // That block has sent all that it will send.
		r.Patience = 0
	}
	tokens := 0
	for _, window := range windows {
		tokens += len(window)
	}
	missing := false
	hooks.BatchTokens = max(1, tokens/(batchesPerWorker*r.Workers))
	hooks.Receive = func(window int, state []float32) error {
		err := r.await(ctx, from, window, func() error { return states.Get(from, window, state) })
		missing = errors.Is(err, bank.ErrNotFound)
		return err
	}
	if !r.Last {
		hooks.Send = func(window int, state []float32) error { return states.Put(to, window, state) }
	}
	hooks.Progress = func(block, done int) {
		r.Note(fmt.Sprintf("block %d, %d of %d windows", block, done, len(windows)))
	}
	err := s.relayer.CalibrateRelayed(ctx, windows, from, to, hooks, visit)
	if !missing {
		return err
	}
	hooks.Receive = nil // Nobody will send the states, so the windows start at block 0.
	return s.relayer.CalibrateRelayed(ctx, windows, from, to, hooks, visit)
}

// await calls get until it finds a state that enters a block. Without patience it calls get once.
func (r Relay) await(ctx context.Context, block, window int, get func() error) error {
	began := time.Now()
	if window == 0 { // It may have to pass the blocks of all other workers first.
		r.Patience *= time.Duration(r.Workers)
	}
	for pause := time.Millisecond; ; pause = min(pause*3/2, longestPoll) {
		err := get()
		if r.Patience == 0 || !errors.Is(err, bank.ErrNotFound) {
			return err
		}
		if time.Since(began) > r.Patience {
			return ErrStalled
		}
		if pause == longestPoll {
			r.Note(fmt.Sprintf("block %d waits for block %d", block, block-1))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}
