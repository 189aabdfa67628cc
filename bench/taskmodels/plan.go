package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/internal/taskmodel"
	"github.com/paretopress/paretopress/model"
)

// plan returns the stages of the experiment. For a baseline, it first writes the model to start from.
func (e *experiment) plan(ctx context.Context) ([][]shrink.Stage, error) {
	goal := e.job.Plan.Goal
	switch e.method {
	case shrink.Importance, shrink.Evolution:
		goal.Search, goal.Size = e.method, goal.Size/2
	case "uncut", "random":
		goal.Size = 1 << 40 // This holds any model, so nothing is pruned.
		if err := e.writeBase(ctx); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("there is no method %q", e.method)
	}
	ck, err := model.Open(e.from)
	if err != nil {
		return nil, err
	}
	defer func() { _ = ck.Close() }() // It is only read.

	// A job also makes a draft and a file of half the size. Their work goes to the other stages.
	var rounds [][]shrink.Stage
	goal.Work = 2 * e.work
	for range 20 {
		if rounds, err = shrink.Plan(ck.Config(), goal); err != nil {
			return nil, err
		}
		rounds = slices.DeleteFunc(rounds[:len(rounds)-1], func(r []shrink.Stage) bool { return r[0].Name == "draft" })
		goal.Work += e.work - shrink.Work(rounds...)
	}
	rounds[0][0].Rate = cmp.Or(e.rate, rounds[0][0].Rate)
	return rounds, nil
}

// writeBase writes the job's model with the task's vocabulary, and randomizes it if the method says so.
func (e *experiment) writeBase(ctx context.Context) error {
	location, err := evaluator.Locate(ctx, e.job.Settings.Model, evaluator.Options{}.WithDefaults().Hub, nil)
	if err != nil {
		return err
	}
	ck, err := model.OpenAny(location)
	if err != nil {
		return err
	}
	defer func() { _ = ck.Close() }() // It is only read.
	base, err := taskmodel.Design(ck, e.set, e.job.Plan.Goal.Size)
	if err != nil {
		return err
	}
	e.from = e.path("base.gguf")
	if err := base.Write(ctx, e.from); err != nil || e.method == "uncut" {
		return err
	}
	e.from = e.path("random.gguf")
	return writeRandom(e.path("base.gguf"), e.from)
}

// writeRandom writes a Llama with random weights and the vocabulary of base, which must be a Llama
// with tied embeddings. With up to 8,000 tokens, it fits into 10 MB in Q8_0.
func writeRandom(base, path string) error {
	const layers, hidden, heads, channels, deviation = 8, 256, 4, 768, 0.03
	ck, err := model.Open(base)
	if err != nil {
		return err
	}
	defer func() { _ = ck.Close() }() // It is only read.
	c := ck.Config()
	for slot := range 2 * c.Layers {
		c.Absent = append(c.Absent, slot >= 2*layers)
	}
	width := c.Width(0)
	c.Hidden, width.Heads, width.KVHeads, width.FFN = hidden, heads, heads, channels
	c.SetWidths(slices.Repeat([]model.Width{width}, c.Layers))

	rng, weights := rand.New(rand.NewPCG(1, 1)), map[string]model.Weights{}
	fill := func(unit string, rows, cols int, mean, deviation float64) {
		m := &model.Matrix{Rows: rows, Cols: cols, Data: make([]float32, rows*cols)}
		for i := range m.Data {
			m.Data[i] = float32(mean + deviation*rng.NormFloat64())
		}
		weights[model.WeightOf(unit)] = m
	}
	fill(c.EmbeddingUnit(), c.Vocab, hidden, 0, 3*deviation) // This makes up for its lower learning rate.
	fill(c.LastNorm(), 1, hidden, 1, 0)
	for _, branch := range c.Branches() {
		fill(branch.Norm, 1, hidden, 1, 0)
		for _, m := range branch.Modules {
			fill(m.Name, m.Rows, m.Cols, 0, deviation)
		}
	}
	random, err := ck.WithWeights(c, weights)
	if err != nil {
		return err
	}
	if err := durable.RemoveAll(path); err != nil {
		return err
	}
	_, err = export.GGUF(path, random, nil, export.GGUFOptions{})
	return err
}
