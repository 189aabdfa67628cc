package evaluator

import (
	"context"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// Variants returns the variant of the model that each assignment of levels describes; units without
// a level are dense. b may be nil if no level needs a bank. Levels that are built from the model's
// weights, on all threads of the slot, are cached until the next call.
func (s *Slot) Variants(all []level.Assignment, b *bank.Bank) ([]model.Variant, error) {
	s.verifyLevels(all, b)
	used := map[string]model.Replacement{}
	var builds []build
	named := make([]map[string]string, len(all)) // key by unit
	for i, levels := range all {
		named[i] = map[string]string{}
		for unit, l := range levels.ExpandFor(s.Config()) {
			key := unit + " " + l.String()
			named[i][unit] = key
			if _, ok := used[key]; ok {
				continue
			}
			made, built, err := s.level(unit, l, b)
			if err != nil {
				return nil, err
			}
			if !built {
				builds = append(builds, build{key, unit, l, made})
			}
			made.Inputs = l.Inputs(made.Weights)
			used[key] = made
		}
	}
	if err := Parallel(context.Background(), s.Threads, len(builds), func(i int) error { return builds[i].run() }); err != nil {
		return nil, err
	}
	for _, m := range builds {
		used[m.key] = m.made
	}
	s.levels = used
	variants := make([]model.Variant, len(all))
	for i := range all {
		variants[i] = model.Variant{}
		for unit, key := range named[i] {
			variants[i][unit] = used[key]
		}
	}
	return variants, nil
}

// verifyLevels makes the bank check the calibrated levels on all threads. It checks each level on
// first use, which takes seconds per gigabyte, and reports any damage when the level is read.
func (s *Slot) verifyLevels(all []level.Assignment, b *bank.Bank) {
	if b == nil || s.Threads < 2 {
		return
	}
	need := map[string][]level.Level{}
	for _, levels := range all {
		for unit, l := range levels.ExpandFor(s.Config()) {
			if _, used := s.levels[unit+" "+l.String()]; l.Calibrated() && !used {
				need[unit] = append(need[unit], l.Weights())
			}
		}
	}
	MissingLevels(s.Threads, b, need)
}

// MissingLevels returns the name of the unit for each needed level that a bank lacks, sorted. It
// uses several threads, because the bank verifies the checksum of a level on first use.
func MissingLevels(threads int, b *bank.Bank, need map[string][]level.Level) []string {
	units := slices.Sorted(maps.Keys(need))
	missing := make([][]string, len(units))
	_ = Parallel(context.Background(), max(1, threads), len(units), func(i int) error { // It cannot fail.
		for _, l := range need[units[i]] {
			if !b.Has(units[i], l.String()) {
				missing[i] = append(missing[i], units[i])
			}
		}
		return nil
	})
	return slices.Concat(missing...)
}

// Variant is [Slot.Variants] for one assignment.
func (s *Slot) Variant(levels level.Assignment, b *bank.Bank) (model.Variant, error) {
	variants, err := s.Variants([]level.Assignment{levels}, b)
	if err != nil {
		return nil, err
	}
	return variants[0], nil
}

// AsRun returns a variant that also rounds the inputs of modules that v leaves unchanged if the
// model's own runtime does so, as it does with W8A8 models.
func (s *Slot) AsRun(v model.Variant) (model.Variant, error) {
	out := maps.Clone(v)
	for _, m := range s.Config().Modules() {
		inputs := level.InputsOf(s.Checkpoint.RoundedInputs(m.Name))
		if _, replaced := v[m.Name]; inputs == nil || replaced {
			continue
		}
		w, err := model.Dense(s.Checkpoint, m.Name)
		if err != nil {
			return nil, err
		}
		out[m.Name] = model.Replacement{Name: level.Level{}.String(), Weights: w, Inputs: inputs}
	}
	return out, nil
}

// AsLlamaCpp returns a variant that also rounds the inputs of all matrices in ggml's quantized
// types, as llama.cpp does on a CPU. v has the levels, and perhaps a delta. Other evaluators than
// [Engine] get v itself.
func (s *Slot) AsLlamaCpp(v model.Variant, levels level.Assignment) (model.Variant, error) {
	if s.Computes() != "" {
		return v, nil
	}
	c, out := s.Config(), model.Variant{}
	maps.Copy(out, v)
	for _, m := range c.Matrices() {
		if m.Block < 0 || m.Name == model.PerLayerEmbedding { // looked up
			continue
		}
		r, replaced := v[m.Name]
		l, rotation := levels[m.Name], 0
		if stored, ok := r.Weights.(packed.Rotated); ok {
			rotation = stored.Block
		}
		if !replaced {
			t, err := s.Checkpoint.Tensor(m.Name)
			if err != nil {
				return nil, err
			}
			r, rotation = model.Replacement{Name: l.String(), Weights: t.Weights()}, t.Rotation()
			l, _ = level.Parse(t.Type) // floating-point numbers have no level
		}
		if inputs := l.KernelInputs(rotation); inputs != nil {
			r.Inputs = inputs
			out[m.Name] = r
		}
	}
	return out, nil
}

// MadeLevels returns the levels that the last call of Variants used, by unit and name.
func (s *Slot) MadeLevels() map[string]model.Replacement { return s.levels }

// ReuseLevels makes the next call of Variants use levels that [Slot.MadeLevels] returned, instead
// of building them again.
func (s *Slot) ReuseLevels(levels map[string]model.Replacement) { s.levels = levels }

// build is a level to be built from the dense weights of made.
type build struct {
	key   string
	unit  string
	level level.Level
	made  model.Replacement
}

// run replaces these by the level's.
func (b *build) run() (err error) {
	w := model.Decode(b.made.Weights)
	if b.made.Weights, err = b.level.Build(w.Data, w.Rows, w.Cols, nil); err != nil {
		return fault.Job("%s cannot be stored as %v: %w", b.unit, b.level, err)
	}
	b.made.Inputs = b.level.Inputs(b.made.Weights)
	return nil
}

// level returns a level of a unit in the form that the evaluator takes. If it is not built yet, it
// has dense weights.
func (s *Slot) level(unit string, l level.Level, b *bank.Bank) (made model.Replacement, built bool, err error) {
	made.Name = l.String()
	stored := l.Weights().String()
	switch {
	case l == level.Drop:
		return made, true, nil
	case l.Narrower() && l.Calibrated():
		return made, true, fault.Job("%s: %w", unit, level.ErrCalibratedWidth(l))
	case l.Calibrated():
		if b == nil {
			return made, true, fault.Job("level %s of %s needs calibration and must come from a bank: give --bank", made.Name, unit)
		}
		made.Source = b.Header().ID()
		made.Weights, err = b.Weights(unit, stored)
		return made, true, err
	}
	if l.Stored() && b != nil && b.Has(unit, stored) {
		made.Weights, err = b.Weights(unit, stored)
		return made, true, err
	}
	if made, ok := s.levels[unit+" "+made.Name]; ok {
		return made, true, nil
	}
	part, err := s.Part(unit, l)
	if err != nil {
		return made, true, err
	}
	made.Bias = part.Bias
	made.Weights, err = part.Weights(s.Checkpoint, unit)
	return made, !l.Stored(), err
}
