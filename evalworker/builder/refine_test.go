package builder

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/level"
)

// TestAimingFollowsNoChance gives one output an error that its inputs explain, and another one pure
// noise. A plain regression would move the second by a twentieth of the noise's variance.
func TestAimingFollowsNoChance(t *testing.T) {
	const cols, tokens = 128, 2048
	random := rand.New(rand.NewPCG(1, 2))
	sums := evaluator.Deviation{Gram: evaluator.Gram{Cols: cols, Tokens: tokens, Sum: make([]float32, cols*cols)}, Drift: make([]float32, 2*cols), Chance: make([]float32, 2*cols)}
	for token := range tokens {
		x := make([]float32, cols)
		for j := range x {
			x[j] = float32(random.NormFloat64())
		}
		for j := range x {
			kernel.AddScaled(sums.Sum[j*cols:][:cols], x, x[j])
		}
		for row, e := range []float32{x[0], float32(random.NormFloat64())} {
			kernel.AddScaled(sums.Drift[row*cols:][:cols], x, e)
			kernel.AddScaled(sums.Chance[row*cols:][:cols], x, e*float32(1-token%2*2))
		}
	}
	f, err := level.SecondEdition.New(nil, sums.Sum, cols, tokens)
	require.NoError(t, err)
	move := aiming(sums, f, false)(nil).(moved).add
	require.InDelta(t, 0.75, move[0], 0.05, "all but what shrinking holds back")
	require.Less(t, kernel.Dot(move[cols:], move[cols:]), float32(0.005))
}
