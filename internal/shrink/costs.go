package shrink

import (
	"time"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/workpool"
	"github.com/paretopress/paretopress/model"
)

// trainingFLOPs is the number of operations for each parameter and token, forward and backward.
const trainingFLOPs = 6

// effort estimates the parameters that a stage trains, summed over its first steps. The stage starts
// with from parameters.
func (s Stage) effort(steps int, from int64) float64 {
	const scoring = 1.15 // A pruning step also measures importance.
	pruning, stride := min(steps, s.Pruning), 1+s.Pruning/1000
	sum := float64(int64(steps-pruning) * s.Shape.Parameters)
	for step := 0; step < pruning; step += stride {
		faded := s.shapeAt(max(step-fadeSteps, warmSteps), Shape{Parameters: from, Hidden: 1})
		sum += float64(scoring * float64(faded.Parameters) * float64(min(stride, pruning-step)))
	}
	return sum
}

// memory estimates the bytes for training a model with so many parameters.
func (p *planner) memory(parameters int64, sparse bool) int64 {
	const trained, index = 16, 4 // at most, for a value with its gradient and moments; for its position
	c, bytes := p.config, trained*parameters
	if sparse {
		bytes = trained*int64(embeddingRows(c))*int64(c.Hidden) + (trained+index)*parameters/sparseShare
	}
	tokens := int64(1.5 * p.Tokens * float64(p.batch))
	states := 4 * tokens * int64(2*c.Layers*c.Hidden+8*(c.Hidden+c.FFN))
	return bytes + states + min(activationBytes, 4*tokens*parameters/int64(c.Hidden))
}

// These are the ratios between the speed of a training and of its matrix products. The first was
// measured with AVX2, and the second is an estimate.
const exactEfficiency, fastEfficiency = 0.7, 0.25

// Speed estimates how many operations of [Stage].Work this machine does in a second. It times matrix
// products of the model's width for half a second.
func Speed(c model.Config, o Options) float64 {
	const rows, width, products = 64, 256, 16
	depth := (c.Hidden + bundle - 1) / bundle * bundle
	x, w := make([]float32, rows*depth), kernel.NewPanels(width, depth)
	efficiency, multiply := exactEfficiency, func(y []float32) { kernel.MatMul(y, width, x, depth, rows, w, 0, w.Panels(), false) }
	if o.Numerics == engine.Fast {
		x, w := make([]uint16, rows*depth), kernel.NewPanelsBF16(width, depth)
		efficiency, multiply = fastEfficiency, func(y []float32) { kernel.MatMulBF16(y, width, x, depth, rows, w, 0, w.Panels(), false) }
	}
	pool := workpool.NewPool(o.Threads)
	defer pool.Close()
	tasks, done := min(pool.Threads(), batchTokens/rows), 0 // A step has little work for more threads.
	elapsed := machine.Stopwatch()
	for ; elapsed() < time.Second/2; done += tasks {
		pool.Run(tasks, func(int) {
			y := make([]float32, rows*width)
			for range products {
				multiply(y)
			}
		})
	}
	return efficiency * 2 * rows * width * products * float64(depth) * float64(done) / elapsed().Seconds()
}
