package speed

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/objective"
)

func TestParseTimes(t *testing.T) {
	bench := `[{"build_commit": "b9190", "n_prompt": 512, "n_gen": 0, "avg_ns": 9, "samples_ns": [ 5120000, 1024000 ]},
		{"n_prompt": 0, "n_gen": 128, "samples_ns": [ 1280000 ]}, {"n_prompt": 512, "n_gen": 128, "samples_ns": [ 1 ]}]`
	for out, want := range map[string]objective.Times{
		bench: {Prefill: 2000, Decode: 10_000}, "loading\n2000 50.5\n\n": {Prefill: 500_000, Decode: 19_801_980},
		"": {}, "12": {}, "12 x": {}, "0 5": {}, "5 NaN": {}, "-1 5": {}, "1 2 3": {}, "[]": {}, `[{"n_prompt": 512, "samples_ns": [1024000]}]`: {},
	} {
		got, ok := parseTimes([]byte(out))
		if ok != (want != objective.Times{}) || ok && got != want {
			t.Errorf("%q: %v %v, want %v", out, got, ok, want)
		}
	}
}

// script writes a shell script and returns its path.
func script(t *testing.T, content string) string {
	t.Helper()
	if _, err := os.Stat("/bin/sh"); err != nil {
		t.Skip("a shell is needed: ", err)
	}
	name := filepath.Join(t.TempDir(), "speed")
	if err := os.WriteFile(name, []byte("#!/bin/sh\n"+content+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestSpeedCommandFails checks that whatever a command does wrong ends the job with one line.
func TestSpeedCommandFails(t *testing.T) {
	for _, c := range []struct {
		command, want string
		limit         time.Duration
	}{
		{script(t, "echo $2-$1 >&2; exit 3") + " {} -m", `exit status 3; its last line was "-m-model.gguf"`, time.Hour},
		{script(t, "echo $1; echo fast"), `printed "fast" last, want the tokens per second`, time.Hour},
		{script(t, "exec sleep 1000"), "had no result after 50ms", 50 * time.Millisecond},
		{"/nowhere/bench -m {}", "/nowhere/bench: no such file", time.Hour},
	} {
		_, err := runSpeedCommand(context.Background(), c.command, "model.gguf", c.limit)
		if !errors.Is(err, fault.ErrJob) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want %q", c.command, err, c.want)
		}
	}
}
