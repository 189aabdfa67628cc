package llama

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// Calibrate implements [evaluator.Evaluator]. The Sum of a stack of experts is the sum over all of
// them. Windows are run once for as many blocks as fit into the memory, or, with through, once for
// each block.
func (m *Model) Calibrate(ctx context.Context, windows [][]int32, from, to int, visit func(block int, grams []evaluator.Gram) error, through func(block int) (model.Variant, error)) error {
	if from < 0 || to > m.config.Layers+1 || from > to {
		return fmt.Errorf("blocks [%d, %d) of a model that has %d and a head", from, to, m.config.Layers)
	}
	if err := m.check(windows); err != nil {
		return err
	}
	changed := model.Variant{}
	for block := 0; block < to; {
		next := block + 1
		if block >= from {
			if through == nil {
				next = m.together(block, to, windows)
			}
			grams, err := m.grams(ctx, windows, block, next, changed)
			if err != nil {
				return err
			}
			for b := block; b < next; b++ {
				if err := visit(b, grams[b]); err != nil {
					return err
				}
			}
		}
		if through != nil && next < to {
			v, err := through(block)
			if err != nil {
				return err
			}
			maps.Copy(changed, v)
		}
		block = next
	}
	return nil
}

// together returns the block up to which the Gram matrices of blocks fit into the memory, which is at
// least one.
func (m *Model) together(from, to int, windows [][]int32) int {
	need := int64(0)
	for b := from; b < to; b++ {
		for _, unit := range m.config.Matrices() {
			if unit.Block == b && !m.weights[unit.Tensor].SharesInput {
				need += 4 * int64(unit.Cols) * int64(unit.Cols)
				if m.hasOwnGrams(unit, windows) {
					need += 4 * int64(unit.Count) * int64(unit.Cols) * int64(unit.Cols)
				}
			}
		}
		if need > m.load.Cache && b > from {
			return b
		}
	}
	return to
}

// CalibrationWork estimates the multiply-adds of [Model.Calibrate] on all blocks, relative to those
// of scoring the same windows.
func (m *Model) CalibrationWork(windows [][]int32) float64 {
	layers := m.config.Layers
	work := m.gramWork(windows)
	for block := 0; block <= layers; {
		block = m.together(block, layers+1, windows)
		if m.child.Library.StopsEarly {
			work += m.forwardWork(min(block, layers))
		} else {
			work += m.forwardWork(layers + 1)
		}
	}
	return work / m.forwardWork(layers+1)
}

// forwardWork returns the multiply-adds per token in the first blocks, of which the head is one.
func (m *Model) forwardWork(blocks int) (work float64) {
	for _, unit := range m.units {
		if unit.Block >= 0 && unit.Block < blocks {
			work += float64(m.config.ActiveWeights(unit))
		}
	}
	return work
}

// gramWork returns the multiply-adds per token for the Gram matrices of all blocks.
func (m *Model) gramWork(windows [][]int32) (work float64) {
	const triangle = 0.7 // of a square, with the time to transpose the inputs and add the products
	for _, unit := range m.units {
		if unit.Block < 0 || m.weights[unit.Tensor].SharesInput {
			continue
		}
		inputs := float64(m.config.ActiveWeights(unit)) / float64(unit.Rows/max(1, unit.Count))
		if m.hasOwnGrams(unit, windows) {
			inputs *= 2
		}
		work += triangle * inputs * float64(unit.Cols)
	}
	return work
}

// hasOwnGrams reports whether a unit is a stack whose experts get Gram matrices of their own.
func (m *Model) hasOwnGrams(unit model.Module, windows [][]int32) bool {
	tokens := 0
	for _, w := range windows {
		tokens += len(w)
	}
	return unit.Count == m.config.Experts.Count && evaluator.HasOwnGrams(m.config.Experts, unit.Cols, tokens)
}

// grams returns the Gram matrices of the inputs of some blocks of a variant.
func (m *Model) grams(ctx context.Context, windows [][]int32, from, to int, v model.Variant) (map[int][]evaluator.Gram, error) {
	if err := m.apply(ctx, v); err != nil {
		return nil, err
	}
	a := llama.WatchArgs{Grams: true}
	for _, unit := range m.config.Matrices() {
		if unit.Block >= from && unit.Block < to {
			if a.Names = append(a.Names, unit.Tensor); m.hasOwnGrams(unit, windows) {
				a.Own = append(a.Own, unit.Tensor)
			}
		}
	}
	found, err := m.watch(ctx, windows, a, nil)
	if err != nil {
		return nil, err
	}
	defer m.forget(ctx)
	grams := map[int][]evaluator.Gram{}
	for _, in := range found {
		units := m.readers(in)
		g := evaluator.Gram{Modules: names(units), Cols: in.Cols, Tokens: in.Tokens[0], Experts: in.Reads, Peak: in.Peak}
		if g.Sum, err = m.sums(ctx, llama.SumsArgs{Name: in.Names[0]}, in.Cols, in.Cols); err != nil {
			return nil, err
		}
		if len(in.Reads) == m.config.Experts.Count {
			if err := m.expertSums(ctx, &g, in.Names[0], slices.Contains(a.Own, in.Names[0])); err != nil {
				return nil, err
			}
		}
		grams[units[0].Block] = append(grams[units[0].Block], g)
	}
	return grams, nil
}

// expertSums adds the sums of each expert to the Gram of a stack. whole says whether they are Gram
// matrices or their diagonals.
func (m *Model) expertSums(ctx context.Context, g *evaluator.Gram, tensor string, whole bool) error {
	rows := 1
	if whole {
		rows = g.Cols
	}
	for expert := range g.Experts {
		sums, err := m.sums(ctx, llama.SumsArgs{Name: tensor, Expert: expert, Own: true}, rows, g.Cols)
		if err != nil {
			return err
		}
		diagonal := sums
		if whole {
			g.Own, diagonal = append(g.Own, sums), make([]float32, g.Cols)
			for j := range diagonal {
				diagonal[j] = sums[j*g.Cols+j]
			}
		}
		g.ByExpert = append(g.ByExpert, diagonal)
	}
	return nil
}

// readers returns the units that share inputs, in forward order.
func (m *Model) readers(in llama.Inputs) (units []model.Module) {
	for _, unit := range m.config.Matrices() {
		if slices.Contains(in.Names, unit.Tensor) {
			units = append(units, unit)
		}
	}
	return units
}

func names(units []model.Module) (all []string) {
	for _, unit := range units {
		all = append(all, unit.Name)
	}
	return all
}

// watch runs windows and has the child sum over the inputs of tensors.
func (m *Model) watch(ctx context.Context, windows [][]int32, a llama.WatchArgs, progress func(done int)) (found []llama.Inputs, err error) {
	if len(a.Names) == 0 {
		return nil, nil
	}
	for i, w := range windows {
		found, a.Window = nil, w
		if err := m.child.Call(ctx, llama.MethodWatch, a, &found); err != nil {
			return nil, err
		}
		if progress != nil {
			progress(i + 1)
		}
	}
	return found, nil
}

// forget frees the child's sums.
func (m *Model) forget(ctx context.Context) {
	_ = m.child.Call(ctx, llama.MethodWatch, llama.WatchArgs{}, new([]llama.Inputs)) // a dead child has none
}

// sums fetches rows of the child's sums.
func (m *Model) sums(ctx context.Context, a llama.SumsArgs, rows, cols int) ([]float32, error) {
	all, atOnce := make([]float32, rows*cols), max(1, writtenAtOnce/cols)
	for a.From = 0; a.From < rows; a.From = a.To {
		a.To = min(rows, a.From+atOnce)
		var part llama.Floats
		if err := m.child.Call(ctx, llama.MethodSums, a, &part); err != nil {
			return nil, err
		}
		copy(all[a.From*cols:], part.Values())
	}
	return all, nil
}

// Moments implements [evaluator.Observer].
func (m *Model) Moments(ctx context.Context, windows [][]int32, progress func(done int)) ([]evaluator.Moments, error) {
	if err := m.check(windows); err != nil {
		return nil, err
	}
	if err := m.apply(ctx, nil); err != nil {
		return nil, err
	}
	var tensors []string
	for _, unit := range m.units {
		tensors = append(tensors, unit.Tensor)
	}
	found, err := m.watch(ctx, windows, llama.WatchArgs{Names: tensors}, progress)
	if err != nil {
		return nil, err
	}
	defer m.forget(ctx)
	var all []evaluator.Moments
	for _, in := range found {
		x := evaluator.Moments{Modules: names(m.readers(in)), Tokens: in.Tokens, Squares: make([][]float32, len(in.Tokens))}
		for expert := range in.Tokens {
			if x.Squares[expert], err = m.sums(ctx, llama.SumsArgs{Name: in.Names[0], Expert: expert}, 1, in.Cols); err != nil {
				return nil, err
			}
		}
		all = append(all, x)
	}
	return all, nil
}
