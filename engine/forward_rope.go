package engine

import (
	"cmp"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// rotary holds the rotary embeddings of the positions needed so far.
//
// Su et al., RoFormer: Enhanced Transformer with Rotary Position Embedding, arXiv:2104.09864; pairs
// are (i, i+HeadDim/2), as in Hugging Face transformers.
type rotary struct {
	inv      []float32 // [HeadDim/2] angle of a pair per position; empty if nothing is rotated
	cos, sin []float32 // [positions x HeadDim/2]
	scale    float32   // factor of the scores
	head     int       // elements of a head, of which the first 2·len(inv) are rotated
	paired   bool      // see model.Config.PairedHeads
	factor   float32   // of the tables, and so of queries and keys: see model.Config.RopeAttention

	original int     // context length before it was extended
	long     *rotary // for windows that are longer than that; nil: the same
	growth   float64 // see model.RopeScaling.QueryGrowth
}

// newRotaries returns the embeddings of layers without and with a sliding window.
func newRotaries(c model.Config) [2]*rotary {
	scale := float32(1 / math.Sqrt(float64(c.HeadDim)))
	if c.AttentionScale != 0 {
		scale = float32(c.AttentionScale)
	}
	if c.LearnedPositions {
		t := &rotary{scale: scale, head: c.HeadDim}
		return [2]*rotary{t, t}
	}
	all := &rotary{inv: c.InvFreq(), scale: scale, factor: c.RopeAttention(), paired: c.PairedHeads, head: c.HeadDim}
	if s := c.RopeScaling; s != nil {
		all.original, all.growth = s.OriginalMaxPositions, s.QueryGrowth
	}
	if inv := c.LongInvFreq(); inv != nil {
		long := *all
		long.inv = inv
		all.long = &long
	}
	if c.LocalTheta == 0 {
		return [2]*rotary{all, all}
	}
	return [2]*rotary{all, {inv: c.LocalInvFreq(), scale: scale, factor: 1, head: cmp.Or(c.LocalHeadDim, c.HeadDim)}}
}

// extend extends the tables to positions 0 … n-1. The angle is rounded to float32 before its cosine
// and sine are taken, as the reference implementations do.
func (t *rotary) extend(n int) {
	if len(t.inv) == 0 {
		return
	}
	if t.long != nil && n > t.original {
		t.long.extend(n)
	}
	for p := len(t.cos) / len(t.inv); p < n; p++ {
		for _, inv := range t.inv {
			sin, cos := exact.Sincos(float64(float32(p) * inv))
			t.cos = append(t.cos, float32(cos)*t.factor)
			t.sin = append(t.sin, float32(sin)*t.factor)
		}
	}
}

// rotation is what a position does to its queries and keys.
type rotation struct {
	cos, sin []float32 // for each rotated pair; empty if nothing is rotated
	head     int       // elements of a head
	paired   bool
	scale    float32 // factor of the queries
}

// at returns the rotation of row i of a row block. With LongRoPE it depends on the length of the
// row's window, as in transformers. The windows of one row block have the same length.
func (t *rotary) at(b *batch, r rowBlock, i int) rotation {
	if t.long != nil && len(b.windows[r.window]) > t.original {
		t = t.long
	}
	position, pairs := r.position(i), len(t.inv)
	from, to := position*pairs, (position+1)*pairs
	turn := rotation{cos: t.cos[from:to], sin: t.sin[from:to], head: t.head, paired: t.paired, scale: t.scale}
	if t.growth != 0 {
		turn.scale *= float32(1 + float64(t.growth*exact.Log(float64(1+position/t.original))))
	}
	return turn
}

// rotate applies the norm, if there is one, and then the rotation to every head of a row.
func (t rotation) rotate(row []float32, norm *norm) {
	for head := range slices.Chunk(row, t.head) {
		if norm != nil {
			norm.apply(head, head)
		}
		t.turn(head, t.sin)
	}
}

// turn rotates each pair of a head. Negated sines rotate it back.
func (t rotation) turn(head, sin []float32) {
	if !t.paired && len(sin) > 0 {
		kernel.Rope(head[:2*len(sin)], t.cos, sin)
		return
	}
	for i, c := range t.cos {
		a, b := head[2*i], head[2*i+1]
		head[2*i], head[2*i+1] = float32(a*c)-float32(b*sin[i]), float32(b*c)+float32(a*sin[i]) // never fused
	}
}
