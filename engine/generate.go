package engine

import (
	"context"
	"fmt"

	"github.com/paretopress/paretopress/internal/kernel"
)

// Generate writes several texts of n tokens each at once. first holds the first token of each. next
// returns the token that follows the given ones in a text; it may change the logits, which are those
// of the whole vocabulary, and is called for several texts at the same time. progress may be nil;
// otherwise it is called with the number of tokens that each text has.
//
// The texts do not depend on one another. Each takes [Model.TextBytes] of memory.
func (m *Model) Generate(ctx context.Context, first []int32, n int, next func(text int, tokens []int32, logits []float32) int32, progress func(done int)) ([][]int32, error) {
	texts := make([][]int32, len(first))
	for i, id := range first {
		texts[i] = make([]int32, n)
		texts[i][0] = id
	}
	if err := m.check(texts); err != nil {
		return nil, err
	}
	p, err := m.plan(nil)
	if err != nil {
		return nil, err
	}
	m.beginForward()
	c, vocab := m.config, m.config.Vocab
	b := &batch{windows: texts, rows: len(texts), x: make([]float32, m.stateSize(len(texts)))}
	b.q = m.rows(&b.qs, b.rows, c.Heads*m.headStride(c.HeadDim))
	m.extend(n)
	caches, states := make([]kvCache, c.Layers), make([][]float32, c.Layers)
	for _, br := range m.branches {
		switch mixer := br.mixer.(type) {
		case *attention:
			caches[br.block].reset(m, mixer.dim, texts)
		case *deltaNet:
			states[br.block] = make([]float32, len(texts)*mixer.stateSize())
		}
	}
	logits, f := make([]float32, len(texts)*vocab), &output{head: p.head}
	each := min(blockRows, (b.rows+m.threads-1)/m.threads)
	for at := range n - 1 {
		b.blocks = b.blocks[:0]
		for row := 0; row < b.rows; row += each {
			b.blocks = append(b.blocks, rowBlock{window: row, first: at, n: min(each, b.rows-row), row: row, across: true})
		}
		for i, text := range texts {
			if err := m.embedToken(b, i, p.embedding, text[at], at); err != nil {
				return nil, err
			}
		}
		for i, s := range p.steps {
			b.kv, b.state = caches[m.branches[i].block], states[m.branches[i].block]
			if err := m.advance(ctx, b, i, s); err != nil {
				return nil, err
			}
		}
		if err := m.logits(ctx, b, f, logits); err != nil {
			return nil, err
		}
		m.pool.Run(len(texts), func(i int) { texts[i][at+1] = next(i, texts[i][:at+1], logits[i*vocab:][:vocab]) })
		for i, text := range texts {
			if id := text[at+1]; id < 0 || int(id) >= vocab {
				return nil, fmt.Errorf("engine: text %d goes on with token %d, the vocabulary has %d", i, id, vocab)
			}
		}
		if progress != nil {
			progress(at + 2)
		}
	}
	return texts, nil
}

// TextBytes returns the memory, in bytes, that Generate takes for a text of n tokens: mostly its
// keys and values.
func (m *Model) TextBytes(n int) int64 {
	each := int64(4)
	if m.numerics != Exact {
		each = 2
	}
	bytes := 4 * int64(m.config.Vocab)
	for block := range m.config.Layers {
		k := kvCache{numerics: m.numerics, headDim: m.config.HeadDimOf(block)}
		keys, values := k.sizes(n)
		if net := m.config.DeltaNet; net.Blocks != nil && net.Blocks[block] {
			bytes += 4 * int64((&deltaNet{DeltaNet: net}).stateSize())
		} else {
			bytes += each * int64(m.config.KVHeads) * int64(keys+values)
		}
	}
	return bytes
}

// logits computes the logits of the whole vocabulary for each row of a batch, [rows x Vocab].
func (m *Model) logits(ctx context.Context, b *batch, f *output, logits []float32) error {
	if err := m.finish(ctx, b, f); err != nil {
		return err
	}
	vocab := m.config.Vocab
	for first := 0; first < vocab; first += sliceTiles * tileCols {
		heads, err := m.headSlices([]*output{f}, nil, first, min(sliceTiles*tileCols, vocab-first))
		if err == nil {
			err = f.err
		}
		if err != nil {
			return err
		}
		head := heads[f.head.key]
		err = m.each(ctx, b, func(r rowBlock, _ *scratch) {
			f.head.logits(logits[r.row*vocab+first:], vocab, head, f.hidden.from(r.row), r.n, 0, head.shape()[0])
		})
		m.release([]*panels{head})
		if err != nil {
			return err
		}
	}
	return nil
}

// Sample draws a token with the probabilities that the logits give at a temperature, which is above
// 0. u is a random number in [0, 1). It overwrites the logits. The result is -1 if they are not
// finite.
func Sample(logits []float32, temperature, u float64) int32 {
	kernel.Scale(logits, float32(1/temperature))
	var sum kernel.Online
	sum.Add(logits)
	total := 0.0
	for _, x := range logits {
		total += float64(x)
	}
	if !finite(total) {
		return -1
	}
	left, last := float64(u*total), int32(-1)
	for i, x := range logits {
		if x > 0 {
			if last = int32(i); left < float64(x) {
				break
			}
			left -= float64(x)
		}
	}
	return last
}
