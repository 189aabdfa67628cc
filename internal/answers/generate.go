// Package answers generates a model's greedy answers, in llama.cpp where it is installed and in the
// built-in engine otherwise. [Score] measures the accuracy of a task model with them, and [Label]
// lets a teacher answer prompts.
package answers

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/internal/fault"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Options say where a model runs and how its answers are scored.
type Options struct {
	Evaluator evaluator.Options // If its Llama is nil, the built-in engine answers.
	Report    payload.Reporter  // It may be nil.
	Command   string            // the line of a fitness command that replaces exact match, or ""
	Limit     time.Duration     // the command's timeout; 0 means 10 minutes
}

// Engine is the name of the runtime in results that llama.cpp has not generated.
const Engine = "the built-in engine"

// request is a prompt with the limits of its answer.
type request struct {
	prompt   []int32
	limit    int                       // tokens, including the end token
	hopeless func(answer []int32) bool // reports whether to give up on an unfinished answer
}

// reply is a generated answer.
type reply struct {
	tokens   []int32 // without the end token
	finished bool    // The model wrote an end token.
}

// generator is a model that is loaded into a runtime.
type generator struct {
	runtime evaluator.Runtime
	name    string
	batch   int // requests that the runtime gets at once
	config  model.Config
	ends    []int32
}

// engineBatch is small because the engine computes all requests of a batch until the last one ends.
const engineBatch = 64

// load loads a model. The caller closes the generator's runtime.
func load(ctx context.Context, ck *model.Checkpoint, o evaluator.Options) (*generator, error) {
	g := &generator{config: ck.Config()}
	err := library.ErrNotFound
	if at := o.Llama; at != nil {
		g.runtime, err = llama.NewRuntime(ctx, llama.Options{Folder: at.Folder, Getenv: at.Getenv}, o.WithDefaults().Threads)
	}
	if err == nil {
		g.name, g.batch = g.runtime.String(), Chunk
	} else if err := cmp.Or(ctx.Err(), checkFallback(g.config, o, err)); err != nil {
		return nil, err
	} else {
		g.runtime, g.name, g.batch = evaluator.EngineRuntime(o), Engine, engineBatch
	}
	if g.ends, err = g.runtime.Load(ctx, ck); err != nil {
		g.runtime.Close()
		return nil, err
	}
	return g, nil
}

// checkFallback returns an error unless the engine may replace llama.cpp, which failed with cause.
func checkFallback(c model.Config, o evaluator.Options, cause error) error {
	switch {
	case o.Llama != nil && o.Llama.Required:
		return cause
	case !evaluator.InEngine(c):
		return fault.Job("the built-in engine does not support %s, and %w", c.Family(), cause)
	}
	return nil
}

// room returns the number of tokens that a prompt and its answer may have together.
func (g *generator) room(r request) int { return g.config.Within(len(r.prompt) + r.limit) }

// fits reports whether a request has a prompt that leaves room for an answer.
func (g *generator) fits(r request) bool { return len(r.prompt) > 0 && g.room(r) > len(r.prompt) }

// generate answers requests in batches of similar length. A prompt that is empty or fills the
// context gets an unfinished reply. report may be nil.
func (g *generator) generate(ctx context.Context, requests []request, report payload.Reporter) ([]reply, error) {
	var order []int
	for i, r := range requests {
		if g.fits(r) {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return len(requests[a].prompt) - len(requests[b].prompt) })
	replies := make([]reply, len(requests))
	progress := payload.Progress{Total: int64(len(order)), Unit: "answers"}
	for batch := range slices.Chunk(order, g.batch) {
		prompts, room := make([][]int32, len(batch)), 0
		for i, at := range batch {
			prompts[i] = requests[at].prompt
			room = max(room, g.room(requests[at]))
		}
		err := g.runtime.Answer(ctx, prompts, room, func(i int, token int32) bool {
			more := g.extend(requests[batch[i]], &replies[batch[i]], token)
			if !more {
				progress.Done++
			}
			if report != nil {
				report(progress)
			}
			return more
		})
		if err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// extend adds a token to a reply, and reports whether the reply goes on.
func (g *generator) extend(r request, to *reply, token int32) bool {
	to.finished = slices.Contains(g.ends, token)
	if to.finished {
		return false
	}
	to.tokens = append(to.tokens, token)
	return len(r.prompt)+len(to.tokens) < g.room(r) && !r.hopeless(to.tokens)
}

// Each timed request counts with its fastest round, since other stages of a job share the machine.
const (
	timedRequests = 15
	timedRounds   = 3
	timingLimit   = 2 * time.Second // No further round begins after this time.
)

// medianTime returns the median time from a prompt to the end of its answer, for one request at a
// time. It returns 0 if no prompt fits the context.
func (g *generator) medianTime(ctx context.Context, requests []request) (time.Duration, error) {
	var timed []request
	room := 0 // With the same room for all requests, llama.cpp keeps its context as a server does.
	for _, r := range requests {
		if len(timed) < timedRequests && g.fits(r) {
			timed = append(timed, r)
			room = max(room, g.room(r))
		}
	}
	if len(timed) == 0 {
		return 0, nil
	}
	times := slices.Repeat([]time.Duration{math.MaxInt64}, len(timed))
	total := machine.Stopwatch()
	for round := 0; round == 0 || round < timedRounds && total() < timingLimit; round++ {
		for i, r := range timed {
			var answer reply
			more := func(_ int, token int32) bool { return g.extend(r, &answer, token) }
			elapsed := machine.Stopwatch()
			if err := g.runtime.Answer(ctx, [][]int32{r.prompt}, room, more); err != nil {
				return 0, err
			}
			times[i] = min(times[i], elapsed())
		}
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}
