package engine

import (
	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// pass calls f for every tile of the vocabulary and every block of predictions; backward selects
// whether the transposes are decoded too.
func (h *headBackward) pass(backward, withTeacher bool, f func(r rowBlock, s *scratch, tile, first, width int)) error {
	vocab := h.g.m.config.Vocab
	for first := 0; first < vocab; first += sliceTiles * tileCols {
		n := min(sliceTiles*tileCols, vocab-first)
		tiles := ceil(n, tileCols) / tileCols
		for i := range tiles {
			if err := h.decode(i, first+i*tileCols, min(tileCols, n-i*tileCols), backward, withTeacher); err != nil {
				return err
			}
		}
		err := h.each(func(r rowBlock, s *scratch) {
			for i := range tiles {
				f(r, s, i, first+i*tileCols, min(tileCols, n-i*tileCols))
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// decode decodes n rows of the head from row first on, and of the teacher's head, as tile i.
func (h *headBackward) decode(i, first, n int, transposed, withTeacher bool) error {
	if _, err := h.g.decode(&h.tiles[i], choice{name: h.choice.name, weights: rowsOf{h.choice.weights, first, n}}, true, transposed); err != nil {
		return err
	}
	if !withTeacher {
		return nil
	}
	if h.choice.key == h.taughtBy.key {
		h.teacherTiles[i].w = h.tiles[i].w
		return nil
	}
	_, err := h.g.decode(&h.teacherTiles[i], choice{name: h.taughtBy.name, weights: rowsOf{h.taughtBy.weights, first, n}}, true, false)
	return err
}

// tileLogits writes the logits of a decoded tile for a block of predictions to s.tile.
func (h *headBackward) tileLogits(r rowBlock, s *scratch, tile, first, width int) {
	s.tile = grow(s.tile, blockRows*logitGradLD)
	h.choice.logits(s.tile, logitGradLD, h.tiles[tile].w, h.hidden.read(h.g.m, r.row, r.n, &s.in), r.n, 0, width)
	h.choice.ignore(s.tile, logitGradLD, r.n, first, width)
}

// teacherLogits writes the teacher's logits of a decoded tile to s.back.teacherProbs.
func (h *headBackward) teacherLogits(r rowBlock, s *scratch, tile, first, width int) {
	s.back.teacherProbs = grow(s.back.teacherProbs, blockRows*logitGradLD)
	h.taughtBy.logits(s.back.teacherProbs, logitGradLD, h.teacherTiles[tile].w, h.teacher.from(r.row), r.n, 0, width)
	h.taughtBy.ignore(s.back.teacherProbs, logitGradLD, r.n, first, width)
}

// sum adds a tile to the sums of exp of a block of predictions.
func (h *headBackward) sum(r rowBlock, s *scratch, tile, first, width int) {
	warm := h.hasTeacher && h.temperature != 1
	h.tileLogits(r, s, tile, first, width)
	if warm {
		h.teacherLogits(r, s, tile, first, width)
	}
	for i := range r.n {
		k, logits := r.row+i, s.tile[i*logitGradLD:][:width]
		h.sums[k].add(kernel.MaxSumExp(logits))
		if t := int(h.target[k]) - first; t >= 0 && t < width {
			h.logit[k] = float64(logits[t])
		}
		if warm {
			teach := s.back.teacherProbs[i*logitGradLD:][:width]
			kernel.Scale(logits, float32(1/h.temperature))
			kernel.Scale(teach, float32(1/h.temperature))
			h.scaledSums[k].add(kernel.MaxSumExp(logits))
			h.teacherSums[k].add(kernel.MaxSumExp(teach))
		}
	}
}

// online does the work of sum. It also adds the rows of the head in a tile, weighted by e^(logit -
// largest logit so far), to the gradient of the hidden states. So one pass suffices without a
// teacher (Milakov and Gimelshein, arXiv 1805.02867).
func (h *headBackward) online(r rowBlock, s *scratch, tile, first, width int) {
	h.tileLogits(r, s, tile, first, width)
	for i := range r.n {
		k, logits := r.row+i, s.tile[i*logitGradLD:][:width]
		if t := int(h.target[k]) - first; h.draw == 0 && t >= 0 && t < width {
			h.logit[k] = float64(logits[t])
		}
		s.back.logits = append(s.back.logits[:0], logits...)
		before := h.sums[k]
		h.sums[k].add(kernel.MaxSumExp(logits))
		if after := h.sums[k].max; first > 0 && after > before.max {
			kernel.Scale(h.grad.row(k), float32(exact.Exp(before.max-after)))
		}
		kernel.ExpSum(logits, float32(h.sums[k].max))
		if h.draw != 0 {
			if t, ok := h.drawTarget(k, first, before, logits); ok {
				h.target[k], h.logit[k] = int32(first+t), float64(s.back.logits[t])
			}
		}
		h.choice.capGrad(logits, s.back.logits)
	}
	h.addRows(r, s, tile, first, width)
}

// drawTarget decides whether the target of prediction k is in the tile of tokens from first on,
// given that it is there or in an earlier tile, and returns its index in the tile. weights are the
// exponentials of the tile's logits, relative to the largest so far, and before is the sum over the
// earlier tiles.
func (h *headBackward) drawTarget(k, first int, before logSum, weights []float32) (int, bool) {
	after := h.sums[k]
	part := after.sum
	if before.sum > 0 {
		part -= float64(before.sum * exact.Exp(before.max-after.max))
	}
	u := float64(uniform(h.draw, uint64(k)<<32|uint64(first)) * after.sum)
	if u >= part {
		return 0, false
	}
	for j, w := range weights {
		if u -= float64(w); u < 0 {
			return j, true
		}
	}
	return len(weights) - 1, true // the sums differ by rounding
}

// uniform returns the number of a counter in a random sequence that is uniform in [0, 1):
// SplitMix64 (Steele, Lea and Flood, Fast Splittable Pseudorandom Number Generators, OOPSLA 2014).
func uniform(seed, counter uint64) float64 {
	x := seed + (counter+1)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64((x^x>>31)>>11) / (1 << 53)
}

// finishOnline completes the gradient after online: it divides by the sums and subtracts the rows
// of the targets.
func (h *headBackward) finishOnline(r rowBlock, s *scratch) {
	m := h.g.m
	cols := h.grad.cols
	s.decode = grow(s.decode, panelRows*cols)
	row := s.decode[:cols]
	for k := r.row; k < r.row+r.n; k++ {
		h.choice.weights.DecodeRows(int(h.target[k]), 1, row)
		if m.numerics != Exact { // rounded like the other rows in the products
			for j, x := range row {
				row[j] = float16.DecodeBF16(float16.EncodeBF16(x))
			}
		}
		kernel.Scale(h.grad.row(k), float32(h.nll/h.sums[k].sum))
		target := [1]float32{float32(-h.nll)}
		h.choice.capGrad(target[:], []float32{float32(h.logit[k])})
		kernel.AddScaled(h.grad.row(k), row, target[0])
	}
}

// addGrad adds a tile's part to the gradient of the hidden states of a block of predictions.
func (h *headBackward) addGrad(r rowBlock, s *scratch, tile, first, width int) {
	s.tile = grow(s.tile, blockRows*logitGradLD)
	h.logitGrad(s.tile, logitGradLD, r, s, tile, first, width, true)
	h.addRows(r, s, tile, first, width)
}

// addRows adds the rows of the head, weighted by the numbers in s.tile, to the gradient of the
// hidden states. The sum over each tile starts at 0. In a single chain over the vocabulary, the
// terms of thousands of improbable tokens would be lost to rounding beside the probable ones.
func (h *headBackward) addRows(r rowBlock, s *scratch, tile, first, width int) {
	m, hidden := h.g.m, h.grad.cols
	in := rows{f32: s.tile, ld: logitGradLD}
	if m.numerics != Exact {
		in = m.rows(&s.act, r.n, width)
		for i := range r.n {
			in.round(i, s.tile[i*logitGradLD:][:width])
		}
	}
	t := h.tiles[tile].t
	if first == 0 {
		h.grad.product(r.row, r.n, t, in, false)
		return
	}
	s.out = grow(s.out, blockRows*hidden)
	t.times(s.out, hidden, in, r.n, 0, t.count())
	for i := range r.n {
		kernel.Add(h.grad.row(r.row+i), s.out[i*hidden:][:hidden])
	}
}

// logitGrad writes the gradients of the logits of a tile for a block of predictions to dst. With
// value it also adds to the divergence.
func (h *headBackward) logitGrad(dst []float32, ld int, r rowBlock, s *scratch, tile, first, width int, value bool) {
	m := h.g.m
	h.choice.logits(dst, ld, h.tiles[tile].w, h.hidden.read(m, r.row, r.n, &s.in), r.n, 0, width)
	h.choice.ignore(dst, ld, r.n, first, width)
	if h.hasTeacher {
		s.back.scaled = grow(s.back.scaled, tileCols)
		h.teacherLogits(r, s, tile, first, width)
	}
	for i := range r.n {
		k, logits := r.row+i, dst[i*ld:][:width]
		s.back.logits = append(s.back.logits[:0], logits...)
		if h.hasTeacher {
			h.teacherLogitGrad(logits, s.back.teacherProbs[i*logitGradLD:][:width], s.back.scaled[:width], k, value)
		} else {
			probabilities(logits, h.lse[k], h.nll)
		}
		if t := int(h.target[k]) - first; t >= 0 && t < width {
			logits[t] -= float32(h.nll)
		}
		h.choice.capGrad(logits, s.back.logits)
	}
}

// teacherLogitGrad computes the gradients of the logits for prediction k with a teacher, without
// the target's part; warm is a buffer of the same length.
func (h *headBackward) teacherLogitGrad(logits, teach, warm []float32, k int, value bool) {
	copy(warm, logits)
	if h.temperature != 1 {
		kernel.Scale(warm, float32(1/h.temperature))
		kernel.Scale(teach, float32(1/h.temperature))
	}
	if value {
		h.gap[k] += float64(kernel.KLSum(warm, teach, float32(h.teacherLSE[k])))
	}
	probabilities(logits, h.lse[k], h.nll)
	probabilities(warm, h.scaledLSE[k], h.kl)
	probabilities(teach, h.teacherLSE[k], h.kl)
	for j, p := range teach {
		logits[j] += warm[j] - p
	}
}

// probabilities replaces logits by their probabilities times scale.
func probabilities(logits []float32, lse, scale float64) {
	// The factor corrects the rounding of the log-sum-exp.
	shift := float32(lse)
	kernel.ExpSum(logits, shift)
	kernel.Scale(logits, float32(scale*exact.Exp(float64(shift)-lse)))
}

// tokenGrads sets logitGrads to the gradients of the logits of n tokens from first on.
func (h *headBackward) tokenGrads(first, n int) {
	h.logitGrads.reset(h.hidden.n, n)
	// finite in the forward pass, so the sink has changed the weights
	if err := h.decode(0, first, n, false, h.hasTeacher); err != nil {
		h.g.failed = err
		h.logitGrads.clear()
		return
	}
	h.g.m.run(len(h.blocks), func(i int, s *scratch) {
		r := h.blocks[i]
		h.logitGrad(h.logitGrads.data[r.row*h.logitGrads.ld:], h.logitGrads.ld, r, s, 0, first, n, false)
	})
}

func (h *headBackward) dense(m *Model, dst []float32, from, to int) {
	for at := from; at < to; at += tileCols {
		n := min(tileCols, to-at)
		h.tokenGrads(at, n)
		outer{&h.logitGrads, &h.hidden}.dense(m, dst[(at-from)*h.hidden.cols:], 0, n)
	}
}

func (h *headBackward) sampled(m *Model, dst []float32, indices []int32) {
	cols := int32(h.hidden.cols)
	for len(indices) > 0 {
		first := indices[0] / cols
		words := min(tileCols, int32(m.config.Vocab)-first)
		n, local := 0, []int32(nil)
		for ; n < len(indices) && indices[n]/cols < first+words; n++ {
			local = append(local, indices[n]-first*cols)
		}
		h.tokenGrads(int(first), int(words))
		outer{&h.logitGrads, &h.hidden}.sampled(m, dst[:n], local)
		dst, indices = dst[n:], indices[n:]
	}
}
