package writer

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Subject is a candidate to be written, with what it is compared and described by.
type Subject struct {
	Slot    *evaluator.Slot
	Levels  level.Assignment
	Bank    *bank.Bank        // nil: none
	Delta   *training.Delta   // nil: none
	Windows corpus.Windows    // to compare the export on
	Text    corpus.Source     // of the windows
	SeqLen  int               // tokens per window
	Options evaluator.Options // threads and evaluators, to read the export back with
	// NLL returns the mean NLL of a variant of a model on the windows, in nats, and the number of
	// its tokens.
	NLL func(ctx context.Context, s *evaluator.Slot, v model.Variant, report payload.Reporter) (float64, int64, error)
	// Peaks returns how large the keys and the values of a variant become on a calibration text.
	Peaks func(ctx context.Context, v model.Variant) ([]model.CachePeaks, error)
	// Card adds to the model card what the caller knows; nil: nothing.
	Card func(*export.Card)

	adapter bool               // the delta is written as an adapter
	unnamed bool               // the name and the license would make model and adapter exceed Input.Within
	merged  bool               // some of the delta is merged into 16-bit weights
	cache   []model.CachePeaks // of a cache in FP8; nil: it has 16 bits
}

// candidate builds the variant of the model without and with the delta.
func (x *Subject) candidate() (plain, merged model.Variant, err error) {
	if plain, err = x.Slot.Variant(x.Levels, x.Bank); err != nil {
		return nil, nil, err
	}
	merged, added, err := x.Delta.Apply(x.Slot, plain)
	x.merged = x.Delta != nil && added.Beside < x.Delta.Delta.Bytes()
	return plain, merged, err
}

// outline returns the candidate with the sizes of its levels but without their weights, and the
// levels by unit.
func (x *Subject) outline() (model.Variant, level.Assignment, error) {
	shapes := map[string]model.Module{}
	for _, m := range x.Slot.Config().Matrices() {
		shapes[m.Name] = m
	}
	config, cand, levels := x.Slot.Config(), model.Variant{}, x.Levels.ExpandFor(x.Slot.Config())
	for unit, l := range levels {
		out := model.Replacement{Name: l.String(), Inputs: l.Inputs(nil)}
		if l == level.Drop {
			cand[unit] = out
			continue
		}
		part, err := x.Slot.Part(unit, l)
		if err != nil {
			return nil, nil, err
		}
		out.Bias = part.Bias
		if _, ggml := l.GGML(); l.Narrower() && (ggml || !l.Stored()) { // the format decides its size
			if out.Weights, err = part.Weights(x.Slot.Checkpoint, unit); err != nil {
				return nil, nil, err
			}
		} else {
			rows, cols := l.Shape(config, shapes[unit])
			planned := export.Planned{RowsOf: rows, ColsOf: cols, Size: l.Bytes(rows, cols), FP8: l.FP8(), FourBit: l.FourBit()}
			planned.Layout, _ = l.Integers()
			planned.Affine, _ = l.Affine()
			out.Weights = planned
		}
		cand[unit] = out
	}
	if x.adapter {
		return cand, levels, nil
	}
	for _, unit := range x.Delta.Units() {
		m, ok := shapes[unit]
		// Other modules are counted with the size of their level, or refused by Apply later.
		if l := levels[unit]; !ok || l == level.Drop || l.Pruned() {
			continue
		}
		rows, cols := levels[unit].Shape(config, m)
		cand[unit] = model.Replacement{Name: levels[unit].String() + training.DeltaSuffix, Bias: cand[unit].Bias,
			Weights: export.Merged{Weights: export.Planned{RowsOf: rows, ColsOf: cols, Size: level.DenseBytes * int64(rows) * int64(cols)}}}
		levels = maps.Clone(levels)
		delete(levels, unit)
	}
	return cand, levels, nil
}

// card returns the model card of an export.
func (x *Subject) card(in Input, made exported, check NLLCheck) export.Card {
	c := export.Card{
		Title: filepath.Base(in.Out), Format: made.format, Bytes: made.bytes, Base: x.Slot.Key.Ref, Origin: export.OriginOf(x.Slot.Checkpoint, x.Slot.Key.Ref), Digest: x.Slot.Key.Digest, Command: in.Command,
		Files: made.cardFiles(), Tuned: x.Delta != nil && !x.adapter,
		Text: x.Text.Name, TextDigest: x.Text.Digest, SeqLen: x.SeqLen, Units: made.units, Notes: made.notes,
		Check: made.trial.note(fmt.Sprintf("NLL %v where the evaluated candidate has %v, nats per token over %d tokens (%s numerics)", check.Exported, check.Evaluated, check.Tokens, check.Numerics)),
	}
	if check.Warning != "" {
		c.Notes = append(c.Notes, "Warning: "+check.Warning+".")
	}
	if in.Origin != nil {
		c.Origin = *in.Origin
	}
	if in.Format == FormatMLX {
		c.Notes = append(c.Notes, in.mlxUse())
	}
	if in.Note != "" {
		c.Notes = append(c.Notes, in.Note)
	}
	if x.Delta != nil {
		where := "is merged"
		if x.adapter {
			where = "is the adapter that comes with the model; without it, this is the model before fine-tuning"
		}
		c.Notes = append(c.Notes, fmt.Sprintf("Fine-tuned by %s, %d steps: the delta %s (SHA-256 %s) %s.", x.Delta.Delta.Options.Method, x.Delta.Delta.Steps, filepath.Base(x.Delta.Name), x.Delta.Digest, where))
	}
	for _, unit := range x.Slot.Config().SubBlocks() {
		if x.Levels[unit] == level.Drop {
			c.Dropped = append(c.Dropped, unit)
		}
	}
	if x.Card != nil {
		x.Card(&c)
	}
	return c
}
