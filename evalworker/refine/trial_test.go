package refine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMedianGain(t *testing.T) {
	for name, test := range map[string]struct {
		before, after []float64
		want          float64
	}{
		"an outlier does not count": {[]float64{1, 2, 4}, []float64{0.9, 2000, 3.2}, 0.1},
		"a loss is negative":        {[]float64{1}, []float64{1.5}, -0.5},
		"no error to lower":         {[]float64{0}, []float64{0}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			require.InDelta(t, test.want, medianGain(test.before, test.after), 1e-9)
		})
	}
}
