package price

import (
	"context"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/model"
)

// A group is scored on the first groupTokens tokens of groupWindows windows.
const (
	groupWindows = 2
	groupTokens  = 64
)

// leastKL is the smallest KL divergence, in nats, that float32 logits can show.
const leastKL = 1e-7

// members returns the matrices that are quantized and affect predictions, without their errors.
func (s *Sampler) members(c model.Config) (members []member) {
	idle := c.Idle()
	for _, m := range c.Matrices() {
		if !s.pricings[m.Name].base.Dense() && !idle[m.Name] {
			members = append(members, member{Module: m})
		}
	}
	return members
}

// membersWithErrors returns the members whose outputs change at their base level.
func (s *Sampler) membersWithErrors(c model.Config) (members []member, err error) {
	for _, m := range s.members(c) {
		costs, err := s.bank.Costs(errorsText(s.run), m.Name)
		if err != nil {
			return nil, err
		}
		m.outputError = costs[s.pricings[m.Name].base.String()].Error
		if m.outputError > 0 {
			members = append(members, m)
		}
	}
	return members, nil
}

// scoreGroups estimates the KL divergence that each matrix causes at its base level, and stores it
// in the bank.
func (c *costMeasurer) scoreGroups(ctx context.Context, text Text) error {
	members, err := c.sampler.membersWithErrors(c.slot.Config())
	if err != nil {
		return err
	}
	c.progress.Total = int64(groupMeasurements(members))
	scorer := groupScorer{costMeasurer: c, text: text.Digest, windows: methodOf(c.run).scoredWindows(text)}
	scorer.teacher, err = c.slot.Teach(ctx, scorer.windows, nil, func(int) { c.report(c.progress) })
	if err != nil {
		return err
	}
	estimates, err := estimateByGroups(members, func(g group) (float64, error) { return scorer.measure(ctx, g) })
	if err != nil {
		return err
	}
	for module, levels := range c.levels {
		costs := map[string]bank.Cost{levels[0].String(): {KL: estimates[module]}}
		if err := c.bank.PutCosts(text.Digest, module, costs); err != nil {
			return err
		}
		c.measured++
	}
	return nil
}

// groupScorer scores the model with one group perturbed at a time.
type groupScorer struct {
	*costMeasurer
	text    string // the digest under which the bank keeps the scores
	windows [][]int32
	teacher evaluator.Teacher
}

// measure returns the KL divergence of a group. The bank keeps it among the costs of the group's
// first matrix, so that an interrupted run repeats no measurement.
func (s groupScorer) measure(ctx context.Context, g group) (float64, error) {
	s.progress.Note = g[0].Name
	defer func() { s.progress.Done++ }()
	key := s.key(g)
	stored, err := s.bank.Costs(s.text, g[0].Name)
	if err != nil {
		return 0, err
	}
	if cost, ok := stored[key]; ok {
		return cost.KL, nil
	}
	kl, err := s.score(ctx, g)
	if err != nil {
		return 0, err
	}
	return kl, s.bank.PutCosts(s.text, g[0].Name, map[string]bank.Cost{key: {KL: kl}})
}

// key identifies the matrices of a group and their base levels.
func (s groupScorer) key(g group) string {
	var list []byte
	for _, m := range g {
		list = fmt.Appendln(list, m.Name, s.sampler.pricings[m.Name].base)
	}
	return "group-" + durable.Digest(list)[:16]
}

// score returns the KL divergence, in nats per token, that the errors of a group cause.
func (s groupScorer) score(ctx context.Context, g group) (float64, error) {
	variant := model.Variant{}
	for _, m := range g {
		replacement, err := s.sampler.perturb(s.slot.Checkpoint, m.Module)
		if err != nil {
			return 0, err
		}
		variant[m.Name] = replacement
	}
	outcomes, err := s.slot.Score(ctx, s.windows, s.teacher, []model.Variant{variant}, func(int) { s.report(s.progress) })
	if err != nil {
		return 0, err
	}
	return max(s.meanKL(outcomes[0]), leastKL) / (errorGain * errorGain), nil
}

// meanKL returns the KL divergence of an outcome in nats per token. A model that has failed counts
// as one that predicts all tokens alike.
func (c *costMeasurer) meanKL(o evaluator.Outcome) float64 {
	if o.Err != nil {
		return math.Log(float64(c.run.Prepared.Vocab))
	}
	kl, tokens := 0.0, 0
	for _, w := range o.Windows {
		kl += w.KL
		tokens += w.Tokens
	}
	return kl / float64(tokens)
}
