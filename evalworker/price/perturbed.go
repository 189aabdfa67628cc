package price

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// errorGain multiplies the errors of a perturbed matrix, so that their effect stands out from the
// rounding noise of a model that computes in 16 bits. The KL divergence grows with its square.
const errorGain = 2

// perturbed imitates a quantized matrix of which only a sample of rows has been quantized. Each
// other row borrows the error of a sampled row, with a random sign and scaled to its own norm.
// Unlike white noise or uncalibrated rounding, these errors avoid the directions in which the
// inputs are large, as those of the final file will.
type perturbed struct {
	model.Weights               // the original matrix
	sampled       []int         // in ascending order
	errors        *model.Matrix // of the sampled rows
	meanSquare    float64       // the mean squared norm of the sampled rows
	expertRows    int           // the rows of each matrix in a stack; otherwise all rows
	seed          uint64
}

// newPerturbed returns the imitation of a matrix, given its sampled rows after quantization.
func newPerturbed(m model.Module, dense model.Weights, sampled []int, quantized model.Weights) *perturbed {
	original := model.Decode(model.RowsAt(dense, sampled))
	p := &perturbed{Weights: dense, sampled: sampled, errors: model.Decode(quantized), seed: seedOf(m.Name)}
	kernel.AddScaled(p.errors.Data, original.Data, -1)
	p.meanSquare = float64(kernel.Dot(original.Data, original.Data)) / float64(len(sampled))
	p.expertRows = m.Rows / max(1, m.Count)
	return p
}

// DecodeRows implements [model.Weights].
func (p *perturbed) DecodeRows(first, n int, dst []float32) {
	p.Weights.DecodeRows(first, n, dst)
	cols := p.errors.Cols
	for i := range n {
		weights := dst[i*cols:][:cols]
		donor, scale := p.donor(first+i, weights)
		kernel.AddScaled(weights, p.errors.Data[donor*cols:][:cols], float32(errorGain*scale))
	}
}

// donor returns the index of the error that a row gets, and the factor for it. Experts have
// different inputs, so the error comes from the row's own expert if the sample has any of its rows.
func (p *perturbed) donor(row int, weights []float32) (index int, scale float64) {
	if own, ok := slices.BinarySearch(p.sampled, row); ok {
		return own, 1
	}
	start := row - row%p.expertRows
	from, _ := slices.BinarySearch(p.sampled, start)
	to, _ := slices.BinarySearch(p.sampled, start+p.expertRows)
	if from == to {
		from, to = 0, len(p.sampled)
	}
	random := rand.New(rand.NewPCG(p.seed, uint64(row)))
	sign := float64(2*random.IntN(2) - 1)
	return from + random.IntN(to-from), sign * math.Sqrt(float64(kernel.Dot(weights, weights))/p.meanSquare)
}

// perturb returns the imitation of a matrix at its base level.
func (s *Sampler) perturb(ck *model.Checkpoint, m model.Module) (model.Replacement, error) {
	dense, err := model.Dense(ck, m.Name)
	if err != nil {
		return model.Replacement{}, err
	}
	base, rows := s.pricings[m.Name].base, s.rows(dense, m.Name).rows
	quantized, err := s.weights(base, m.Name, model.Decode(model.RowsAt(dense, rows)), rows)
	if err != nil {
		return model.Replacement{}, err
	}
	weights := newPerturbed(m, dense, rows, quantized)
	return model.Replacement{Name: "like " + base.String(), Source: s.samples.Header().ID(), Weights: weights}, nil
}
