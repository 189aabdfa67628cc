package payload

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/objective"
)

func TestOnlyMeasuredValuesAreInJSON(t *testing.T) {
	type scores = objective.Scores[float64]
	for name, test := range map[string]struct {
		value           any
		present, absent string
	}{
		"mean of one window":    {objective.MeanOf([]float64{3}, []int{2}), "value", "stderr"},
		"the original's mean":   {objective.MeanOf([]float64{0, 0}, []int{2, 2}), "value stderr", ""},
		"estimated row":         {FrontRow{Scores: scores{KL: 0.1}}, "kl", "nll"},
		"one held-out window":   {HeldOut{Scores: scores{KL: 0.1, NLL: 2}}, "kl nll", "kl_err nll_err"},
		"the original":          {HeldOut{Scores: scores{NLL: 2}, StdErrors: objective.StdErrors{NLLErr: 0.1}}, "kl kl_err", ""},
		"search without scores": {State{}, "tokens", "best"},
		"no wrong answers":      {State{Fitness: "error"}, "best", ""},
		"failed refinement":     {Verdict{Failed: "not finite"}, "failed", "before after seconds"},
		"interim training":      {FinishFinetuneResult{}, "steps", "after seconds loss"},
	} {
		data, err := json.Marshal(test.value)
		require.NoError(t, err)
		var got map[string]any
		require.NoError(t, json.Unmarshal(data, &got))
		for key := range strings.FieldsSeq(test.present) {
			require.Contains(t, got, key, name)
		}
		for key := range strings.FieldsSeq(test.absent) {
			require.NotContains(t, got, key, name)
		}
	}
}
