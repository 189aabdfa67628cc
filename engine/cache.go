package engine

import (
	"context"
	"fmt"
	"sync"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
)

// CachePeaks returns how large the keys and the values of each block become on windows, in a
// variant of the model; nil: the dense model. Keys are those after norm and rotary embedding, as
// runtimes store them. The maxima do not depend on the number of threads. It returns an error that
// matches [fault.ErrNotFinite] if some are NaN or infinite.
func (m *Model) CachePeaks(ctx context.Context, windows [][]int32, v model.Variant) ([]model.CachePeaks, error) {
	if err := m.check(windows); err != nil {
		return nil, err
	}
	p, err := m.plan(v)
	if err != nil {
		return nil, err
	}
	all := make([]model.CachePeaks, m.config.Layers)
	for i, br := range m.branches {
		a, ok := br.mixer.(*attention)
		if !ok || p.steps[i].dropped {
			continue
		}
		n := p.steps[i].width.KVHeads * a.dim
		keys, values := &peaks{most: make([]float32, n)}, &peaks{most: make([]float32, n)}
		all[br.block] = model.CachePeaks{Keys: keys.most, Values: values.most}
		p.steps[i].cache = cache{keys, values}
	}
	hidden := make([]float32, m.stateSize(tokensOf(windows)))
	defer func() { m.work.x = nil }()
	for block := range all {
		if err := m.calibrateBlock(ctx, windows, block, p, hidden, true, nil, Relay{}); err != nil {
			return nil, err
		}
		if notFinite(all[block].Keys) >= 0 || notFinite(all[block].Values) >= 0 {
			return nil, fault.NotFinite("engine: keys or values of block %d are not finite", block)
		}
	}
	return all, nil
}

// peaks is a rounding that changes nothing and keeps the largest magnitude of each number.
type peaks struct {
	mu   sync.Mutex
	most []float32
}

func (p *peaks) Round(x []float32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, v := range x {
		p.most[i] = max(p.most[i], v, -v)
	}
}

func (p *peaks) String() string { return fmt.Sprintf("peaks of %d channels", len(p.most)) }
