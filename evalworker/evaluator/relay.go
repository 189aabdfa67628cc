package evaluator

import (
	"context"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/model"
)

// Relay connects the calibration of some blocks to that of their neighbors.
type Relay = engine.Relay

// Relayer is an [Evaluator] that can start and end a calibration at any block, as
// [engine.Model.CalibrateRelayed] does.
type Relayer interface {
	CalibrateRelayed(ctx context.Context, windows [][]int32, from, to int, relay Relay,
		visit func(block int, grams []Gram) error) error
}

// IsWide reports whether [Relay] gives an input of so many features a low rank; see [engine.IsWide].
func IsWide(c model.Config, cols int) bool { return engine.IsWide(c, cols) }

// SketchRows is [engine.SketchRows].
func SketchRows(tokens int) int { return engine.SketchRows(tokens) }
