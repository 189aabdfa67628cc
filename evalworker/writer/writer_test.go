package writer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
	"github.com/paretopress/paretopress/workflows/payload"
)

func quiet(payload.Progress) {}

// subject returns a model at some levels, to be compared on one window.
func subject(t *testing.T, ref, levels string) *Subject {
	t.Helper()
	pool := evaluator.NewPool(evaluator.Options{Threads: 1})
	s, err := pool.Acquire(t.Context(), evaluator.Key{Ref: ref})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pool.Release(s); pool.Close() })
	x := &Subject{Slot: s, SeqLen: 16, Options: evaluator.Options{Threads: 1}, Windows: corpus.Windows{Numbers: []int{0}, Tokens: [][]int32{{5, 17, 30, 2, 9, 12, 7, 41}}}}
	if x.Levels, err = level.ParseConfig("levels", []byte(levels), s.Config(), nil); err != nil {
		t.Fatal(err)
	}
	x.NLL = func(ctx context.Context, s *evaluator.Slot, v model.Variant, _ payload.Reporter) (float64, int64, error) {
		out, err := s.Score(ctx, x.Windows.Tokens, nil, []model.Variant{v}, nil)
		if err != nil {
			return 0, 0, err
		}
		w := out[0].Windows[0]
		return w.NLL / float64(w.Tokens), int64(w.Tokens), out[0].Err
	}
	return x
}

// all gives every module of the tiny model a level.
func all(level string) string {
	var b strings.Builder
	for l := range 2 {
		for _, m := range []string{"self_attn.q_proj", "self_attn.k_proj", "self_attn.v_proj", "self_attn.o_proj", "mlp.gate_proj", "mlp.up_proj", "mlp.down_proj"} {
			fmt.Fprintf(&b, "model.layers.%d.%s: %s\n", l, m, level)
		}
	}
	return b.String()
}

// TestSize checks the size of GGUF files that is foretold, for a model in a folder and for a
// quantized file.
func TestSize(t *testing.T) {
	dir, ref := t.TempDir(), modeltest.Folder(t)
	for i, levels := range []string{
		all("q4_0"), // the source of those below
		"model.layers.0.mlp: width-32\n",
		"model.layers.0.mlp: width-64\nmodel.layers.1.mlp: width-40\nmodel.layers.1.mlp.up_proj: q8_0\n",
		"model.layers.0.mlp: width-32\nmodel.layers.0.mlp.down_proj: q8_0\nmodel.layers.1.self_attn: drop\nmodel.layers.1.mlp: width-3\n",
		"model.layers.0.self_attn: groups-1\nmodel.layers.0.self_attn.v_proj: q8_0\nmodel.layers.0.mlp: width-32\n",
	} {
		in, err := Check(Input{Format: FormatGGUF, Out: filepath.Join(dir, fmt.Sprint(i, ".gguf"))})
		if err != nil {
			t.Fatal(err)
		}
		x := subject(t, ref, levels)
		size, err := in.size(x)
		if err != nil {
			t.Fatal(err)
		}
		res, err := Write(t.Context(), x, in, quiet)
		if err != nil || res.Bytes != size {
			t.Errorf("%q: %d bytes, foretold were %d; %v", levels, res.Bytes, size, err)
		}
		if i == 0 {
			ref = in.Out
		}
		if _, err := Check(in); err == nil || !strings.Contains(err.Error(), "--force") {
			t.Errorf("%q: the file may be replaced: %v", levels, err)
		}
		if !HasCard(in.Out) || HasCard(dir) || Beside(in.Out)[0] != res.Card {
			t.Errorf("%q: the card is in %s", levels, res.Card)
		}
	}
}

// TestAdapterDiffers checks that an adapter is refused that has other factors than the delta.
func TestAdapterDiffers(t *testing.T) {
	x := subject(t, modeltest.Folder(t), all("q4_0"))
	rng := rand.New(rand.NewPCG(1, 2))
	numbers := func(n int) []float32 {
		out := make([]float32, n)
		for i := range out {
			out[i] = rng.Float32() - 0.5
		}
		return out
	}
	delta, made := &sparseft.Delta{}, exported{modules: map[string]string{}}
	for _, m := range x.Slot.Config().Modules() {
		delta.Tensors = append(delta.Tensors, sparseft.TensorDelta{Name: m.Name, Rows: m.Rows, Cols: m.Cols, Rank: 2, Scale: 1, A: numbers(2 * m.Cols), B: numbers(2 * m.Rows)})
		made.modules[m.Name] = m.Name
	}
	in := Input{Format: FormatGGUF, Out: filepath.Join(t.TempDir(), "m.gguf")}
	if _, err := Write(t.Context(), x, in, quiet); err != nil {
		t.Fatal(err)
	}
	written := subject(t, in.Out, "").Slot
	x.Delta = &training.Delta{Name: "delta", Delta: delta}
	if beside, err := in.needsAdapter(x); err != nil || !beside {
		t.Fatalf("no adapter: %v", err)
	}
	if err := in.writeAdapter(in.Out, x, nil, &made); err != nil {
		t.Fatal(err)
	}
	if c, err := x.readAdapter(written, made); err != nil || len(c) != 14 {
		t.Fatalf("%d modules, %v", len(c), err)
	}
	data, err := os.ReadFile(made.adapter)
	if err != nil {
		t.Fatal(err)
	}
	half := data[:len(data)/2]
	data[len(data)-1] ^= 0x80
	for _, test := range []struct {
		what, want string
		data       []byte
	}{{"a sign is another", "differ from the delta's", data}, {"half of it", "cannot be read back", half}} {
		if err := errors.Join(os.Remove(made.adapter), os.WriteFile(made.adapter, test.data, 0o644)); err != nil {
			t.Fatal(err)
		}
		if _, err := x.readAdapter(written, made); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", test.what, err)
		}
	}
}
