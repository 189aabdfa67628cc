package engine

import (
	"context"
	"fmt"
	"iter"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
)

const (
	// blockRows is the maximum number of positions of a window that one thread takes through a
	// layer at a time: enough to use every panel of a weight matrix many times while the
	// activations stay in its cache. A multiple of panelRows.
	blockRows = 128
	// threadBlocks is the minimum number of row blocks of a batch for each thread; blocks are made
	// smaller to reach it.
	threadBlocks = 2
	// threadTokens is the number of tokens of a batch for each thread.
	threadTokens = 4 * blockRows
	// ffnCols is the number of channels of an MLP computed at a time before down, a multiple of
	// panelRows: few enough to stay in the cache.
	ffnCols = 256
)

// batch is a group of windows that pass through the layers together, and their state between two
// layers. Its size affects memory and the use of threads, never a result: all arithmetic is per
// position, in a fixed order.
type batch struct {
	windows [][]int32
	first   int   // index of windows[0] in the call
	start   []int // row of the first position of each window in x and q
	rows    int
	blocks  []rowBlock

	x  []float32 // [rows x Hidden] residual stream, then what the rows carry
	q  rows      // [rows x Heads*headStride] rotated and scaled queries
	qs buffer    // buffer of q
	kv kvCache   // keys and values of the current layer

	routes routes     // of the current layer's experts
	net    netRows    // of the current layer's delta net
	gates  activation // [rows x Heads*HeadDim] of gated attention
	state  []float32  // of the current layer's delta net for each text, in generation; else nil
}

// rowBlock is a run of positions of one window or, if across is set, one position of several.
type rowBlock struct {
	window   int  // index in the batch
	first, n int  // positions first … first+n-1 of the window
	row      int  // row of position first in the batch
	across   bool // position first of the windows window … window+n-1
	// joined lists the consecutive blocks that this one consists of: see [Model.joinBlocks].
	joined []rowBlock
}

// position returns the position of row i of the block.
func (r rowBlock) position(i int) int {
	if r.across {
		return r.first
	}
	for _, part := range r.joined {
		if at := r.row + i - part.row; at < part.n {
			return part.first + at
		}
	}
	return r.first + i
}

// windows returns the parts of the block that belong to one window, with their first rows in it.
func (r rowBlock) windows() iter.Seq2[int, rowBlock] {
	return func(yield func(int, rowBlock) bool) {
		if r.joined != nil {
			for _, part := range r.joined {
				if !yield(part.row-r.row, part) {
					break
				}
			}
			return
		}
		if !r.across {
			yield(0, r)
			return
		}
		for i := range r.n {
			if !yield(i, rowBlock{window: r.window + i, first: r.first, n: 1, row: r.row + i}) {
				return
			}
		}
	}
}

// scratch is the memory that one thread needs to take a row block through a layer.
type scratch struct {
	decode      []float32 // [panelRows x Cols] rows of a weight matrix
	in          buffer    // [blockRows x Hidden] normed input of a sub-block
	out         []float32 // [blockRows x Hidden] output of a sub-block
	q, k, v     []float32 // [blockRows x Heads*HeadDim], [blockRows x KVHeads*HeadDim]
	qkv         []float32 // [blockRows x (Heads+2·KVHeads)*HeadDim], if one matrix computes them
	ctx         []float32 // [blockRows x Heads*HeadDim] output of the heads
	ctxIn       buffer    // the same, converted for the product with o
	gate, up    []float32 // [blockRows x ffnCols] some channels of the MLP
	act         buffer    // [blockRows x FFN] input of down
	scores      []float32 // [queryRows x keyCols]
	probs       buffer    // the same, converted for the product with the values
	tile        []float32 // [blockRows x tileCols] logits
	teacherTile []float32 // logits of the teacher
	input       buffer    // [gramRows x rows of the batch] inputs of a module, transposed
	table       []float32 // a row of the embeddings for each block
	rounded     []rounded // the input of some modules, rounded
	expert      *panels   // some rows of an expert's matrix

	back backwardScratch
}

// span is the windows from … to-1 of a call.
type span struct{ from, to int }

// spans splits the windows of a call into batches.
func (m *Model) spans(windows [][]int32) []span { return spansOf(windows, m.threads*threadTokens) }

// spansOf splits windows into batches of at most so many tokens, or of one window.
func spansOf(windows [][]int32, most int) []span {
	var spans []span
	for from := 0; from < len(windows); {
		to, tokens := from, 0
		for to < len(windows) && (to == from || tokens+len(windows[to]) <= most) {
			tokens += len(windows[to])
			to++
		}
		spans = append(spans, span{from, to})
		from = to
	}
	return spans
}

// check returns an error that names the first window that the model cannot score.
func (m *Model) check(windows [][]int32) error {
	for i, w := range windows {
		if len(w) < 2 {
			return fmt.Errorf("engine: window %d has %d tokens; at least 2 are needed", i, len(w))
		}
		if len(w) > m.config.MaxPositions {
			return fmt.Errorf("engine: window %d has %d tokens; the model takes at most %d", i, len(w), m.config.MaxPositions)
		}
		for p, id := range w {
			if id < 0 || int(id) >= m.config.Vocab {
				return fmt.Errorf("engine: window %d, position %d: token %d is outside the model's vocabulary of %d", i, p, id, m.config.Vocab)
			}
		}
	}
	return nil
}

// layout prepares the model's batch for a span of the windows. The caller sets the residual stream.
func (m *Model) layout(windows [][]int32, s span) *batch {
	c, b := m.config, m.work
	*b = batch{windows: windows[s.from:s.to], first: s.from, start: b.start[:0], blocks: b.blocks[:0], x: b.x, qs: b.qs, kv: b.kv, routes: b.routes, net: b.net, gates: b.gates}
	longest, each := 0, m.blockSize(tokensOf(b.windows))
	for i, w := range b.windows {
		b.start = append(b.start, b.rows)
		for first := 0; first < len(w); first += each {
			n := min(each, len(w)-first)
			b.blocks = append(b.blocks, rowBlock{window: i, first: first, n: n, row: b.rows + first})
		}
		b.rows += len(w)
		longest = max(longest, len(w))
	}
	m.extend(longest)
	b.q = m.rows(&b.qs, b.rows, c.Heads*m.headStride(c.HeadDim))
	b.kv.reset(m, c.HeadDim, b.windows)
	return b
}

// joinBlocks joins the row blocks of short windows, which would otherwise each read all weights for
// a few positions. It does nothing for models with a part that looks up the window of a row block.
func (m *Model) joinBlocks(b *batch) {
	if c := m.config; c.DeltaNet.Blocks != nil || c.PerLayerDim > 0 || m.rotaries[0].long != nil {
		return
	}
	var blocks []rowBlock
	most := m.blockSize(b.rows)
	for _, r := range b.blocks {
		if len(blocks) == 0 || blocks[len(blocks)-1].n+r.n > most {
			blocks = append(blocks, rowBlock{row: r.row})
		}
		last := &blocks[len(blocks)-1]
		last.n += r.n
		last.joined = append(last.joined, r)
	}
	b.blocks = blocks
}

// blockSize returns the number of positions in the row blocks of so many positions.
func (m *Model) blockSize(positions int) int {
	return min(blockRows, ceil(positions/(threadBlocks*m.threads)+1, panelRows))
}

// tokensOf returns the number of tokens in some windows.
func tokensOf(windows [][]int32) (tokens int) {
	for _, w := range windows {
		tokens += len(w)
	}
	return tokens
}

// extend extends the rotary embeddings to n positions.
func (m *Model) extend(n int) {
	for _, t := range m.rotaries {
		t.extend(n)
	}
}

// embed writes the embeddings of the batch's tokens to its residual stream.
func (m *Model) embed(b *batch, embedding choice) error {
	for i, w := range b.windows {
		for position, id := range w {
			if err := m.embedToken(b, b.start[i]+position, embedding, id, position); err != nil {
				return err
			}
		}
	}
	return nil
}

// embedToken gives a row of a batch the state of a token at a position before the first block.
func (m *Model) embedToken(b *batch, at int, embedding choice, id int32, position int) error {
	row, carried := b.x[at*m.config.Hidden:][:m.config.Hidden], m.carried(b, at, 1)
	embedding.weights.DecodeRows(int(id), 1, row)
	if m.tokenNorm != nil {
		m.tokenNorm.apply(row, row)
	}
	if m.config.EmbeddingScale != 0 {
		kernel.Scale(row, float32(m.config.EmbeddingScale))
	}
	if m.positions != nil {
		kernel.Add(row, m.positions.data[position*len(row):][:len(row)])
	}
	if notFinite(row) >= 0 {
		return fault.NotFinite("engine: %s: row %d holds a weight that is NaN or infinite", embedding.name, id)
	}
	clear(carried) // for what a dropped branch would have left
	copy(m.carries.token.in(carried), row)
	return nil
}

// run runs f for n tasks on all threads, each with the memory of its thread.
func (m *Model) run(n int, f func(i int, s *scratch)) {
	m.pool.Run(n, func(i int) {
		s := <-m.scratch
		defer func() { m.scratch <- s }()
		f(i, s)
	})
}

// runUntil is like run, but begins no task after ctx is done, and returns ctx's error.
func (m *Model) runUntil(ctx context.Context, n int, f func(i int, s *scratch)) error {
	m.run(n, func(i int, s *scratch) {
		if ctx.Err() == nil {
			f(i, s)
		}
	})
	return ctx.Err()
}

// each runs f for every row block of the batch on all threads. It stops soon after ctx is done.
func (m *Model) each(ctx context.Context, b *batch, f func(rowBlock, *scratch)) error {
	return m.runUntil(ctx, len(b.blocks), func(i int, s *scratch) { f(b.blocks[i], s) })
}

// headStride returns the stride of the heads in a row of queries: their width, padded to the depth
// of bfloat16 products in fast numerics.
func (m *Model) headStride(width int) int {
	if m.numerics == Exact {
		return width
	}
	return ceil(width, depthBF16)
}

// normed returns the normed residual stream of a row block.
func (m *Model) normed(b *batch, norm *norm, r rowBlock, s *scratch, tap *tap) rows {
	hidden := m.config.Hidden
	in := m.rows(&s.in, blockRows, hidden)
	for i := range r.n {
		in.set(i, hidden, &s.in, func(row []float32) {
			norm.apply(row, b.x[(r.row+i)*hidden:][:hidden])
			tap.record(0, r, i, 0, row)
		})
	}
	return in
}

// apply computes n rows of y = W·x + bias, width numbers each, with stride ld. If w is nil, y is
// the bias.
func (m *Model) apply(y []float32, ld, width int, bias []float32, w *panels, x rows, n int) {
	if w != nil {
		w.times(y, ld, x, n, 0, w.count())
		if bias == nil {
			return
		}
	}
	for i := range n {
		row := y[i*ld:][:width]
		if w == nil {
			clear(row)
		}
		if bias != nil {
			kernel.Add(row, bias)
		}
	}
}
