package results

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// OWL gives blocks with many outliers a lower sparsity (Yin et al., Outlier Weighed Layerwise
// Sparsity, arXiv 2310.05175). The values are the authors' for LLaMA-7B.
const (
	owlOutlier = 5    // M: an outlier is so many times larger than the mean of its block
	owlRange   = 0.08 // λ: half the difference between the highest and the lowest sparsity
)

// owl returns by how much OWL lowers the sparsity of each linear module below the mean of the
// model. All modules of a block have the same number. It takes one forward pass of a few windows.
func owl(ctx context.Context, h *host.Host, r *rundir.Run, report payload.Reporter) (map[string]float64, error) {
	text, err := r.Windows(rundir.PartCalibration)
	if err != nil {
		return nil, err
	}
	s, err := h.Slot(ctx, r)
	if err != nil {
		return nil, err
	}
	defer h.Pool.Release(s)
	count := report.Count(payload.Progress{Total: int64(s.Config().Layers), Unit: "blocks", Note: "counting outliers for the baseline " + RoleOWL})
	count(0)
	var ratios []float64
	var modules [][]string // of the same blocks
	err = s.Calibrate(ctx, text.Pick(text.Spread(price.WholeWindows)).Tokens, 0, s.Config().Layers, func(block int, grams []evaluator.Gram) error {
		count(block + 1)
		if len(grams) == 0 { // a block without sub-blocks
			return nil
		}
		ratio, err := outlierRatio(s.Checkpoint, grams)
		if err != nil {
			return err
		}
		ratios = append(ratios, ratio)
		var names []string
		for _, g := range grams {
			names = append(names, g.Modules...)
		}
		modules = append(modules, names)
		return nil
	}, nil)
	if err != nil {
		return nil, err
	}
	lower := map[string]float64{}
	for i, x := range owlShares(ratios) {
		for _, name := range modules[i] {
			lower[name] = x
		}
	}
	return lower, nil
}

// owlShares returns by how much the sparsity of each block is below the mean, given the blocks'
// ratios of outliers.
func owlShares(ratios []float64) []float64 {
	low, high := slices.Min(ratios), slices.Max(ratios)
	out := make([]float64, len(ratios))
	if low == high {
		return out
	}
	mean := 0.0
	for i, x := range ratios {
		out[i] = 2 * owlRange * (x - low) / (high - low)
		mean += out[i] / float64(len(ratios))
	}
	for i := range out {
		out[i] -= mean
	}
	return out
}

// outlierRatio returns the fraction of the weights of a block that are outliers: the size of a
// weight is its magnitude times the norm of its input.
func outlierRatio(ck *model.Checkpoint, grams []evaluator.Gram) (float64, error) {
	var sizes [][]float32 // of each row
	sum, count := 0.0, 0
	for _, g := range grams {
		norms := g.Squares()
		for j, square := range norms {
			norms[j] = math.Sqrt(square)
		}
		for _, module := range g.Modules {
			dense, err := model.Dense(ck, module)
			if err != nil {
				return 0, fmt.Errorf("evalworker: %w", err)
			}
			m := model.Decode(dense)
			for row := range slices.Chunk(m.Data, m.Cols) {
				for j, x := range row {
					row[j] = float32(math.Abs(float64(x)) * norms[j])
					sum += float64(row[j])
				}
				sizes = append(sizes, row)
			}
			count += len(m.Data)
		}
	}
	limit, outliers := float32(owlOutlier*sum/float64(count)), 0
	for _, row := range sizes {
		for _, x := range row {
			if x > limit {
				outliers++
			}
		}
	}
	return float64(outliers) / float64(count), nil
}

// owlErrors returns costs whose cheapest candidate of the size of c has the levels nearest to OWL's
// sparsities: the squares of the differences, by weight. lower is the result of [owl].
func owlErrors(s *search.Space, c search.Candidate, lower map[string]float64) [][]float64 {
	mean := float64(s.Cost(c)) / float64(s.Params())
	costs := make([][]float64, len(s.Units))
	for u, unit := range s.Units {
		n := float64(unit.Params)
		for _, l := range unit.Levels {
			d := float64(l.Cost)/n - (mean - lower[unit.Name])
			costs[u] = append(costs[u], n*d*d)
		}
	}
	return costs
}
