package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// Acquire is like [evaluator.Pool.Acquire], but where the key names no evaluator it takes llama.cpp
// for a model that the engine does not know.
func (h *Host) Acquire(ctx context.Context, key evaluator.Key) (*evaluator.Slot, error) {
	s, err := h.Pool.Acquire(ctx, key)
	if key.Evaluator != "" || !errors.Is(err, fault.ErrUnsupported) || h.Options.Evaluators[llama.Name] == nil {
		return s, err
	}
	why := err
	key.Evaluator = llama.Name
	if s, err = h.Pool.Acquire(ctx, key); errors.Is(err, fault.ErrUnsupported) {
		return nil, why // nor is it a file that llama.cpp reads
	}
	if err != nil {
		return nil, fmt.Errorf("evaluator %s does not support the model, and %w", evaluator.Engine, err)
	}
	return s, nil
}

// ModelKey returns the key of the run's model.
func ModelKey(r *rundir.Run) evaluator.Key {
	key := evaluator.Key{Ref: r.Job.Model, Digest: r.Prepared.Model, Numerics: evaluator.MustParseNumerics(r.Prepared.Numerics),
		Teacher: r.Job.Teacher, TeacherDigest: r.Prepared.Teacher}
	if r.Prepared.Bank != nil {
		key.Fold = r.Prepared.Bank.Fold
	}
	if r.Prepared.Evaluator != "" && r.Prepared.Evaluator != AnyLlama {
		key.Evaluator = llama.Name
	}
	return key
}

// Slot waits for a slot with the run's model, computed by what the run began with. The caller must
// release it.
func (h *Host) Slot(ctx context.Context, r *rundir.Run) (*evaluator.Slot, error) {
	if r.Prepared.Evaluator == AnyLlama {
		return h.anySlot(ctx, r)
	}
	s, err := h.Pool.Acquire(ctx, ModelKey(r))
	if err != nil {
		return nil, err
	}
	if now := s.Computes(); now != r.Prepared.Evaluator {
		h.Pool.Release(s)
		return nil, fault.Mark(fault.ErrChanged, fmt.Errorf("the run began with %s, whose scores cannot be compared with "+
			"those of %s: point --llama to the libraries that the run began with", r.Prepared.Evaluator, now))
	}
	return s, nil
}

// Variants is like [evaluator.Slot.Variants], and returns the variants as the run judges them.
func Variants(r *rundir.Run, s *evaluator.Slot, all []level.Assignment, b *bank.Bank) ([]model.Variant, error) {
	variants, err := s.Variants(all, b)
	for i := 0; i < len(variants) && err == nil && r.Prepared.AsLlamaCpp; i++ {
		if len(variants[i]) > 0 { // the original is what all others are measured from
			variants[i], err = s.AsLlamaCpp(variants[i], all[i])
		}
	}
	return variants, err
}

// AnyLlama is the evaluator of a run with a store whose candidates llama.cpp scores: the llama.cpp
// of the first worker, perhaps on a card that the machine with the run folder does not have.
const AnyLlama = llama.Name + " of the workers"

// anySlot is [Host.Slot] for such a run. The machine with the folder scores nothing, and can
// do what it does with the engine.
func (h *Host) anySlot(ctx context.Context, r *rundir.Run) (*evaluator.Slot, error) {
	key := ModelKey(r)
	key.Evaluator = llama.Name
	if h.Peers == nil || !h.Peers.IsCopy(r.Folder) {
		s, err := h.Acquire(ctx, ModelKey(r))
		if err != nil || !s.Config().GGUFLayout() || s.Computes() != "" {
			return s, err
		}
		h.Pool.Release(s) // the engine would calibrate experts in another way than the workers do
		return h.Pool.Acquire(ctx, key)
	}
	s, err := h.Pool.Acquire(ctx, key)
	if err != nil {
		return nil, err
	}
	if err := h.Peers.ClaimScores(ctx, r, s.Computes()); err != nil {
		h.Pool.Release(s)
		return nil, err
	}
	return s, nil
}
