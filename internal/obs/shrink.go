package obs

import "github.com/paretopress/paretopress/internal/kernel"

// Edition numbers the arithmetic behind calibrated levels. Banks record theirs in the versions of
// the methods, so that a run goes on with the one that it began with.
type Edition int

// The editions.
const (
	FirstEdition  Edition = 1 // Gram matrices as they were summed
	SecondEdition Edition = 2 // after [Shrink]
	// ThirdEdition changes only the method cd. It builds ggml's types by [Factor.SweepGroups], and
	// knows wide inputs by a [LowRank].
	ThirdEdition Edition = 3
)

// What [Shrink] adds to the diagonal, as a fraction of each element: a constant, for errors of
// earlier blocks, which act as noise on the inputs, and for texts unlike the calibration text; and
// the number of columns over the number of tokens, for what so few tokens cannot tell.
const (
	ownShare   = 0.25
	tokenShare = 1
)

// Shrink pulls the Gram matrix Σ x·xᵀ of some tokens towards its diagonal, in place: it scales all
// other elements, which has the effect of a larger diagonal, without changing the mean squares of
// the inputs. Correlations of a few thousand tokens are partly chance, and rounding that makes use of
// them does worse on other texts. See O. Ledoit and M. Wolf, A well-conditioned estimator for
// large-dimensional covariance matrices, 2004.
func Shrink(gram []float32, cols, tokens int) { shrink(gram, cols, Kept(cols, tokens)) }

// Kept returns the factor by which [Shrink] scales.
func Kept(cols, tokens int) float64 {
	return 1 / (1 + ownShare + tokenShare*float64(cols)/float64(tokens))
}

// shrink scales the elements of a matrix that are not on its diagonal.
func shrink(gram []float32, cols int, keep float64) {
	for i := range cols {
		row := gram[i*cols:][:cols]
		own := row[i]
		kernel.Scale(row, float32(keep))
		row[i] = own
	}
}
