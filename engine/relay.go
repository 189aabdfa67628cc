package engine

import "context"

// Relay connects the calibration of some blocks to that of the blocks before and after them, which
// may run at the same time on other machines. All fields are optional.
//
// The state of a window is its residual stream [tokens x Hidden], followed by whatever else the
// model carries between blocks. It does not depend on threads or batches. The functions are called
// for the windows in order, and must not keep the slice. Their errors end the calibration.
type Relay struct {
	// Receive fills in the state with which a window enters the first block to be visited. If it is
	// nil, the windows run through all earlier blocks. Block 0 does not call it.
	Receive func(window int, state []float32) error
	// Send gets the state with which a window leaves the last block, unless that is the head.
	Send func(window int, state []float32) error
	// Progress is told how many windows have passed a block, whether or not it is visited.
	Progress func(block, windows int)
	// BatchTokens limits the tokens that are computed together, but not to less than a window.
	// Smaller batches let the next block start sooner.
	BatchTokens int
	// LowRank gives wide inputs (see [IsWide]) a diagonal and loadings in place of their Gram matrix.
	// Time and memory are then linear in their width.
	LowRank bool
}

// CalibrateRelayed is [Model.Calibrate] on the dense model as one stage of a pipeline. The Grams
// have the same bits however the blocks and batches are divided, and full ones those of Calibrate.
func (m *Model) CalibrateRelayed(ctx context.Context, windows [][]int32, from, to int, relay Relay,
	visit func(block int, grams []Gram) error) error {
	return m.calibrate(ctx, windows, from, to, visit, nil, relay)
}

// at returns the part of a relay that applies to one block when the blocks [from, to) are visited.
func (r Relay) at(block, from, to int) Relay {
	if block != from || block == 0 {
		r.Receive = nil
	}
	if block != to-1 {
		r.Send = nil
	}
	return r
}

// windowState returns the two parts of the state of a batch's window i.
func (m *Model) windowState(b *batch, i int) (residual, carried []float32) {
	first, n := b.start[i], len(b.windows[i])
	return b.x[first*m.config.Hidden:][:n*m.config.Hidden], m.carried(b, first, n)
}

// receive fills a batch with the states from a relay.
func (m *Model) receive(b *batch, relay Relay) error {
	if relay.Receive == nil {
		return nil
	}
	var state []float32
	for i, window := range b.windows {
		state = grow(state, m.stateSize(len(window)))
		if err := relay.Receive(b.first+i, state); err != nil {
			return err
		}
		residual, carried := m.windowState(b, i)
		copy(residual, state)
		copy(carried, state[len(residual):])
	}
	return nil
}

// send hands a batch that has passed a block to a relay.
func (m *Model) send(b *batch, block int, relay Relay) error {
	if relay.Send != nil && block < m.config.Layers {
		var state []float32
		for i := range b.windows {
			residual, carried := m.windowState(b, i)
			state = append(append(state[:0], residual...), carried...)
			if err := relay.Send(b.first+i, state); err != nil {
				return err
			}
		}
	}
	if relay.Progress != nil {
		relay.Progress(block, b.first+len(b.windows))
	}
	return nil
}
