package model

import (
	"fmt"
	"slices"
	"strings"
)

// joinedKinds lists the tensors in which llama.cpp's converter may join matrices that read the same
// input, with their parts in the order of their rows. Which ones it joins depends on its version and
// its options, so GGUF files of the same model differ in this.
var joinedKinds = map[string][]string{
	"attn_qkv_gate":  {"attn_qkv", "attn_gate"},
	"ssm_beta_alpha": {"ssm_beta", "ssm_alpha"},
	fusedQKV:         {"attn_q", "attn_k", "attn_v"},
	fusedGateUp:      {"ffn_gate_exps", "ffn_up_exps"},
}

// RowRange is a run of consecutive rows of a tensor.
type RowRange struct {
	Tensor      Tensor // a stack of experts appears as one matrix
	First, Rows int
}

// RowRanges is a matrix that consists of one or more runs of rows, in order. It implements [Weights].
type RowRanges []RowRange

// Shape implements [Weights].
func (w RowRanges) Shape() (rows, cols int) {
	for _, r := range w {
		rows += r.Rows
	}
	return rows, w[0].Tensor.Cols()
}

// DecodeRows implements [Weights].
func (w RowRanges) DecodeRows(first, n int, dst []float32) {
	for _, r := range w {
		if some := min(n, r.Rows-first); some > 0 {
			r.Tensor.DecodeRows(r.First+first, some, dst)
			dst, n = dst[some*r.Tensor.Cols():], n-some
		}
		first = max(0, first-r.Rows)
	}
}

// Counterpart returns the rows of this checkpoint that correspond to a named tensor of another
// version of the same model. Either of the two may have joined matrices that the other keeps apart.
// A stack has as many experts as this checkpoint has. The error names a tensor that is missing or
// has another shape.
func (c *Checkpoint) Counterpart(other *Checkpoint, name string) (RowRanges, error) {
	want, err := other.Tensor(name)
	if err != nil {
		return nil, err
	}
	own, theirs := c.sameRows(other, want)
	if own == nil {
		return nil, fmt.Errorf("it has no tensor %s", want.Name)
	}
	fits := rowsPerMatrix(own...) == rowsPerMatrix(theirs...)
	for _, t := range own {
		fits = fits && t.Cols() == want.Cols() && t.matrices() == own[0].matrices()
	}
	if !fits || own[0].matrices() == 0 {
		return nil, fmt.Errorf("%s has the shape %v, not %v", own[0].Name, own[0].Shape, want.Shape)
	}
	at := slices.IndexFunc(theirs, func(t Tensor) bool { return t.Name == want.Name })
	skip := rowsPerMatrix(theirs[:at]...)
	var ranges RowRanges
	for expert := range own[0].matrices() {
		for _, t := range own {
			each := rowsPerMatrix(t)
			if len(t.Shape) > 2 {
				t.Shape = []int{t.Rows(), t.Cols()}
			}
			ranges = append(ranges, RowRange{Tensor: t, First: expert*each + skip, Rows: min(each, rowsPerMatrix(want))})
		}
	}
	return ranges, nil
}

// sameRows returns tensors of both checkpoints that hold the same rows, with want among theirs. At
// most one of the two lists has several tensors. Both are nil if c lacks these rows.
func (c *Checkpoint) sameRows(other *Checkpoint, want Tensor) (own, theirs []Tensor) {
	if t, err := c.Tensor(want.Name); err == nil {
		return []Tensor{t}, []Tensor{want}
	}
	if !strings.HasSuffix(want.Name, weightSuffix) {
		return nil, nil
	}
	block, _ := BlockOf(want.Name)
	for joined, parts := range joinedKinds {
		switch kind := Kind(want.Name); {
		case kind == joined:
			own, theirs = c.blockTensors(block, parts...), other.blockTensors(block, joined)
		case slices.Contains(parts, kind):
			own, theirs = c.blockTensors(block, joined), other.blockTensors(block, parts...)
		}
		if own != nil && slices.ContainsFunc(theirs, func(t Tensor) bool { return t.Name == want.Name }) {
			return own, theirs
		}
	}
	return nil, nil
}

// blockTensors returns a block's matrices of some kinds, or nil if one of them is missing.
func (c *Checkpoint) blockTensors(block int, kinds ...string) (tensors []Tensor) {
	for _, kind := range kinds {
		t, err := c.Tensor(ggml.of(block, kind))
		if err != nil {
			return nil
		}
		tensors = append(tensors, t)
	}
	return tensors
}

// matrices returns the number of matrices in a stack. It is 1 for any other tensor.
func (t Tensor) matrices() int { return elements(t.Shape[:max(0, len(t.Shape)-2)]) }

// rowsPerMatrix adds up the rows of some tensors, counting one expert of each stack.
func rowsPerMatrix(tensors ...Tensor) (rows int) {
	for _, t := range tensors {
		rows += t.Rows() / max(1, t.matrices())
	}
	return rows
}

// OptionalTensors returns the names of the tensors that another GGUF file of the same model may
// lack, as a set: the matrices of [Config.Idle] with their norms, and the scales of FP8 matrices.
func (c *Checkpoint) OptionalTensors() map[string]bool {
	if !c.config.GGUFLayout() {
		return nil
	}
	heads := map[int]bool{}
	for name := range c.config.MTP() {
		block, _ := BlockOf(name)
		heads[block] = true
	}
	optional := c.config.spareKeys()
	for name, t := range c.tensors {
		block, inBlock := BlockOf(name)
		if inBlock && heads[block] || endsInAny(name, runtimeScales) {
			optional[name] = true
		}
		if t.scaleName != "" {
			optional[t.scaleName] = true
		}
	}
	return optional
}
