package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/hub/hubtest"
)

// TestExitOfDownloads tells a hub that is out of order, which a script should ask again later, from
// a model that it does not give out.
func TestExitOfDownloads(t *testing.T) {
	s, _, env := hubEnv(t)
	answer := func(status int, code string) hubtest.Hook {
		return func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Retry-After", "3600") // more than is waited for
			hubtest.Refuse(w, status, code, "")
			return true
		}
	}
	for _, c := range []struct {
		hook hubtest.Hook
		want int
	}{
		{answer(http.StatusServiceUnavailable, ""), exitLater},
		{answer(http.StatusTooManyRequests, ""), exitLater},
		{answer(http.StatusForbidden, "GatedRepo"), exitFailed},
		{answer(http.StatusUnauthorized, ""), exitFailed},
	} {
		s.SetHook(c.hook)
		for _, args := range [][]string{{"model", "info", "hf:o/small"}, {"run", "--model", "hf:o/small"}} {
			if r := call(t, env, args...); r.code != c.want {
				t.Errorf("%v: exit code %d, want %d: %s", args, r.code, c.want, r.err)
			}
		}
	}
}

// TestExitCodesDocumented checks that --help and the manual have every exit code.
func TestExitCodesDocumented(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "reference", "exit-codes.md"))
	if err != nil {
		t.Fatal(err)
	}
	root, run := call(t, nil, "--help").out, call(t, nil, "run", "--help").out
	for _, c := range exitCodes {
		if line := fmt.Sprintf("\n  %-4d %s\n", c.code, c.meaning); !strings.Contains(root, line) || !strings.Contains(run, line) {
			t.Errorf("--help lacks %q", line)
		}
		if !strings.Contains(string(page), fmt.Sprintf("\n| %d |", c.code)) {
			t.Errorf("docs/reference/exit-codes.md lacks exit code %d", c.code)
		}
	}
}
