package cli

import (
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// oneThread has the commands of a test compute on one thread. The threads of llama.cpp spin while
// they wait for one another, which on a busy machine takes several times as long as the work.
func oneThread(t *testing.T) {
	before := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// TestEvalLlama scores a mixture of experts, which only llama.cpp knows, without naming an evaluator,
// and the builtin model with both.
func TestEvalLlama(t *testing.T) {
	oneThread(t)
	libraries, dir := llamatest.Libraries(t), t.TempDir()
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	mixture, text := write("m.gguf", modeltest.Mixture().Bytes()), write("text", modeltest.Prose(500))
	config := write("config", []byte("blk.0.ffn_up_exps.weight: q4_K\n"))
	o := object(t, dataEnv(t), "eval", "--model", mixture, "--text", text, "--seq-len", "50", "--config", config, "--llama", libraries)
	if kl := o["kl"].(float64); !(kl > 1e-4 && kl < 5) || o["tokens"] != 490.0 || !strings.HasPrefix(o["kernel"].(string), "llama.cpp ") {
		t.Errorf("%v", o)
	}
	config = write("config", []byte("model.layers.0.mlp: drop\nmodel.layers.1.self_attn.q_proj: rtn-3b-g64\n"))
	var nll, kl [2]float64
	for i, by := range []string{"engine", "llama"} {
		o := object(t, dataEnv(t), "eval", "--evaluator", by, "--seq-len", "64", "--max-seqs", "2", "--config", config, "--llama", libraries)
		nll[i], kl[i] = o["nll"].(float64), o["kl"].(float64)
	}
	if math.Abs(nll[1]/nll[0]-1) > 1e-6 || math.Abs(kl[1]/kl[0]-1) > 1e-4 {
		t.Errorf("NLL %v, KL %v", nll, kl)
	}
}

// TestEvalWithoutLlama checks what is said of a model that needs llama.cpp where there is none.
func TestEvalWithoutLlama(t *testing.T) {
	dir := t.TempDir()
	mixture, text := filepath.Join(dir, "m.gguf"), filepath.Join(dir, "text")
	for path, data := range map[string][]byte{mixture: modeltest.Mixture().Bytes(), text: modeltest.Prose(500)} {
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for want, args := range map[string][]string{
		"evaluator engine does not support the model, and --llama: " + dir + " has no ": {"--llama", dir},
		"unsupported: metadata key qwen3moe.novelty":                                    {"--evaluator", "engine"},
		`--evaluator: "gpu" is neither engine nor llama`:                                {"--evaluator", "gpu"},
	} {
		r := call(t, dataEnv(t), append([]string{"eval", "--model", mixture, "--text", text, "--seq-len", "50"}, args...)...)
		if r.code == 0 || !strings.Contains(r.err, want) {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.err)
		}
	}
}

// TestBenchLlama checks that bench lists an installation with the speed of its devices.
func TestBenchLlama(t *testing.T) {
	o := object(t, dataEnv(t), append(quickBench, "--llama", llamatest.Libraries(t))...)
	found := o["llama_cpp"].([]any)[0].(map[string]any)
	cpu := found["devices"].([]any)[0].(map[string]any)
	if found["version"] == "" || cpu["name"] != "CPU" || !(cpu["nll_tokens_per_s"].(float64) > 0) || !(cpu["total_bytes"].(float64) > 0) {
		t.Errorf("%v", found)
	}
}

// TestLlamaFolderIsKept checks that commands find the libraries that an earlier one named, and that a
// file is compared with its original where only llama.cpp knows both.
func TestLlamaFolderIsKept(t *testing.T) {
	oneThread(t)
	libraries, dir, env := llamatest.Libraries(t), t.TempDir(), dataEnv(t)
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	mixture, text, levels := write("m.gguf", modeltest.Mixture().Bytes()), write("text", modeltest.Prose(500)), write("levels", []byte(".*=q4_K\n"))
	small := filepath.Join(dir, "small.gguf")
	object(t, env, "export", "--model", mixture, "--config", levels, "--format", "gguf", "--out", small)
	scored := object(t, env, "eval", "--model", mixture, "--config", levels, "--text", text, "--seq-len", "50", "--llama", libraries)
	compared := object(t, env, "eval", "--model", small, "--teacher", mixture, "--text", text) // in windows of the model's 64 tokens
	// The file's products round activations too.
	if a, b := scored["kl"].(float64), compared["kl"].(float64); !(a > 0) || a == b || math.Abs(b/a-1) > 0.2 {
		t.Errorf("the file has KL %v as llama.cpp runs it, its levels %v", b, a)
	}
	r := call(t, env, "run", "--model", mixture, "--text", text, "--seq-len", "50", "--size", "600kB", "--heal", "best")
	if r.code == 0 || !strings.Contains(r.err, "--heal: fine-tuning needs gradients") {
		t.Errorf("exit code %d, %s", r.code, r.err)
	}
}
