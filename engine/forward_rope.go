package engine

import (
	"cmp"
	"math"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// rotary holds the rotary embeddings of the positions needed so far.
//
// Su et al., RoFormer: Enhanced Transformer with Rotary Position Embedding, arXiv:2104.09864; pairs
// are (i, i+HeadDim/2), as in Hugging Face transformers.
type rotary struct {
	inv      []float32 // [HeadDim/2] angle of a pair per position
	cos, sin []float32 // [positions x HeadDim/2]
	scale    float32   // factor of the scores
	still    bool      // nothing is rotated
	head     int       // elements of a head, of which the first 2·len(inv) are rotated
	paired   bool      // see model.Config.PairedHeads
	factor   float32   // of the tables, and so of queries and keys: see model.Config.RopeAttention
}

// newRotaries returns the embeddings of layers without and with a sliding window.
func newRotaries(c model.Config) [2]*rotary {
	scale := float32(1 / math.Sqrt(float64(c.HeadDim)))
	if c.AttentionScale != 0 {
		scale = float32(c.AttentionScale)
	}
	if c.LearnedPositions {
		t := &rotary{scale: scale, still: true}
		return [2]*rotary{t, t}
	}
	all := &rotary{inv: c.InvFreq(), scale: scale, factor: c.RopeAttention(), paired: c.PairedHeads, head: c.HeadDim}
	if c.LocalTheta == 0 {
		return [2]*rotary{all, all}
	}
	return [2]*rotary{all, {inv: c.LocalInvFreq(), scale: scale, factor: 1, head: cmp.Or(c.LocalHeadDim, c.HeadDim)}}
}

// extend extends the tables to positions 0 … n-1. The angle is rounded to float32 before its cosine
// and sine are taken, as the reference implementations do.
func (t *rotary) extend(n int) {
	if t.still {
		return
	}
	for p := len(t.cos) / len(t.inv); p < n; p++ {
		for _, inv := range t.inv {
			sin, cos := exact.Sincos(float64(float32(p) * inv))
			t.cos = append(t.cos, float32(cos)*t.factor)
			t.sin = append(t.sin, float32(sin)*t.factor)
		}
	}
}

// rotate applies the norm of the heads, if there is one, and the rotation of a position to every
// head of a row. Where positions have embeddings it does nothing.
func (t *rotary) rotate(row []float32, norm *norm, position int) {
	if t.still {
		return
	}
	d, pairs := t.head, len(t.inv)
	cos := t.cos[position*pairs:][:pairs]
	sin := t.sin[position*pairs:][:pairs]
	for at := 0; at < len(row); at += d {
		head := row[at:][:d]
		if norm != nil {
			norm.apply(head, head)
		}
		t.turn(head, cos, sin)
	}
}

// turn rotates each pair of a head by its angle.
func (t *rotary) turn(head, cos, sin []float32) {
	if !t.paired {
		kernel.Rope(head[:2*len(cos)], cos, sin)
		return
	}
	for i, c := range cos {
		a, b := head[2*i], head[2*i+1]
		head[2*i], head[2*i+1] = float32(a*c)-float32(b*sin[i]), float32(b*c)+float32(a*sin[i]) // never fused
	}
}
