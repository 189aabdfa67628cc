package evaluator

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/nas"
)

// Part is what a narrower sub-block keeps of a module.
type Part = model.Part

// Part returns what a level of a module keeps of it: what belongs to the most important channels or
// KV heads of its sub-block, in ascending order.
func (s *Slot) Part(module string, l level.Level) (Part, error) {
	if !l.Narrower() {
		return Part{}, nil
	}
	br, ok := s.Config().Branch(module)
	if !ok || !s.Config().CanNarrow(br) {
		return Part{}, fault.Mark(fault.ErrCandidate, fmt.Errorf("%s is in no sub-block that %v could narrow", module, l))
	}
	importance, err := s.importanceIn(br)
	switch n := l.Kept(); {
	case err != nil:
		return Part{}, err
	case n > len(importance):
		return Part{}, fault.Mark(fault.ErrCandidate, fmt.Errorf("%s has only %d channels or KV heads, fewer than %v keeps", br.Name, len(importance), l))
	case n == len(importance):
		return Part{}, nil
	default:
		return s.Checkpoint.Part(module, nas.TopChannels(importance, n))
	}
}

// importanceIn returns the importance of each channel of an MLP, or of each KV head of attention. It is
// computed once.
func (s *Slot) importanceIn(br model.Branch) ([]float64, error) {
	if x, ok := s.importance[br.Name]; ok {
		return x, nil
	}
	var of []model.Weights
	for _, m := range br.Modules {
		w, err := model.Dense(s.Checkpoint, m.Name)
		if err != nil {
			return nil, err
		}
		of = append(of, w)
	}
	var x []float64
	var err error
	switch n := s.Config().Portions(br.Block, br.Sub); {
	case s.Config().Sorted(br.Sub): // all the same: of equal ones the first are taken
		x = make([]float64, n)
	case br.Sub == model.MLP:
		x, err = channelImportance(of[:len(of)-1], n)
	default:
		x, err = nas.HeadImportance(of[len(of)-1], n)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", br.Name, err)
	}
	s.importance[br.Name] = x
	return x, nil
}

// channelImportance is [nas.Importance] for an MLP of n channels with any matrices before its last:
// gate and up, both in one, or up alone.
func channelImportance(first []model.Weights, n int) ([]float64, error) {
	rows, err := nas.Importance(first[0], first[len(first)-1])
	importance := make([]float64, n)
	for i, x := range rows {
		importance[i%n] += x
	}
	return importance, err
}

// Sort adds the modules of a sub-block to a variant, with its channels or KV heads in the order of
// their importance for the output, given the Gram matrix of the inputs of its last module. Inputs of
// other modules add nothing.
func (s *Slot) Sort(inputs Gram, sorted model.Variant) error {
	br, ok := s.Config().Branch(inputs.Modules[0])
	if !ok || !s.Config().CanNarrow(br) || br.Modules[len(br.Modules)-1].Name != inputs.Modules[0] {
		return nil
	}
	last, err := model.Dense(s.Checkpoint, inputs.Modules[0])
	if err != nil {
		return err
	}
	importance, err := nas.OutputImportance(inputs.Sum, last, s.Config().Portions(br.Block, br.Sub))
	if err != nil {
		return err
	}
	order := nas.Order(importance)
	for _, m := range br.Modules {
		p, err := s.Checkpoint.Part(m.Name, order)
		if err != nil {
			return err
		}
		w, err := p.Weights(s.Checkpoint, m.Name)
		if err != nil {
			return err
		}
		sorted[m.Name] = model.Replacement{Name: "sorted", Weights: w, Bias: p.Bias}
	}
	return nil
}
