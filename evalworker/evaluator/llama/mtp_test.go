package llama

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
)

// TestMTP checks that a candidate may have a level for a head for multi-token prediction, which
// llama.cpp does not load for scoring, and that it changes no score.
func TestMTP(t *testing.T) {
	path := filepath.Join(t.TempDir(), "model.gguf")
	if err := os.WriteFile(path, modeltest.Drafting().Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	q4, err := level.Parse("q4_0")
	if err != nil {
		t.Fatal(err)
	}
	s := acquire(t, pool(t), evaluator.Key{Ref: path, Evaluator: Name})
	got := scores(t, s, [][]int32{{72, 101, 108, 108, 111}}, level.Assignment{"blk.2.ffn_up.weight": q4}, level.Assignment{"blk.1.ffn_up.weight": q4})
	if got[0].Err != nil || got[1].Err != nil || got[0].Windows[0].KL != 0 || got[1].Windows[0].KL == 0 {
		t.Errorf("with the head rounded %+v, with a block %+v", got[0], got[1])
	}
}
