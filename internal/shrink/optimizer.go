package shrink

import (
	"math"
	"sync"

	"github.com/paretopress/paretopress/internal/exact"
)

// These are the decay rates of the gradient's running mean and running square.
const meanDecay, squareDecay = 0.9, 0.98

// update describes one step of the optimizer.
type update struct {
	step int     // counts from 1
	rate float64 // learning rate, relative to the magnitude of a tensor
	clip float32 // multiplies the gradient
}

var orthogonalizers = sync.Pool{New: func() any { return new(orthogonalizer) }}

// update changes the values by their gradient, which it may overwrite. Linear modules use Muon,
// unless they are trained sparsely. All other tensors use Adam.
func (p *parameter) update(u update) {
	if p.square != nil {
		p.adam(u)
		return
	}
	o := orthogonalizers.Get().(*orthogonalizer)
	defer orthogonalizers.Put(o)
	p.muon(u, o)
}

// adam makes a step of Adam (Kingma and Ba, arXiv 1412.6980). The conversions keep the compiler
// from fusing operations, which would give other bits on other CPUs.
func (p *parameter) adam(u update) {
	const tiny = 1e-15 // keeps the state of unused weights away from slow subnormal numbers
	correction := math.Sqrt(1-power(squareDecay, float64(u.step))) / (1 - power(meanDecay, float64(u.step)))
	rate, clip := float32(u.rate*correction)*p.scale, u.clip
	n := len(p.gradient)
	values, mean, square := p.values[:n], p.mean[:n], p.square[:n]
	for i, g := range p.gradient {
		g = float32(g*clip) + tiny
		m := float32(meanDecay*mean[i]) + float32((1-meanDecay)*g)
		v := float32(squareDecay*square[i]) + float32((1-squareDecay)*g*g)
		mean[i], square[i] = m, v
		values[i] -= rate * m / (float32(math.Sqrt(float64(v))) + 1e-8)
	}
}

// power returns x**y for x >= 0, with the same bits on every CPU.
func power(x, y float64) float64 {
	if x == 0 {
		return 0
	}
	return exact.Exp(y * exact.Log(x))
}
