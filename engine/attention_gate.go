package engine

import "github.com/paretopress/paretopress/internal/kernel"

// gating says where an attention computes its gates, whose sigmoids multiply the heads' output.
//
// Qiu et al., Gated Attention for Large Language Models, arXiv 2505.06708.
type gating int

const (
	noGates        gating = iota
	gatesInQueries        // In the module of queries, the rows of each head are followed by its gates.
	gatesInModule         // The gates have their own module, moduleGates.
)

// splitGates copies a row of the module of queries to q and gates. d is the width of a head.
func splitGates(q, gates, row []float32, d int) {
	for at := 0; at < len(gates); at += d {
		copy(q[at:][:d], row[2*at:])
		copy(gates[at:][:d], row[2*at+d:])
	}
}

// joinGates is the inverse of splitGates.
func joinGates(row, q, gates []float32, d int) {
	for at := 0; at < len(gates); at += d {
		copy(row[2*at:], q[at:][:d])
		copy(row[2*at+d:], gates[at:][:d])
	}
}

// applyGates replaces the gates by their sigmoids, and multiplies dst by those.
func applyGates(dst, gates []float32) {
	for j, x := range gates {
		gates[j] = min(-x, 80) // The exponential must stay finite.
	}
	kernel.Exp(gates, gates)
	for j, x := range gates {
		gates[j] = 1 / (1 + x)
	}
	multiply(dst, gates)
}

// multiply multiplies dst by x, element by element.
func multiply(dst, x []float32) {
	for j, v := range x[:len(dst)] {
		dst[j] *= v
	}
}

// gateGrad applies a row of sigmoids to the heads' output, and replaces them by the gradient of the
// gates. t.dctx is the gradient of that output before the gates.
func (t *attentionBackward) gateGrad(row int) {
	gates, out, dOut := t.gates.row(row), t.ctx.row(row), t.dctx.row(row)
	for j, sigmoid := range gates {
		gates[j] = dOut[j] * out[j] * (1 - sigmoid)
		out[j] *= sigmoid
	}
}
