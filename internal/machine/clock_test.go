package machine

import (
	"testing"
	"time"
)

func TestStopwatchHasFineSteps(t *testing.T) {
	elapsed, step := Stopwatch(), time.Hour
	for range 100 {
		last := elapsed()
		now := last
		for now == last {
			now = elapsed()
		}
		step = min(step, now-last)
	}
	if step > 100*time.Microsecond {
		t.Errorf("the smallest step is %v, want at most 100µs", step)
	}
}
