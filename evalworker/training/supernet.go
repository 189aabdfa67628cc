package training

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/nas"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/sparseft"
)

// supernet trains subnetworks of the model together. Each one has a microbatch of its own, and
// the subnetworks of a group see the same examples. The first is the whole model; the others are
// distilled from its present predictions.
type supernet struct {
	*nas.Supernet
	levels  map[string]level.Level // of the space, by name
	digest  string                 // of the space and its costs
	group   int                    // that nets and teacher are for; -1: none
	nets    [nas.PerStep]search.Candidate
	teacher evaluator.Teacher    // nil: not needed yet
	losses  [nas.PerStep]float64 // last NLL of each subnetwork, in nats a token
}

// readSupernet reads the subnetworks of a run on a model.
func readSupernet(folder string, smallest float64, s *evaluator.Slot) (*supernet, error) {
	var of struct {
		Model string `json:"model"`
	}
	space, table := new(search.Space), new(search.Table)
	for _, part := range []struct {
		name string
		into any
	}{{jobdir.Prepared, &of}, {jobdir.Space, space}, {jobdir.Costs, table}} {
		if err := durable.ReadJSON(filepath.Join(folder, part.name), part.into); err != nil {
			return nil, fault.Job("--subnets: %w: want the directory of a run with --space %s", err, jobs.SpaceWidth)
		}
	}
	if err := space.Validate(); err != nil {
		return nil, fault.Job("--subnets: %w", err)
	}
	if of.Model != s.Key.Digest {
		return nil, fault.Job("--subnets: %s is a run of another model", folder)
	}
	levels := map[string]level.Level{}
	for _, u := range space.Units {
		for _, choice := range u.Levels {
			l, err := level.Parse(choice.Name)
			if err != nil {
				return nil, fault.Job("--subnets: %w", err)
			}
			levels[choice.Name] = l
		}
	}
	net, err := nas.New(space, table, smallest)
	if err != nil {
		return nil, fault.Job("--subnets: %w", err)
	}
	return &supernet{Supernet: net, levels: levels, digest: space.Digest() + " " + table.Digest(), group: -1}, nil
}

// note returns the last losses, for people.
func (s *supernet) note() string {
	return fmt.Sprintf("NLL of the largest subnetwork %.3f, the smallest %.3f, others %.3f", s.losses[0], s.losses[1], (s.losses[2]+s.losses[3])/2)
}

// subnetworkGradient adds the gradient of subnetwork n%nas.PerStep of a group to the trainer.
// candidate has the present weights of the whole model.
func (t *training) subnetworkGradient(ctx context.Context, n int, e examples, candidate model.Variant, targeted func(module string) bool, add func(module string, g sparseft.Gradient) error) (evaluator.LossValue, error) {
	s, group, which := t.supernet, n/nas.PerStep, n%nas.PerStep
	if s.group != group {
		nets, err := s.Sandwich(t.job.Seed, group)
		if err != nil {
			return evaluator.LossValue{}, err
		}
		s.group, s.nets, s.teacher = group, nets, nil
	}
	if which == 0 { // the whole model
		value, err := t.gradient(ctx, e, candidate, targeted, add)
		if err == nil {
			s.losses[0] = value.NLL / float64(value.Counted)
		}
		return value, err
	}
	if s.teacher == nil {
		// The evaluator keeps weights by name, and these change with every step.
		now := maps.Clone(candidate)
		for module, r := range now {
			r.Name = fmt.Sprintf("%s, group %d", r.Name, group)
			now[module] = r
		}
		var err error
		if s.teacher, err = t.slot.Teach(ctx, e.tokens, now, nil); err != nil {
			return evaluator.LossValue{}, err
		}
	}
	v, cuts, err := t.subnetwork(s.nets[which], candidate)
	if err != nil {
		return evaluator.LossValue{}, err
	}
	got := map[string]bool{}
	value, err := t.slot.Gradient(ctx, e.tokens, v, t.loss(e, s.teacher), targeted,
		func(module string, g evaluator.Gradient) error {
			got[module] = true
			rows, cols := candidate[module].Weights.Shape()
			return add(module, cuts[module].widen(g, rows, cols))
		})
	if err != nil {
		return value, err
	}
	s.losses[which] = value.NLL / float64(value.Counted)
	for _, g := range t.targets {
		if !got[g.Name] {
			if err := add(g.Name, zeros{g.Rows, g.Cols}); err != nil {
				return value, err
			}
		}
	}
	return value, nil
}

// subnetwork returns the variant of the model with the present weights and the levels of a
// candidate, and what it cuts out of each module of a narrower sub-block.
func (t *training) subnetwork(c search.Candidate, candidate model.Variant) (model.Variant, map[string]cut, error) {
	v, cuts := maps.Clone(candidate), map[string]cut{}
	for _, line := range t.supernet.Space().Config(c) {
		unit, l := line[0], t.supernet.levels[line[1]]
		switch {
		case l.Dense():
		case l == level.Drop:
			v[unit] = model.Replacement{Name: line[1]}
		default:
			for module := range (level.Assignment{unit: l}).ExpandFor(t.slot.Config()) {
				part, err := t.slot.Part(module, l)
				if err != nil {
					return nil, nil, err
				}
				k := cut{index: part.Rows}
				if part.Cols != nil {
					k = cut{index: part.Cols, columns: true}
				}
				cuts[module] = k
				v[module] = model.Replacement{Name: "in training", Weights: k.apply(candidate[module].Weights), Bias: part.Bias}
			}
		}
	}
	return v, cuts, nil
}
