//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"cmp"
	"errors"
	"math"
	"slices"
)

// logitsNode is the name of the node that has a model's logits. It is the only one that is asked for
// when candidates are scored: each of them splits the graph.
const logitsNode = "result_output"

// taught holds the logits of a model for a window, where they were computed.
type taught struct {
	parts []taughtPart
	bytes int64
	used  int64 // by [Server.clock]
}

// taughtPart has the logits of some positions in a row.
type taughtPart struct {
	logits      stored
	first, rows int
}

func (t *taught) free() {
	for _, p := range t.parts {
		p.logits.free()
	}
}

// logits runs a window and calls see with the logits of its tokens from skip on, as many at a time as
// llama.cpp computes. first is the position of the first. batch, unless it is 0, limits the tokens
// that are computed together.
func (m *loaded) logits(window []int32, skip, batch int, see func(node tensor, first, rows int) error) error {
	if err := m.begin(len(window)); err != nil {
		return err
	}
	batch = cmp.Or(batch, len(window))
	for part := range slices.Chunk(window[:skip], batch) {
		if err := m.extend(part, false, nil); err != nil {
			return err
		}
	}
	first := skip
	watch := func(t tensor, before bool) (bool, error) {
		if before || c.Name(t) != logitsNode {
			return c.Name(t) == logitsNode, nil
		}
		rows := int(t.shape()[1])
		err := see(t, first, min(rows, len(window)-1-first)) // the last predicts nothing
		first += rows
		return true, err
	}
	for part := range slices.Chunk(window[skip:], batch) {
		if err := m.extend(part, true, watch); err != nil {
			return err
		}
	}
	if first != len(window) {
		return errors.New("llama.cpp returned logits for positions that were not requested")
	}
	return nil
}

// teach keeps the logits of a window.
func (s *Server) teach(a TeachArgs) (*taught, error) {
	t := &taught{}
	err := s.model.logits(a.Window, a.Skip, 0, func(node tensor, first, rows int) error {
		if rows < 1 {
			return nil
		}
		x := s.computer(node)
		logits, err := x.store(typeF32, int64(s.model.words), int64(rows))
		if err != nil {
			return err
		}
		t.parts = append(t.parts, taughtPart{logits, first, rows})
		t.bytes += int64(c.Bytes(logits.tensor))
		g := newScope(8, 8)
		defer c.FreeScope(g)
		return x.run(g, 8, c.Copy(g, alias(g, node, int64(rows)), logits.tensor))
	})
	if err != nil {
		t.free()
		return nil, err
	}
	return t, nil
}

// score scores a window beside the predictions of a teacher, which may be nil.
func (s *Server) score(a ScoreArgs, t *taught) (out Scored, err error) {
	err = s.model.logits(a.Window, a.Skip, a.Batch, func(node tensor, first, rows int) error {
		if rows < 1 {
			return nil
		}
		var part taughtPart
		if t != nil {
			at := slices.IndexFunc(t.parts, func(p taughtPart) bool { return p.first <= first && first+rows <= p.first+p.rows })
			if at < 0 {
				return errors.New("llama.cpp split the window differently for this model and the original")
			}
			part = t.parts[at]
		}
		own, teacher := columns{logits: node, ids: a.Rows}, columns{logits: part.logits.tensor, ids: a.TaughtRows}
		return s.computer(node).compare(own, teacher, first-part.first, a.Window[first+1:][:rows], &out)
	})
	if a.Rows != nil {
		for i, column := range out.Top {
			out.Top[i] = a.Rows[max(0, column)] // A row of NaNs has no greatest logit.
		}
	}
	return out, err
}

// compared are nodes with a number for each of some positions.
type compared struct {
	rows                          int
	top, share, target            tensor // the greatest logit, its probability, the logit of the next token
	teacherTop, teacherShare, gap tensor // the same of the teacher; Σ p·(teacher - logits)
	best, teacherBest             tensor // the most probable tokens
}

// compare adds the scores of logits to out. The logits stay where they are: some numbers a position
// come back. The teacher, unless it has no logits, has the same positions from row taught on. next
// are the tokens that follow the positions.
func (x *computer) compare(own, teacher columns, taught int, next []int32, out *Scored) error {
	blocks := (len(next) + blockRows - 1) / blockRows
	nodes := 50 * blocks
	tokens, err := x.store(typeI32, int64(len(next)))
	if err != nil {
		return err
	}
	defer tokens.free()
	write(tokens.tensor, next, 0)

	s := newScope(nodes, nodes)
	defer c.FreeScope(s)
	words := own.logits.shape()[0]
	if teacher.logits != 0 {
		words = min(words, teacher.logits.shape()[0])
	}
	own.logits = alias(s, own.logits, int64(len(next)))
	for _, side := range []*columns{&own, &teacher} {
		if err := side.prepare(x, words); err != nil {
			return err
		}
		defer side.free()
	}
	var all []compared
	var outputs []tensor
	for from := 0; from < len(next); from += blockRows {
		n := int64(min(blockRows, len(next)-from))
		at := func(t, index tensor) tensor { // the value of each row at an index
			return c.GetRows(s, c.Reshape3(s, t, 1, t.shape()[0], n), c.Reshape2(s, index, 1, n))
		}
		most := func(t tensor) (best, top, share, p tensor) {
			best, p = c.Argmax(s, t), c.SoftMax(s, t)
			return best, at(t, best), at(p, best), p
		}
		l := own.block(s, from, n)
		targets := c.View2(s, tokens.tensor, n, 1, uintptr(4*n), uintptr(4*from))
		b := compared{rows: int(n), target: at(own.whole(s, from, n), targets)}
		b.best, b.top, b.share, _ = most(l)
		outputs = append(outputs, b.target, b.best, b.top, b.share)
		if teacher.logits != 0 {
			t := teacher.block(s, taught+from, n)
			var p tensor
			b.teacherBest, b.teacherTop, b.teacherShare, p = most(t)
			b.gap = c.SumRows(s, c.Mul(s, p, c.Sub(s, t, l)))
			outputs = append(outputs, b.teacherBest, b.teacherTop, b.teacherShare, b.gap)
		}
		all = append(all, b)
	}
	if err := x.run(s, nodes, outputs...); err != nil {
		return err
	}
	for _, b := range all {
		b.add(out)
	}
	return nil
}

// add reads the numbers of some positions. With the greatest logit a and its probability p,
// log Σ exp is a - log p.
func (b compared) add(out *Scored) {
	get := func(t tensor) []float32 { return read[float32](t, b.rows, 0) }
	top, share, target := get(b.top), get(b.share), get(b.target)
	sums := make([]float64, b.rows)
	for i := range sums {
		sums[i] = float64(top[i]) - math.Log(float64(share[i]))
		out.NLL = append(out.NLL, sums[i]-float64(target[i]))
	}
	best := read[int32](b.best, b.rows, 0)
	if out.Top = append(out.Top, best...); b.gap == 0 {
		return
	}
	top, share, gap := get(b.teacherTop), get(b.teacherShare), get(b.gap)
	teacherBest := read[int32](b.teacherBest, b.rows, 0)
	for i, sum := range sums {
		out.KL = append(out.KL, float64(gap[i])+sum-(float64(top[i])-math.Log(float64(share[i]))))
		if best[i] == teacherBest[i] {
			out.SameTop++
		}
	}
}
