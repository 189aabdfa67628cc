package writer

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A file is called good only if it has run, and as well as its weights promise.
func TestTrialWords(t *testing.T) {
	for want, c := range map[string]struct {
		runtime  string
		nll      float64
		err      error
		alarming bool
	}{
		"ran token by token in it: NLL 3.010, its weights alone 3.000, over 255 tokens": {runtime: "it", nll: 3.01},
		"worse in this runtime than the KL":                                             {runtime: "it", nll: 3.29, alarming: true},
		"did not run in it":                                                             {runtime: "it", err: errors.New("unknown architecture"), alarming: true},
		"not tried: none":                                                               {err: errors.New("none")},
	} {
		o := evaluator.Options{Try: func(context.Context, string, []int32, int) (string, float64, error) { return c.runtime, c.nll, c.err }}
		trial, err := try(t.Context(), o, "", make([]int32, 512), func(payload.Progress) {})
		require.NoError(t, err)
		trial.Weights = 3
		require.Contains(t, trial.String(), want)
		require.Equal(t, c.alarming, trial.Alarming(), want)
	}
}
