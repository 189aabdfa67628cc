package sparseft

import "fmt"

// CheckModel returns an error if the delta was not trained from the model with this digest.
func (d *Delta) CheckModel(digest string) error {
	if d.Base != digest {
		return fmt.Errorf("sparseft: the delta is for the model %.12s, this is %.12s: "+
			"give the model that it was trained on", d.Base, digest)
	}
	return nil
}

// Check returns an error if the delta was not trained from these weights, or has another shape.
func (t *TensorDelta) Check(b Base, rows, cols int) error {
	if rows != t.Rows || cols != t.Cols {
		return fmt.Errorf("sparseft: the delta of %s is for %d x %d weights, the tensor has %d x %d", t.Name, t.Rows, t.Cols, rows, cols)
	}
	if have := Digest(b, rows, cols); have != t.Digest {
		return fmt.Errorf("sparseft: the delta of %s is for another base: weights with SHA-256 %.12s, these have %.12s", t.Name, t.Digest, have)
	}
	if t.Scales == nil {
		return nil
	}
	n := 0
	if q, ok := b.(Quantized); ok {
		scales, _ := q.Scales()
		n = len(scales)
	}
	if n != len(t.Scales) {
		return fmt.Errorf("sparseft: the delta of %s has %d scales, the tensor %d", t.Name, len(t.Scales), n)
	}
	return nil
}

// Saved holds the weights that a merge overwrote: for a sparse delta the weights at its indices,
// otherwise the whole tensor. It is not part of a delta file, because the base model has these
// weights.
type Saved struct {
	indices []int32
	values  []float32
}

// Merge adds the delta to w, the row-major weights that it was trained from. The result equals the
// trained weights bit for bit. It does not check that w is the right base; see [TensorDelta.Check].
// Scales are not merged into weights, but into their stored form by [Quantized.Rescale].
func (t *TensorDelta) Merge(w []float32) Saved {
	if len(w) != t.Rows*t.Cols {
		panic(fmt.Sprintf("sparseft: %d weights for a delta of %d x %d", len(w), t.Rows, t.Cols))
	}
	var s Saved
	if t.Rank > 0 || t.Indices == nil {
		s.values = append(s.values, w...)
	} else {
		s.indices = append([]int32{}, t.Indices...)
		for _, at := range t.Indices {
			s.values = append(s.values, w[at])
		}
	}
	if t.Rank > 0 {
		addProduct(w, t.A, t.B, t.Scale, t.Rank, t.Cols, 0, t.Rows)
	}
	for i, at := range t.Indices {
		w[at] += t.Values[i]
	}
	if t.Indices == nil {
		for i, d := range t.Values {
			if d != 0 {
				w[i] += d
			}
		}
	}
	t.Mask.clear(w, 0)
	return s
}

// Unmerge restores the weights in w that a merge overwrote, bit for bit, so callers can switch
// between deltas. Subtracting the delta would not be exact, because the sum was rounded. Deltas
// that were merged on top of one another must be unmerged in reverse order.
func (s Saved) Unmerge(w []float32) {
	if s.indices == nil {
		copy(w, s.values)
		return
	}
	for i, at := range s.indices {
		w[at] = s.values[i]
	}
}
