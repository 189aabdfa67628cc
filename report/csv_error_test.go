package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/objective"
)

func TestOneWindowShowsNoStandardError(t *testing.T) {
	mean := objective.MeanOf([]float64{3}, []int{2})
	require.Equal(t, "+1.50", mean.SignedText(2))
	row := heldOutRecord("front", "a", 8, 4, objective.Scores[objective.Mean]{KL: mean, NLL: mean})
	require.Equal(t, []string{"1.5", "", "", ""}, []string{row["kl"], row["kl_err"], row["nll_err"], row["ppl_err"]})
}
