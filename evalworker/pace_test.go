package evalworker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/workflows/payload"
)

func TestPace(t *testing.T) {
	for name, test := range map[string]struct {
		units      []float64 // the seconds that each takes
		idle, want float64
	}{
		"one unit":     {[]float64{10}, 0, 0},
		"slow to load": {[]float64{100, 10, 10}, 5, 10},
		"resumed":      {[]float64{1, 1, 1, 1, 1, 1, 1, 1, 20}, 0, 20},
		"in batches":   {[]float64{40, 0, 0, 0, 40, 0, 0, 0}, 30, 10},
		"stalled":      {[]float64{10, 10, 10}, 100, 0},
	} {
		var m paceMeter
		now := time.Unix(0, 0)
		for done, seconds := range append([]float64{0}, test.units...) {
			now = now.Add(time.Duration(seconds) * time.Second)
			m.record(payload.Progress{Done: int64(done), Total: 30, Unit: "blocks"}, now)
		}
		_, got := m.read(now.Add(time.Duration(test.idle) * time.Second))
		require.Equal(t, test.want, got, name)
	}
}
