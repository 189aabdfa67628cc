package engine

import "github.com/paretopress/paretopress/internal/kernel"

// norm is a norm of the residual stream, or of the heads of queries or keys: RMSNorm or, with a
// bias, LayerNorm (Ba, Kiros and Hinton, arXiv 1607.06450).
type norm struct {
	name   string // of its tensors, without ".weight"
	weight []float32
	bias   []float32 // nil: RMSNorm
	eps    float32
	ones   []float32 // as many as there are weights, of a LayerNorm
}

// learned reports whether there is a norm, and its weights are parameters of the model.
func (n *norm) learned() bool { return n != nil && n.name != "" }

// parameters returns the names of the weight and, of a LayerNorm, the bias.
func (n *norm) parameters() []string {
	if n.bias == nil {
		return []string{n.name + ".weight"}
	}
	return []string{n.name + ".weight", n.name + ".bias"}
}

// apply writes the normed row x to dst, which may be x.
func (n *norm) apply(dst, x []float32) {
	if n.bias == nil {
		kernel.RMSNorm(dst, x, n.weight, n.eps)
		return
	}
	n.center(dst, x)
	kernel.RMSNorm(dst, dst, n.weight, n.eps)
	kernel.Add(dst, n.bias)
}

// center writes x minus its mean to dst, which may be x.
func (n *norm) center(dst, x []float32) {
	mean := kernel.Dot(x, n.ones) / float32(len(x))
	for i, v := range x {
		dst[i] = v - mean
	}
}

// grad adds the gradient of the norm's input x to dst, and replaces grad, the gradient of its
// output, by this row's part of the gradient of the weight. The part of the bias is grad as it was.
func (n *norm) grad(dst, grad, x []float32, s *backwardScratch) {
	if n.bias == nil {
		kernel.RMSNormGrad(dst, grad, x, n.weight, n.eps)
		return
	}
	s.centered, s.input = grow(s.centered, len(x)), grow(s.input, len(x))
	clear(s.input)
	n.center(s.centered, x)
	kernel.RMSNormGrad(s.input, grad, s.centered, n.weight, n.eps)
	n.center(s.input, s.input)
	kernel.Add(dst, s.input)
}
