package cli

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/report"
)

// quickBench is a bench command that takes as little time as possible.
var quickBench = []string{"bench", "--seq-len", "16", "--windows", "1", "--offspring", "2", "--seconds", "0.0001", "--cache-memory", "100MB"}

func TestBenchContract(t *testing.T) {
	o := object(t, dataEnv(t), quickBench...)
	hasKeys(t, o, "cpu", "kernel", "threads", "model", "seq_len", "windows", "offspring", "peak_rss_bytes")
	numerics := o["numerics"].([]any)
	if len(numerics) != 2 {
		t.Fatalf("numerics %v", numerics)
	}
	for i, name := range []string{"exact", "fast"} {
		n := numerics[i].(map[string]any)
		if n["numerics"] != name {
			t.Errorf("numerics %d is %v", i, n["numerics"])
		}
		for _, key := range []string{"peak_gflops_one_thread", "peak_gflops_all_threads", "nll_tokens_per_s", "kl_tokens_per_s",
			"alone_tokens_per_s", "shared_tokens_per_s", "decode_seconds"} {
			if v, ok := n[key].(float64); !ok || v <= 0 {
				t.Errorf("%s: %s is %v", name, key, n[key])
			}
		}
		for _, p := range n["products"].([]any) {
			for _, threads := range []string{"one_thread", "all_threads"} {
				r := p.(map[string]any)[threads].(map[string]any)
				if r["gflops"].(float64) <= 0 || r["share_of_peak"].(float64) <= 0 {
					t.Errorf("%s: %v", name, p)
				}
			}
		}
	}
}

func TestBenchTable(t *testing.T) {
	r := call(t, dataEnv(t), quickBench...)
	if r.code != 0 {
		t.Fatalf("exit code %d: %s", r.code, r.err)
	}
	for _, want := range []string{"registers", "gate,up", "head", "offspring together", "peak memory", "decoding rtn-4b-g64"} {
		if !strings.Contains(r.out, want) {
			t.Errorf("no %q in\n%s", want, r.out)
		}
	}
}

// TestBenchInterrupted checks that an interrupted bench exits with code 130.
func TestBenchInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errs strings.Builder
	code := Run(ctx, Options{Args: quickBench, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Getenv: func(string) string { return "" }})
	if code != exitInterrupted || out.Len() > 0 {
		t.Errorf("code %d, output %q: %s", code, out.String(), errs.String())
	}
}

// TestProducts checks that every module of a model is measured, and the head.
func TestProducts(t *testing.T) {
	ck, err := model.Open(model.Builtin)
	if err != nil {
		t.Fatal(err)
	}
	defer ck.Close()
	products := productsOf(ck.Config(), 16)
	find := func(role string, rows, cols int) bool {
		return slices.ContainsFunc(products, func(p benchProduct) bool {
			return p.M == 16 && p.N == rows && p.K == cols && slices.Contains(p.Modules, role)
		})
	}
	for _, m := range ck.Config().Modules() {
		if !find(strings.TrimSuffix(string(m.Role), "_proj"), m.Rows, m.Cols) {
			t.Errorf("%s is not in %+v", m.Name, products)
		}
	}
	if !find("head", ck.Config().Vocab, ck.Config().Hidden) {
		t.Errorf("the head is not in %+v", products)
	}
}

// TestBenchSearch compares two methods on a tiny model, with a plot.
func TestBenchSearch(t *testing.T) {
	plot := filepath.Join(t.TempDir(), "curves.svg")
	env := dataEnv(t)
	tiny := modeltest.FolderOf(t, modeltest.Model{Layers: 2, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 64})
	args := []string{"bench", "search", "--model", tiny, "--text", builtinText(t, 2000),
		"--methods", "guided,random", "--seeds", "2", "--seq-len", "16", "--max-windows", "24", "--calibration-tokens", "64",
		"--budget", "3000", "--held-out-windows", "2", "--bits", "2,4", "--quant-method", "rtn", "--plot", plot}
	r := call(t, env, args...)
	if r.code != 0 || !strings.Contains(r.out, "guided") || !strings.Contains(r.out, "random") || !strings.Contains(r.out, "uniform") {
		t.Fatalf("exit code %d: %s%s", r.code, r.out, r.err)
	}
	if data, err := os.ReadFile(plot); err != nil || !strings.Contains(string(data), "<svg") {
		t.Errorf("the plot is %.40q, %v", data, err)
	}
	little := slices.Clone(args)
	for flag, value := range map[string]string{"--methods": "guided", "--seeds": "1", "--budget": "8"} {
		little[slices.Index(little, flag)+1] = value
	}
	if r := call(t, env, little...); r.code != 0 || !strings.Contains(r.out, "guided") {
		t.Errorf("a budget for the table's pick alone: exit code %d: %s", r.code, r.err)
	}
	// The settings of evolution go to evopress alone.
	table := filepath.Join(t.TempDir(), "curves.csv")
	args[slices.Index(args, "--methods")+1] = "guided,evopress"
	r = call(t, env, append(args, "--offspring", "5", "--generations", "3", "--csv", table, "--json")...)
	var c report.Comparison
	if err := json.Unmarshal([]byte(r.out), &c); err != nil || len(c.Curves) != 4 {
		t.Fatalf("%d curves of two methods with two seeds: %v, %s", len(c.Curves), err, r.err)
	}
	evolved := c.Curves[3]
	if last := evolved.Points[len(evolved.Points)-1]; evolved.Seed != 1 || !strings.Contains(evolved.Plan, " 5 offspring") || last.Generation != 3 || last.Tokens > 3000 {
		t.Errorf("the last curve is %+v", evolved)
	}
	if original := c.Baselines[len(c.Baselines)-1]; c.Uniform.KL.Value <= 0 || original.Bytes <= c.Uniform.Bytes || original.NLL.Value <= 0 {
		t.Errorf("uniform is %+v, the original %+v", c.Uniform, original)
	}
	data, err := os.ReadFile(table)
	for _, want := range []string{",evopress,1,3,", ",uniform,", ",weight-error,", ",original,"} {
		if !strings.Contains(string(data), want) {
			t.Errorf("the table lacks %s: %v", want, err)
		}
	}
	for want, more := range map[string][]string{"not among these methods": {"--offspring", "5"}, "does not end in": {"--plot", "c.txt"}} {
		if r := call(t, env, append([]string{"bench", "search", "--methods", "guided"}, more...)...); r.code != 2 || !strings.Contains(r.err, want) {
			t.Errorf("%v: exit code %d: %s", more, r.code, r.err)
		}
	}
}
