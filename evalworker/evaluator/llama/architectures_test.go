package llama

import (
	"path/filepath"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// TestArchitectures rounds all matrices of models that this program does not know: the file that
// export writes must score what the candidate did.
func TestArchitectures(t *testing.T) {
	modeltest.Slow(t)
	p := pool(t)
	windows := [][]int32{make([]int32, 40)}
	for i := range windows[0] {
		windows[0][i] = int32(i * i % 128)
	}
	for _, arch := range []string{"gemma4", "gpt-oss", "qwen3moe", "qwen35", "qwen35moe", "deepseek2", "deepseek32", "glm4moe", "llama4", "mamba2", "lfm2moe", "granitehybrid"} {
		t.Run(arch, func(t *testing.T) {
			path := llamatest.Random(t, arch)
			s := acquire(t, p, evaluator.Key{Ref: path, Evaluator: Name})
			levels := level.Assignment{}
			coarse, err := level.Parse("mxfp4")
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range s.Config().Matrices() {
				if m.Cols%32 == 0 {
					levels[m.Name] = coarse
				}
			}
			got := scores(t, s, windows, levels)
			if got[0].Err != nil || got[1].Windows[0].KL != 0 || got[0].Windows[0].KL < 1e-3 {
				t.Fatalf("%+v", got)
			}
			ck, err := model.OpenAny(path)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = ck.Close() }()
			out := filepath.Join(t.TempDir(), "out.gguf")
			if _, err := export.RoundGGUF(out, ck, levels, export.GGUFOptions{}); err != nil {
				t.Fatal(err)
			}
			file := acquire(t, p, evaluator.Key{Ref: out, Evaluator: Name})
			want, err := file.Score(t.Context(), windows, nil, []model.Variant{nil}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if a, b := got[0].Windows[0].NLL, want[0].Windows[0].NLL; !near(a, b, 1e-6) {
				t.Errorf("NLL %v, that of the file is %v", a, b)
			}
			if ck.Config().Experts.Count > 0 {
				withoutExpert(t, p, path, windows)
			}
		})
	}
}
