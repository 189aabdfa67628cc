package engine

import "context"

// NormSquares runs a window through the dense model and returns, by the name of each norm of the
// residual stream, the mean square of each of its outputs. The first position, which is unlike all
// others, is left out.
func (m *Model) NormSquares(ctx context.Context, window []int32) (map[string][]float64, error) {
	windows, hidden := [][]int32{window}, m.config.Hidden
	if err := m.check(windows); err != nil {
		return nil, err
	}
	p, err := m.plan(nil)
	if err != nil {
		return nil, err
	}
	b := m.layout(windows, span{0, 1})
	b.x = make([]float32, m.stateSize(b.rows))
	if err := m.embed(b, p.embedding); err != nil {
		return nil, err
	}
	all, row := map[string][]float64{}, make([]float32, hidden)
	observe := func(n *norm) {
		means := make([]float64, hidden)
		for i := 1; i < b.rows; i++ {
			n.apply(row, b.x[i*hidden:][:hidden])
			for j, x := range row {
				means[j] += float64(x) * float64(x) / float64(b.rows-1)
			}
		}
		all[n.name] = means
	}
	for i, br := range m.branches {
		if br.norm.weight != nil {
			observe(&br.norm)
		}
		if err := m.advance(ctx, b, i, p.steps[i]); err != nil {
			return nil, err
		}
	}
	observe(&m.norm)
	return all, nil
}
