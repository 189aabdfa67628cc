package model

import (
	"fmt"
	"maps"
)

// HasTokenRows reports whether a matrix of [Config.Matrices] has one row for each token.
func (c Config) HasTokenRows(name string) bool {
	return name == c.EmbeddingUnit() || name == c.OwnHeadUnit() || name == PerLayerEmbedding
}

// WithTokens returns a view of the model in which token i has the model's row rows[i] in the
// embeddings and the head, or zeros if that is negative. The view is for computing predictions: its
// tokenizer and its digest are still the model's. It must not be used after the checkpoint is
// closed, and need not be closed.
func (c *Checkpoint) WithTokens(rows []int32) *Checkpoint {
	same := len(rows) == c.config.Vocab
	for i, row := range rows {
		same = same && int(row) == i
	}
	if same {
		return c
	}
	view := c.view()
	view.tensors, view.config.Vocab = maps.Clone(c.tensors), len(rows)
	for _, unit := range []string{c.config.EmbeddingUnit(), c.config.OwnHeadUnit(), PerLayerEmbedding} {
		if t, err := c.Tensor(unit); err == nil {
			view.tensors[WeightOf(unit)] = Tensor{
				Name: t.Name, Shape: []int{len(rows), t.Cols()}, Type: t.Type,
				kind: notDecoded, compressed: pickedRows{t, rows},
			}
		}
	}
	return view
}

// WithVocab is [Checkpoint.WithTokens] for the first rows of the model, followed by zeros if it has
// fewer. It returns an error unless rows is positive.
func (c *Checkpoint) WithVocab(rows int) (*Checkpoint, error) {
	if rows < 1 {
		return nil, fmt.Errorf("model: %s: a vocabulary of %d tokens, want at least 1", c.ref, rows)
	}
	first := make([]int32, rows)
	for i := range first {
		first[i] = int32(i)
		if i >= c.config.Vocab {
			first[i] = -1
		}
	}
	return c.WithTokens(first), nil
}

// pickedRows is a matrix of some rows of a tensor. A negative row stands for zeros.
type pickedRows struct {
	from Tensor
	rows []int32
}

func (p pickedRows) bytes() int64 { return p.from.Bytes() / int64(p.from.Rows()) * int64(len(p.rows)) }

func (p pickedRows) check(string) error { return p.from.Check() }

func (p pickedRows) decodeRows(first, n int, dst []float32) {
	cols := p.from.Cols()
	for i, row := range p.rows[first:][:n] {
		if row < 0 {
			clear(dst[i*cols:][:cols])
		} else {
			p.from.DecodeRows(int(row), 1, dst[i*cols:][:cols])
		}
	}
}
