package evaluator

import (
	"context"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
)

// CachePeaks returns how large the keys and the values of each block become on windows, in a
// variant of the model; nil: the model itself. Only [Engine] says that.
func (s *Slot) CachePeaks(ctx context.Context, windows [][]int32, v model.Variant) ([]model.CachePeaks, error) {
	e, ok := s.Evaluator.(cpu)
	if !ok {
		return nil, fault.Job("llama.cpp does not support this KV cache type: use --evaluator %s", Engine)
	}
	return e.CachePeaks(ctx, windows, v)
}
