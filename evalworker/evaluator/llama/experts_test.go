package llama

import (
	"encoding/binary"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// edited writes a GGUF file again with changes of its float32 tensors, and returns its path.
func edited(t *testing.T, path string, change func(tensor gguf.Tensor, set func(i int, x float32))) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	g, err := gguf.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range g.Tensors { // whose data are parts of the file's
		change(x, func(i int, v float32) { binary.LittleEndian.PutUint32(x.Data[4*i:], math.Float32bits(v)) })
	}
	path = filepath.Join(t.TempDir(), "edited.gguf")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// withoutExpert leaves one expert out of each block of a model, which llama.cpp must still compute.
// Where the router has biases, they see to it that no token reaches that expert: the model then
// stays the same.
func withoutExpert(t *testing.T, p *evaluator.Pool, path string, windows [][]int32) {
	t.Helper()
	const gone = 2
	biased := false
	path = edited(t, path, func(x gguf.Tensor, set func(int, float32)) {
		if strings.Contains(x.Name, "exp_probs_b") || strings.HasSuffix(x.Name, "gate_inp.bias") {
			set(gone, -1e4)
			biased = true
		}
	})
	ck, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	keep := map[int][]int{}
	for _, m := range ck.Config().ExpertOutputs() {
		for e := range m.Count {
			if e != gone {
				keep[m.Block] = append(keep[m.Block], e)
			}
		}
	}
	out := filepath.Join(t.TempDir(), "fewer.gguf")
	if _, err := export.FewerExperts(out, ck, keep, export.GGUFOptions{}); err != nil {
		t.Fatal(err)
	}
	var nll [2]float64
	for i, file := range []string{path, out} {
		o, err := acquire(t, p, evaluator.Key{Ref: file, Evaluator: Name}).Score(t.Context(), windows, nil, []model.Variant{nil}, nil)
		if err != nil || o[0].Err != nil {
			t.Fatal(err, o)
		}
		nll[i] = o[0].Windows[0].NLL
	}
	if near(nll[1], nll[0], 1e-7) != biased {
		t.Errorf("NLL %v, without an expert %v; no token reached it: %v", nll[0], nll[1], biased)
	}
}

// TestContributions: twice the last matrix of an expert is twice its contribution, twice the gate
// weights are twice that of all, and every token reaches as many experts as the model says.
func TestContributions(t *testing.T) {
	p, windows := pool(t), text(40, 30)
	for _, w := range windows {
		for i := range w {
			w[i] %= 128
		}
	}
	first := func(path string) []float64 { // of the first mixture, whose inputs stay the same
		all, err := acquire(t, p, evaluator.Key{Ref: path, Evaluator: Name}).Evaluator.(evaluator.Router).Contributions(t.Context(), windows, nil)
		if err != nil || len(all) != 5 {
			t.Fatal(err, all)
		}
		x, tokens := all[0], 0
		for _, n := range x.Tokens {
			tokens += n
		}
		if x.Module != "blk.1.ffn_down_exps.weight" || tokens != 2*70 {
			t.Errorf("%s: positions %v", x.Module, x.Tokens)
		}
		return x.Norms
	}
	path := llamatest.Random(t, "glm4moe")
	before := first(path)
	doubled := first(edited(t, path, func(x gguf.Tensor, set func(int, float32)) {
		if n := len(x.Data) / 4 / max(1, x.Shape[0]); x.Name == "blk.1.ffn_down_exps.weight" {
			for i := n; i < 2*n; i++ {
				set(i, 2*math.Float32frombits(binary.LittleEndian.Uint32(x.Data[4*i:])))
			}
		}
	}))
	weighted := first(scaled(t, path, 2))
	for e, x := range before {
		want := x
		if e == 1 {
			want *= 2
		}
		if !(x > 0) || !near(doubled[e], want, 1e-5) || !near(weighted[e], 2*x, 1e-5) {
			t.Errorf("expert %d adds %v, %v with one matrix doubled, %v with twice the gate weights", e, x, doubled[e], weighted[e])
		}
	}
}

// scaled writes a model again whose gate weights are multiplied by a number.
func scaled(t *testing.T, path string, by float32) string {
	t.Helper()
	ck, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	g := ck.Parts()[0]
	m := slices.Clone(g.Metadata)
	m.Set(ck.Config().Arch+".expert_weights_scale", by)
	data := gguf.Header(m, g.Tensors)
	for _, x := range g.Tensors {
		data = append(append(data, x.Data...), make([]byte, gguf.Padded(x.Bytes())-x.Bytes())...)
	}
	path = filepath.Join(t.TempDir(), "scaled.gguf")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestInputsByExpert compares what each expert has read with the engine's sums, on a text that
// gives the experts Gram matrices of their own and on one that is too short for that.
func TestInputsByExpert(t *testing.T) {
	p, dir := pool(t), modeltest.ConvertedFamilies()["qwen3_moe"].Folder(t)
	for _, windows := range [][][]int32{text(20), text(200, 100)} {
		var got [2][]evaluator.Gram
		for i, name := range []string{evaluator.Engine, Name} {
			s, err := p.Acquire(t.Context(), evaluator.Key{Ref: dir, Evaluator: name})
			require.NoError(t, err)
			require.NoError(t, s.Calibrate(t.Context(), windows, 0, 1, func(_ int, grams []evaluator.Gram) error {
				got[i] = slices.DeleteFunc(grams, func(g evaluator.Gram) bool { return g.ByExpert == nil })
				return nil
			}, nil))
			p.Release(s)
		}
		require.Len(t, got[1], 2)
		for i, want := range got[0] {
			g := got[1][i]
			require.Equal(t, len(windows) > 1, want.Own != nil)
			require.Len(t, g.Own, len(want.Own))
			require.InDeltaSlice(t, want.Experts, g.Experts, 1) // a near tie may go either way
			theirs := slices.Concat(g.ByExpert, g.Own)
			for e, sums := range slices.Concat(want.ByExpert, want.Own) {
				require.InDeltaSlice(t, sums, theirs[e], 0.05*float64(slices.Max(sums)))
			}
		}
	}
}
