package evaluator

import (
	"context"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/model"
)

// What a [Tracer] takes and gives.
type (
	Deviation = engine.Deviation
	Streams   = engine.Streams
)

// Tracer is an [Evaluator] that sees what refining needs to know. [Engine] is one, and the methods
// of [engine.Model] describe these.
type Tracer interface {
	Retrace(ctx context.Context, windows [][]int32, s Streams, block int, v model.Variant, want func(module string) bool, visit func(Deviation) (model.Variant, error)) error
	OutputGrams(ctx context.Context, windows [][]int32, seed uint64, group func(module string) int, progress func(done int)) (map[string][]Gram, error)
}

// StreamBytes is [engine.StreamBytes].
func StreamBytes(c model.Config, tokens int64) int64 { return engine.StreamBytes(c, tokens) }
