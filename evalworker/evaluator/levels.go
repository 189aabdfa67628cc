package evaluator

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// OpenBank opens a bank. It fails if the bank was built from another model than the slot's.
func (s *Slot) OpenBank(dir string) (*bank.Bank, error) {
	b, err := bank.Open(dir)
	if err != nil {
		return nil, err
	}
	_, sameFiles := s.Checkpoint.ForDigest(b.Header().Model)
	if err := b.Match(s.Key.Digest); err != nil && !sameFiles {
		b.Close()
		return nil, fmt.Errorf("--bank %s: %w", dir, err)
	}
	if b.Header().Fold != s.Key.Fold {
		return nil, errors.Join(fault.Job("--bank %s: its levels are for the model with scales folded in", dir), b.Close())
	}
	return b, nil
}

// ErrNoLevel is the error for a level that needs calibration and is in no bank.
var ErrNoLevel = errors.New("the bank lacks a level")

// ReadLevels is like [ReadNames], and fails on a level that needs calibration and is not in b.
func ReadLevels(name string, c model.Config, b *bank.Bank) (level.Assignment, error) {
	return readLevels(name, c, b, func(level.Assignment) {})
}

// ReadLevels is like [ReadLevels] for the slot's model, but verifies the levels on all its threads.
func (s *Slot) ReadLevels(name string, b *bank.Bank) (level.Assignment, error) {
	return readLevels(name, s.Config(), b, func(l level.Assignment) { s.verifyLevels([]level.Assignment{l}, b) })
}

func readLevels(name string, c model.Config, b *bank.Bank, preload func(level.Assignment)) (level.Assignment, error) {
	levels, err := ReadNames(name, c, b)
	if err != nil {
		return nil, err
	}
	preload(levels)
	for _, unit := range slices.Sorted(maps.Keys(levels)) {
		if l := levels[unit]; l.Calibrated() && (b == nil || !b.Has(unit, l.Weights().String())) {
			where := "give one with --bank"
			if b != nil {
				where = "--bank " + b.Dir() + " does not have it"
			}
			return nil, fault.Mark(ErrNoLevel, fault.Job("%s: level %v of %s comes from a bank: %s", name, l, unit, where))
		}
	}
	return levels, nil
}

// ReadNames reads a file of levels, see [level.ParseConfig], for a model. b is the bank whose aliases
// it may use; nil: none.
func ReadNames(name string, c model.Config, b *bank.Bank) (level.Assignment, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fault.Job("--config: %w", err)
	}
	var aliases level.Aliases
	if b != nil {
		aliases = b.Alias
	}
	levels, err := level.ParseConfig(name, data, c, aliases)
	if err != nil {
		return nil, fault.Job("%w", err)
	}
	return levels, nil
}
