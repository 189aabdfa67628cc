//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"math"
	"slices"
)

// sum is what was summed over the inputs that some matrices share: XᵀX, or its diagonal for each
// expert.
type sum struct {
	Inputs
	grams bool
	sums  [][]float32
	own   *sum // of each expert, where they share sums; else nil
}

// newSum returns the empty sums of a tensor for so many experts.
func newSum(name string, cols, experts int, grams bool) *sum {
	return &sum{Inputs: Inputs{Names: []string{name}, Cols: cols, Tokens: make([]int, experts)}, grams: grams, sums: make([][]float32, experts)}
}

// observe runs a window and adds the inputs of matrices to the sums.
func (s *Server) observe(a WatchArgs) error {
	wanted := map[string]bool{}
	for _, n := range a.Names {
		wanted[n] = true
	}
	first := map[tensor]*sum{} // by the inputs, in this graph
	return s.model.run(a.Window, func(t tensor, before bool) (bool, error) {
		op := c.Op(t)
		if op != "MUL_MAT" && op != "MUL_MAT_ID" {
			return false, nil
		}
		w, x := t.source(0), t.source(1)
		name := c.Name(w)
		if !wanted[name] {
			return false, nil
		}
		if g := first[x]; g != nil && g.Names[0] != name {
			if !slices.Contains(g.Names, name) {
				g.Names = append(g.Names, name)
			}
			return false, nil
		}
		if before {
			return true, nil
		}
		i := slices.IndexFunc(s.sums, func(g *sum) bool { return g.Names[0] == name })
		if i < 0 {
			cols, experts := int(w.shape()[0]), int(w.shape()[2])
			all := newSum(name, cols, experts, a.Grams)
			if a.Grams && experts > 1 {
				all = newSum(name, cols, 1, true)
				all.own = newSum(name, cols, experts, slices.Contains(a.Own, name))
			}
			s.sums = append(s.sums, all)
			i = len(s.sums) - 1
		}
		first[x] = s.sums[i]
		if n := int(w.shape()[2]); n > 1 {
			if s.sums[i].Reads == nil {
				s.sums[i].Reads = make([]int, n)
			}
			for expert, rows := range routed(t, n) {
				s.sums[i].Reads[expert] += len(rows)
			}
		}
		if a.Grams {
			s.sums[i].Peak = max(s.sums[i].Peak, peak(x))
		}
		if own := s.sums[i].own; own != nil {
			if err := s.computer(x).add(x, routed(t, len(own.sums)), own); err != nil {
				return true, err
			}
		}
		return true, s.computer(x).add(x, routed(t, len(s.sums[i].sums)), s.sums[i])
	})
}

// peak returns the [Inputs.Peak] of the rows of a node.
func peak(inputs tensor) (most float32) {
	cols := inputs.shape()[0]
	for row := range slices.Chunk(read[float32](inputs, int(cols*inputs.rows()), 0), int(cols)) {
		for block := range slices.Chunk(row, 32) {
			var sum float32
			for _, x := range block {
				sum += max(x, -x)
			}
			most = max(most, sum)
		}
	}
	return most
}

// routed returns the rows of the inputs that each of n experts reads; with n = 1 all rows.
// A matrix that is no stack of experts reads all.
func routed(product tensor, n int) [][]int32 {
	rows := make([][]int32, n)
	shape := product.source(1).shape()
	ids := product.source(2)
	if ids == 0 {
		for i := range product.source(1).rows() {
			rows[0] = append(rows[0], int32(i))
		}
		return rows
	}
	picked := ids.shape()
	for token := range picked[1] { // the choice may be a view of a longer row
		for i, expert := range read[int32](ids, int(picked[0]), uintptr(token)*ids.stride()) {
			at := min(int(expert), n-1)
			rows[at] = append(rows[at], int32(token*shape[1]+int64(i)%shape[1]))
		}
	}
	return rows
}

// add adds some rows of x to the sums of each expert.
func (x *computer) add(inputs tensor, rows [][]int32, to *sum) error {
	for expert, r := range rows {
		if to.sums[expert] == nil {
			n := to.Cols
			if to.grams {
				n *= to.Cols
			}
			to.sums[expert] = make([]float32, n)
		}
		if len(r) == 0 {
			continue
		}
		if err := x.addRows(inputs, r, to.grams, to.sums[expert]); err != nil {
			return err
		}
		to.Tokens[expert] += len(r)
	}
	return nil
}

// addRows adds XᵀX to a sum, or only its diagonal, where X consists of some rows of the inputs.
func (x *computer) addRows(inputs tensor, rows []int32, gram bool, to []float32) error {
	index, err := x.store(typeI32, int64(len(rows)))
	if err != nil {
		return err
	}
	defer index.free()
	write(index.tensor, rows, 0)
	squares, err := x.columnSquares(inputs, index.tensor)
	if err != nil {
		return err
	}
	if gram {
		return x.addGram(inputs, index.tensor, squares, to)
	}
	for i, v := range squares {
		to[i] += v
	}
	return nil
}

// columnSquares returns the diagonal of XᵀX for the rows in index. All backends compute these
// operations in float32.
func (x *computer) columnSquares(inputs, index tensor) ([]float32, error) {
	s := newScope(16, 16)
	defer c.FreeScope(s)
	columns := c.Cont(s, c.Transpose(s, c.GetRows(s, flat(s, inputs), index)))
	squares := c.SumRows(s, c.Mul(s, columns, columns))
	if err := x.run(s, 16, squares); err != nil {
		return nil, err
	}
	return read[float32](squares, int(inputs.shape()[0]), 0), nil
}

// addGram adds XᵀX to a sum, given its diagonal. Metal and Vulkan round the operands of a matrix
// product to float16, which ends at 65,504. So each column is scaled into that range first, and the
// product is scaled back. Powers of two change no bit of the result on other backends.
func (x *computer) addGram(inputs, index tensor, squares, to []float32) error {
	n := len(squares)
	scales, inverses := make([]float32, n), make([]float32, n)
	for i, v := range squares {
		scales[i] = columnScale(v)
		inverses[i] = 1 / scales[i]
	}
	factors, err := x.store(typeF32, int64(n))
	if err != nil {
		return err
	}
	defer factors.free()
	write(factors.tensor, scales, 0)
	s := newScope(16, 16)
	defer c.FreeScope(s)
	scaled := c.Mul(s, c.GetRows(s, flat(s, inputs), index), factors.tensor)
	columns := c.Cont(s, c.Transpose(s, scaled))
	product := c.MulMat(s, columns, columns)
	if err := x.run(s, 16, product); err != nil {
		return err
	}
	gram := read[float32](product, n*n, 0)
	for i := range n {
		for j, v := range gram[i*n:][:n] {
			to[i*n+j] += float32(v * inverses[i] * inverses[j])
		}
	}
	return nil
}

// columnScale returns the power of two that gives a column a norm between 64 and 128, from its sum
// of squares. By the Cauchy-Schwarz inequality, no partial sum in the product of two such columns
// exceeds 16,384, so even a backend that accumulates in float16 cannot overflow.
func columnScale(squares float32) float32 {
	_, exponent := math.Frexp(math.Sqrt(float64(squares)))
	return float32(math.Ldexp(1, 7-exponent))
}
