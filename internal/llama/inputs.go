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

// rows returns some rows of an expert's sums. Only the upper triangle of XᵀX is added up, so it
// fills in the rest of these rows.
func (s *sum) rows(expert, from, to int) []float32 {
	sums := s.sums[expert]
	for j := range to {
		for i := max(from, j+1); i < to; i++ {
			sums[i*s.Cols+j] = sums[j*s.Cols+i]
		}
	}
	return sums[from*s.Cols : to*s.Cols]
}

// observe runs a window and adds the inputs of matrices to the sums. If it can, it skips what
// follows the last of these inputs: the later blocks and the product with the output head.
func (s *Server) observe(a WatchArgs) error {
	last := s.model.lastReader(a.Names)
	endsAtHead := s.model.isHead(last)
	first := map[tensor]*sum{} // by the inputs, in this graph
	return s.model.run(a.Window, func(t tensor, before bool) (bool, error) {
		if endsAtHead && c.Name(t) == headInputNode {
			if before {
				return true, nil
			}
			return false, s.addInputs(s.sumOf(s.model.weights[last][0], a), t, 0)
		}
		if !isProduct(t) {
			return false, nil
		}
		w, x := t.source(0), t.source(1)
		name := c.Name(w)
		if !slices.Contains(a.Names, name) {
			return false, nil
		}
		if g := first[x]; g != nil && g.Names[0] != name {
			if !slices.Contains(g.Names, name) {
				g.Names = append(g.Names, name)
			}
			return before && name == last, nil
		}
		if before {
			return true, nil
		}
		first[x] = s.sumOf(w, a)
		return name != last, s.addInputs(first[x], x, t.source(2))
	})
}

// sumOf returns the sums for the inputs of a weight, which it creates on first use.
func (s *Server) sumOf(w tensor, a WatchArgs) *sum {
	name := c.Name(w)
	if i := slices.IndexFunc(s.sums, func(g *sum) bool { return g.Names[0] == name }); i >= 0 {
		return s.sums[i]
	}
	cols, experts := int(w.shape()[0]), int(w.shape()[2])
	all := newSum(name, cols, experts, a.Grams)
	if a.Grams && experts > 1 {
		all = newSum(name, cols, 1, true)
		all.own = newSum(name, cols, experts, slices.Contains(a.Own, name))
	}
	if experts > 1 {
		all.Reads = make([]int, experts)
	}
	s.sums = append(s.sums, all)
	return all
}

// addInputs adds the inputs x of a product to their sums. ids is as for [routed].
func (s *Server) addInputs(to *sum, x, ids tensor) error {
	if to.Reads != nil {
		for expert, rows := range routed(x, ids, len(to.Reads)) {
			to.Reads[expert] += len(rows)
		}
	}
	if to.grams {
		to.Peak = max(to.Peak, peak(x))
	}
	if to.own != nil {
		if err := s.computer(x).add(x, routed(x, ids, len(to.own.sums)), to.own); err != nil {
			return err
		}
	}
	return s.computer(x).add(x, routed(x, ids, len(to.sums)), to)
}

// peak returns the [Inputs.Peak] of the rows of a node.
func peak(inputs tensor) (most float32) {
	cols := inputs.shape()[0]
	for row := range slices.Chunk(read[float32](inputs, int(cols*inputs.rows()), 0), int(cols)) {
		for block := range slices.Chunk(row, 32) {
			var sum float32
			for _, x := range block {
				sum += math.Float32frombits(math.Float32bits(x) &^ (1 << 31)) // |x|
			}
			most = max(most, sum)
		}
	}
	return most
}

// routed returns the rows of the inputs that each of n experts reads; with n = 1 all rows.
// ids has the experts of each token. It is 0 for a matrix that is no stack, which reads all rows.
func routed(inputs, ids tensor, n int) [][]int32 {
	rows := make([][]int32, n)
	shape := inputs.shape()
	if ids == 0 {
		for i := range inputs.rows() {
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

// stripRows is the number of rows of XᵀX in one product. Each strip starts at the diagonal, which
// saves nearly half of the work.
const stripRows = 128

// addGram adds the upper triangle of XᵀX to a sum, given its diagonal. Metal and Vulkan round the
// operands of a matrix product to float16, which ends at 65,504. So each column is scaled into that
// range first, and the product is scaled back. Powers of two change no bit of the result on other
// backends.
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
	nodes := 16 + 3*(n/stripRows)
	s := newScope(nodes, nodes)
	defer c.FreeScope(s)
	scaled := c.Mul(s, c.GetRows(s, flat(s, inputs), index), factors.tensor)
	strips := upperStrips(s, c.Cont(s, c.Transpose(s, scaled)))
	if err := x.run(s, nodes, strips...); err != nil {
		return err
	}
	for k, strip := range strips {
		first := k * stripRows
		width, rows := n-first, int(strip.rows())
		products := read[float32](strip, rows*width, 0)
		for i := range rows {
			sums, inverse := to[(first+i)*n+first:], inverses[first+i]
			for j, v := range products[i*width:][:width] {
				sums[j] += float32(v * inverse * inverses[first+j])
			}
		}
	}
	return nil
}

// upperStrips returns the products that cover the upper triangle of XᵀX, given Xᵀ.
func upperStrips(s scope, columns tensor) (strips []tensor) {
	tokens, n := columns.shape()[0], columns.shape()[1]
	view := func(from, to int64) tensor {
		return c.View2(s, columns, tokens, to-from, columns.stride(), uintptr(from)*columns.stride())
	}
	for from := int64(0); from < n; from += stripRows {
		strips = append(strips, c.MulMat(s, view(from, n), view(from, min(n, from+stripRows))))
	}
	return strips
}

// columnScale returns the power of two that gives a column a norm between 64 and 128, from its sum
// of squares. By the Cauchy-Schwarz inequality, no partial sum in the product of two such columns
// exceeds 16,384, so even a backend that accumulates in float16 cannot overflow.
func columnScale(squares float32) float32 {
	_, exponent := math.Frexp(math.Sqrt(float64(squares)))
	return float32(math.Ldexp(1, 7-exponent))
}
