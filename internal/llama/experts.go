//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"math"
	"slices"
)

// Experts runs a window and returns what the experts of some layers added to the output.
func (s *Server) Experts(a ExpertsArgs, out *[]Contribution) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var now expertOutputs
	err := s.model.run(a.Window, func(t tensor, before bool) (bool, error) {
		switch op := c.Op(t); {
		case op == "MUL_MAT_ID" && slices.Contains(a.Names, c.Name(t.source(0))):
			if before {
				return true, nil
			}
			now.addTo(out)
			now = expertOutputs{name: c.Name(t.source(0)), rows: routed(t.source(1), t.source(2), int(t.source(0).shape()[2]))}
		case now.node == 0 || t.source(0) != now.node:
			return false, nil
		case op != "MUL" && op != "ADD_ID": // it takes what experts add as it is
			now.node = 0
			return false, nil
		case before:
			return true, nil
		}
		now.node = t
		var err error
		now.squares, err = s.computer(t).squares(t)
		return true, err
	})
	now.addTo(out)
	return err
}

// expertOutputs are the outputs of the experts of a layer. After the product with their last
// matrices llama.cpp's graph multiplies them by scales and, if the inputs were not, by gate
// weights, and adds biases, each in a node of its own.
type expertOutputs struct {
	name    string
	node    tensor    // that has them so far; 0: they are complete
	rows    [][]int32 // of the node, for each expert
	squares []float32 // squared norms of the rows
}

// addTo adds the norms to the sums over earlier tokens.
func (o expertOutputs) addTo(all *[]Contribution) {
	if o.squares == nil {
		return
	}
	i := slices.IndexFunc(*all, func(x Contribution) bool { return x.Name == o.name })
	if i < 0 {
		i, *all = len(*all), append(*all, Contribution{Name: o.name, Tokens: make([]int, len(o.rows)), Norms: make([]float64, len(o.rows))})
	}
	for expert, rows := range o.rows {
		(*all)[i].Tokens[expert] += len(rows)
		for _, r := range rows {
			(*all)[i].Norms[expert] += math.Sqrt(float64(o.squares[r]))
		}
	}
}

// squares returns the squared norm of each row of a node.
func (x *computer) squares(t tensor) ([]float32, error) {
	s := newScope(8, 8)
	defer c.FreeScope(s)
	a := flat(s, t)
	sums := c.SumRows(s, c.Mul(s, a, a))
	if err := x.run(s, 8, sums); err != nil {
		return nil, err
	}
	return read[float32](sums, int(t.rows()), 0), nil
}
