package training

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
)

// ForTransformers returns a sparse or low-rank delta of the model c as it applies to the tensors that
// transformers has: with their names, their order of rows and columns, and their fused matrices. The
// error says why PEFT cannot load the delta.
func ForTransformers(delta *sparseft.Delta, c model.Config, tensors []model.StoredTensor) (*sparseft.Delta, error) {
	byTensor, sparse := map[string]sparseft.TensorDelta{}, !delta.LowRank()
	for _, t := range delta.Tensors {
		if sparse && (t.Rank > 0 || t.Indices == nil) {
			return nil, fmt.Errorf("PEFT has no format for this delta of method %s", delta.Options.Method)
		}
		byTensor[model.WeightOf(t.Name)] = t
	}
	if err := checkSparsePEFT(c); sparse && err != nil {
		return nil, err
	}
	whole := map[string]bool{}
	for _, m := range c.BranchModules() {
		t := byTensor[model.WeightOf(m.Name)]
		whole[m.Name] = t.Rows == m.Rows && t.Cols == m.Cols
	}
	out := *delta
	out.Tensors = nil
	for _, loaded := range tensors {
		r := relayout{StoredTensor: loaded}
		for _, name := range loaded.Sources {
			if t, ok := byTensor[name]; ok {
				r.parts = append(r.parts, t)
			}
		}
		if r.parts == nil {
			continue
		}
		t, err := r.apply(whole)
		if err != nil {
			return nil, err
		}
		t.Name = strings.TrimSuffix(loaded.Name, ".weight")
		out.Tensors = append(out.Tensors, t)
	}
	return &out, nil
}

// checkSparsePEFT returns an error if PEFT cannot load sparse adapters for a model.
func checkSparsePEFT(c model.Config) error {
	transposed := slices.ContainsFunc(c.StoredTensors(), func(t model.StoredTensor) bool { return t.Transposed })
	switch {
	case c.Experts.Count > 0:
		return errors.New("PEFT's sparse format does not support experts")
	case transposed:
		return errors.New("PEFT's sparse format does not support Conv1D layers")
	}
	return nil
}

// relayout moves the changes of some units into the tensor that holds them in transformers.
type relayout struct {
	model.StoredTensor
	parts []sparseft.TensorDelta // one for each source
}

// apply returns the change of the tensor. whole says which units have not been narrowed.
func (r relayout) apply(whole map[string]bool) (sparseft.TensorDelta, error) {
	t := r.parts[0]
	if r.Row == nil && r.Cols == nil {
		return t, nil
	}
	for _, p := range r.parts {
		if len(r.parts) != len(r.Sources) || !whole[p.Name] {
			return t, fmt.Errorf("the delta covers only a part of %s", r.Name)
		}
	}
	if r.Row == nil {
		r.Row = func(row int) (int, int) { return 0, row }
	}
	t.Rows = max(1, t.Experts) * r.Shape[len(r.Shape)-2]
	if t.Rank > 0 {
		r.moveFactors(&t)
	} else {
		r.moveValues(&t)
	}
	return t, nil
}

// moveFactors sets the factors of t. The ranks of fused matrices add up: A has the rows of each
// part's A, and a row of B is zero in the columns of the other part.
func (r relayout) moveFactors(t *sparseft.TensorDelta) {
	rank := t.Rank
	t.Rank, t.A = rank*len(r.parts), nil
	for expert := range max(1, t.Experts) {
		for _, p := range r.parts {
			t.A = append(t.A, p.A[expert*rank*t.Cols:][:rank*t.Cols]...)
		}
	}
	if r.Cols != nil {
		a := &model.Matrix{Rows: len(t.A) / t.Cols, Cols: t.Cols, Data: t.A}
		t.A = model.Decode(model.ColsAt(a, r.Cols)).Data
	}
	t.B = make([]float32, t.Rows*t.Rank)
	for i := range t.Rows {
		part, row := r.Row(i)
		copy(t.B[i*t.Rank+part*rank:], r.parts[part].B[row*rank:][:rank])
	}
}

// moveValues sets the indices and values of t.
func (r relayout) moveValues(t *sparseft.TensorDelta) {
	shift := make([]int, t.Cols) // from a part's column to the tensor's
	for to, from := range r.Cols {
		shift[from] = to - from
	}
	values := map[int32]float32{}
	for i := range t.Rows {
		part, row := r.Row(i)
		p := r.parts[part]
		first, _ := slices.BinarySearch(p.Indices, int32(row*t.Cols))
		end, _ := slices.BinarySearch(p.Indices, int32((row+1)*t.Cols))
		for k := first; k < end; k++ {
			col := int(p.Indices[k]) % t.Cols
			values[int32(i*t.Cols+col+shift[col])] = p.Values[k]
		}
	}
	t.Indices, t.Values = slices.Sorted(maps.Keys(values)), nil
	for _, at := range t.Indices {
		t.Values = append(t.Values, values[at])
	}
}
