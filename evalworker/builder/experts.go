package builder

import (
	"context"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// These versions name the ways in which runs round stacks of experts.
const (
	ExpertsVersion    = "experts/2" // See [Builder.ByExpert].
	LateScalesVersion = "experts/3" // See [Builder.LateScales].
)

// WithoutDescent returns the GPTQ level that [Builder.LateScales] builds in place of a level with
// coordinate descent. It returns all other levels unchanged, and also types with a codebook, whose
// errors would grow by 5 %.
func WithoutDescent(l level.Level) level.Level {
	if kind, ok := strings.CutPrefix(l.String(), "cd-"); ok && kind == l.Type() && l.OrdersInputs() {
		if swept, err := level.Parse("gptq-" + kind); err == nil {
			return swept
		}
	}
	return l
}

// WithoutFeedback returns the level that builds a type of ggml or MLX from mean squares alone, and
// any other level as it is. Without correlations, the search of scales is all that there is to do.
func WithoutFeedback(l level.Level) level.Level {
	if kind := l.Type(); kind != "" && l.Needs() > level.MeanSquares {
		if plain, err := level.Parse("imatrix-" + kind); err == nil {
			return plain
		}
	}
	return l
}

// stackInputs makes the factors of an input of experts, each kind once for all modules and levels.
type stackInputs struct {
	b    *Builder
	gram evaluator.Gram
	last bool // of the experts' last matrices, whose channels are unrelated

	diagonal, whole []*obs.Factor
}

// stackInputs returns nil unless the modules of a Gram are stacks that are rounded by expert.
func (b *Builder) stackInputs(g evaluator.Gram) *stackInputs {
	if !b.ByExpert || g.ByExpert == nil {
		return nil
	}
	last := slices.ContainsFunc(b.Checkpoint.Config().ExpertOutputs(), func(m model.Module) bool { return m.Name == g.Modules[0] })
	if b.LateScales && b.Sample != nil { // A sample has too few rows of an expert to pay for its factor.
		g.Own = nil
	}
	return &stackInputs{b: b, gram: g, last: last}
}

// job returns the level and the factors by which the matrices of a stack are built in place of a
// calibrated level l.
func (s *stackInputs) job(ctx context.Context, l level.Level) (_ level.Level, _ []*obs.Factor, err error) {
	if strings.HasPrefix(l.String(), "lowrank-") { // One product covers the whole stack.
		f, err := s.b.Factor(ctx, s.sharedGram(true))
		return l, []*obs.Factor{f}, err
	}
	if (l.Type() != "" || l.Pruned()) && (l.Needs() == level.MeanSquares || s.last && s.gram.Own == nil) {
		for e := len(s.diagonal); e < len(s.gram.Experts); e++ {
			s.diagonal = append(s.diagonal, obs.OfSquares(s.squares(e)))
			s.diagonal[e].Brief = true
		}
		if sparsity, ok := strings.CutPrefix(l.String(), "sparsegpt-"); ok { // Without correlations, that is Wanda.
			l, err = level.Parse("wanda-" + sparsity)
			return l, s.diagonal, err
		}
		return WithoutFeedback(l), s.diagonal, nil
	}
	if s.b.LateScales {
		l = WithoutDescent(l)
	}
	if s.whole == nil {
		s.whole, err = s.factors(ctx, l.OrdersInputs())
	}
	return l, s.whole, err
}

// factors returns the factor of each expert for levels that need Gram matrices. ordered says
// whether they will sort its columns.
func (s *stackInputs) factors(ctx context.Context, ordered bool) ([]*obs.Factor, error) {
	g, all := s.gram, make([]*obs.Factor, len(s.gram.Experts))
	if g.Own != nil {
		return all, evaluator.Parallel(ctx, s.b.Threads, len(all), func(e int) (err error) {
			all[e], err = s.own(e, ordered)
			return err
		})
	}
	shared := map[bool]*obs.Factor{} // by whether a token has reached the expert
	for e, tokens := range g.Experts {
		reached := tokens > 0
		if shared[reached] == nil {
			f, err := s.b.Factor(ctx, s.sharedGram(reached))
			if err != nil {
				return nil, err
			}
			// Without its own Gram matrix, descent gains 1 to 2 % for a third of the time.
			f.Brief, f.SweepOnly, f.LateScales, shared[reached] = true, true, s.b.LateScales, f
		}
		all[e] = shared[reached]
	}
	return all, nil
}

// sharedGram returns the Gram matrix for all experts that some token has reached, or for all
// others.
func (s *stackInputs) sharedGram(reached bool) evaluator.Gram {
	g := s.gram
	switch {
	case !reached:
		g.Sum, g.Tokens = equalInputs(g.Cols), 1
	case s.last: // for levels that no file of a mixture holds
		var squares [][]float64
		for e := range g.Experts {
			squares = append(squares, s.squares(e))
		}
		g.Sum, g.Tokens = diagonalOf(MeanInputs(squares)), 1
	}
	return g
}

// priorTokens is how many tokens with equal inputs are added to those of an expert, so that a few
// tokens do not make some of its channels look unimportant.
const priorTokens = 16

// squares returns the mean squares of an expert's inputs; all are 1 if no token has reached it.
func (s *stackInputs) squares(e int) []float64 {
	sums, mean := s.gram.ByExpert[e], 0.0
	for _, x := range sums {
		mean += float64(x) / float64(len(sums))
	}
	all := slices.Repeat([]float64{1}, len(sums))
	if n := float64(s.gram.Experts[e]); mean > 0 {
		for j, x := range sums {
			all[j] = (float64(x) + priorTokens*mean/n) / (n + priorTokens)
		}
	}
	return all
}

// diagonalOf returns the Gram matrix of one token of uncorrelated inputs.
func diagonalOf(squares []float64) []float32 {
	sum := make([]float32, len(squares)*len(squares))
	for j, x := range squares {
		sum[j*len(squares)+j] = float32(x)
	}
	return sum
}

// equalInputs is diagonalOf for so many inputs that are all alike.
func equalInputs(cols int) []float32 { return diagonalOf(slices.Repeat([]float64{1}, cols)) }

// ownGram returns an expert's own Gram matrix and its tokens. Before the last matrix, it is pulled
// towards the block's, which counts as one token for each feature. The last matrix has nothing to
// be pulled towards, so with fewer tokens than features it keeps only its diagonal.
func (s *stackInputs) ownGram(e int) (sum []float32, tokens int) {
	g := s.gram
	tokens = g.Experts[e]
	if tokens == 0 || s.last && tokens < g.Cols {
		return diagonalOf(s.squares(e)), 1
	}
	sum = slices.Clone(g.Own[e])
	condition(1, sum, g.Cols, tokens)
	if !s.last {
		kernel.AddScaled(sum, g.Sum, float32(g.Cols)/float32(g.Tokens))
		tokens += g.Cols
	} else if s.b.LateScales {
		addEqualInputs(sum, g.Cols)
	}
	return sum, tokens
}

// equalShare is the part of its mean that is added to the diagonal of the Gram matrix of an expert's
// last matrix. These inputs are sparse, and other texts activate other channels. On Granite 3.1
// 1B-A400M, this lowers the errors on held-out text by 5 to 7 %.
const equalShare = 0.4

// addEqualInputs adds [equalShare] to a Gram matrix, in place.
func addEqualInputs(sum []float32, cols int) {
	mean := 0.0
	for j := range cols {
		mean += float64(sum[j*cols+j]) / float64(cols)
	}
	for j := range cols {
		sum[j*cols+j] += float32(equalShare * mean)
	}
}

// own returns the factor of an expert's own Gram matrix.
func (s *stackInputs) own(e int, ordered bool) (*obs.Factor, error) {
	g := s.gram
	sum, tokens := s.ownGram(e)
	f, err := s.b.Edition.New(nil, sum, g.Cols, tokens)
	if err != nil {
		return nil, fault.Job("builder: Hessian of expert %d of %s: %w", e, g.Modules[0], err)
	}
	// Factoring now keeps the threads that share an expert's rows from waiting for each other.
	if f.Brief, f.LateScales = true, s.b.LateScales; ordered {
		f.OrderByInput()
	} else if f.LateScales {
		f.InverseDiag()
	}
	return f, nil
}
