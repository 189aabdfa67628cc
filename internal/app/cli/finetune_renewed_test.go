package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestTrainingOfTheNextNight checks that the same command trains again if a file has changed since,
// and finds its last training if none has.
func TestTrainingOfTheNextNight(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	env, text, config := dataEnv(t), filepath.Join(t.TempDir(), "notes.txt"), filepath.Join(t.TempDir(), "levels")
	args := []string{"finetune", "--text", text, "--config", config, "--seq-len", "32", "--max-windows", "12", "--steps", "1", "--batch", "1", "--density", "0.01"}
	levels := func(s string) {
		if err := os.WriteFile(config, []byte("model.layers.0.mlp.up_proj: "+s+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	seen := map[any]bool{}
	for i, night := range []struct {
		bytes  int
		levels string
	}{{3000, "magnitude-0.50"}, {4000, "magnitude-0.50"}, {4000, "magnitude-0.60"}} {
		writeText(t, text, night.bytes)
		levels(night.levels)
		made := object(t, env, args...)
		seen[made["training"]] = true
		levels(night.levels) // the same content at another time
		again := object(t, env, args...)
		if len(seen) != i+1 || again["training"] != made["training"] {
			t.Errorf("night %d: training %v, then %v; all %v", i+1, made["training"], again["training"], seen)
		}
	}
	env = dataEnv(t)
	own := filepath.Join(t.TempDir(), "own")
	object(t, env, append(args, "--resume", "--out", own)...) // which begins it
	writeText(t, text, 5000)
	for _, command := range [][]string{args, {"finetune"}} {
		if r := call(t, env, append(command, "--resume", "--out", own)...); r.code != 3 || !strings.Contains(r.err, "notes.txt has changed") {
			t.Errorf("%v resumed on another text: %d %s", command, r.code, r.err)
		}
	}
	if r := call(t, env, append(args, "--out", own)...); r.code != exitUsage || !strings.Contains(r.err, "notes.txt has changed since the training in") {
		t.Errorf("in the folder of the former text: %d %s", r.code, r.err)
	}
}
