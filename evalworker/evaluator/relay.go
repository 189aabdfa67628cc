package evaluator

import (
	"context"

	"github.com/paretopress/paretopress/engine"
)

// Relay connects the calibration of some blocks to that of their neighbors.
type Relay = engine.Relay

// Relayer is an [Evaluator] that can start and end a calibration at any block, as
// [engine.Model.CalibrateRelayed] does.
type Relayer interface {
	CalibrateRelayed(ctx context.Context, windows [][]int32, from, to int, relay Relay,
		visit func(block int, grams []Gram) error) error
}
