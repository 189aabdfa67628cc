package resolve

import (
	"io"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/ui"
)

func TestJobRemembersThreads(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	for name, test := range map[string]struct {
		earlier     []int
		given, want int
	}{
		"never given":           {[]int{0}, 0, 0},
		"resumed twice":         {[]int{3, 0}, 0, 3},
		"given again":           {[]int{3}, 2, 2},
		"replaced":              {[]int{3, 2}, 0, 2},
		"from a larger machine": {[]int{64}, 0, 4},
		"damaged":               {[]int{-1}, 0, 0},
	} {
		dir := t.TempDir()
		for _, threads := range test.earlier {
			require.NoError(t, SaveThreads(dir, threads))
		}
		rs := Resolver{Console: &ui.Console{Stderr: io.Discard}, Threads: test.given}
		rs.RecallThreads(dir)
		require.Equal(t, test.want, rs.Threads, name)
	}
}
