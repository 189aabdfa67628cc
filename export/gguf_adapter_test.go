package export

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// ggufFactors returns random factors of all linear modules, of ranks 1 and 2 and with one α.
func ggufFactors(rng *rand.Rand, c model.Config) (all []model.Factors) {
	numbers := func(n int) []float32 {
		x := make([]float32, n)
		for i := range x {
			x[i] = float32(0.2 * rng.NormFloat64())
		}
		return x
	}
	for i, m := range c.Modules() {
		r := 1 + i%2
		all = append(all, model.Factors{Module: m.Name, Rows: m.Rows, Cols: m.Cols, Rank: r, Scale: 3 / float64(r), A: numbers(r * m.Cols), B: numbers(m.Rows * r)})
	}
	return all
}

// added returns a module's weights plus the product of its factors.
func added(w model.Weights, f model.Factors) *model.Matrix {
	rows, cols := w.Shape()
	out := &model.Matrix{Rows: rows, Cols: cols, Data: ggufDecoded(w)}
	for i := range rows {
		for j := range cols {
			sum := 0.0
			for q := range f.Rank {
				sum += float64(f.B[i*f.Rank+q]) * float64(f.A[q*cols+j])
			}
			out.Data[i*cols+j] += float32(f.Scale * sum)
		}
	}
	return out
}

// TestAdapters checks that an adapter reads as it was written, under the renumbered names of the
// remaining modules; and that the model with the adapter equals the model with the merged products,
// in llama.cpp too (bench/peers/check_gguf.py).
func TestAdapters(t *testing.T) {
	for _, c := range []struct {
		family string
		drop   []string
	}{
		{"llama", nil}, {"tied", []string{"0.self_attn", "0.mlp"}}, {"qwen2", []string{"2.self_attn", "2.mlp"}}, {"qwen3", nil}, {"mistral", nil},
		{"llama3", []string{"0.self_attn", "2.mlp", "3.self_attn", "3.mlp"}},
	} {
		t.Run(c.family, func(t *testing.T) {
			source := ggufTiny(t, families()[c.family])
			rng := rand.New(rand.NewPCG(5, uint64(len(c.family))))
			cand := ggufMixture(t, rng, source.Config())
			factors := ggufFactors(rng, source.Config())
			merged := model.Variant{}
			for _, f := range factors {
				w, err := model.Dense(source, f.Module)
				if err != nil {
					t.Fatal(err)
				}
				if l, ok := cand[f.Module]; ok {
					w = l.Weights
				}
				merged[f.Module] = model.Replacement{Name: "merged", Weights: added(w, f)}
			}
			for _, unit := range c.drop {
				cand["model.layers."+unit], merged["model.layers."+unit] = model.Replacement{Name: "drop"}, model.Replacement{Name: "drop"}
			}
			path, tiny := ggufWrite(t, source, cand, GGUFOptions{Name: "tiny"})
			ggufKeep(t, source, path, merged)
			beside := strings.TrimSuffix(path, ".gguf") + "-lora.gguf"
			res, err := GGUFAdapter(beside, source, cand, factors, GGUFOptions{Name: "tiny"})
			if err != nil {
				t.Fatal(err)
			}
			planned, err := GGUFAdapterBytes(source, cand, factors, GGUFOptions{Name: "tiny"})
			if n := int64(len(ggufRead(t, beside))); n != res.Bytes || n != planned || err != nil || res.Architecture != tiny.Architecture {
				t.Errorf("%d bytes, said to be %d, planned %d, %v; %s", n, res.Bytes, planned, err, res.Architecture)
			}
			got := ggufOpen(t, path)
			read, err := got.Adapter(beside)
			if err != nil {
				t.Fatal(err)
			}
			units, with := map[string]string{}, model.Variant{}
			for _, x := range tiny.Tensors {
				units[x.Module] = x.Unit
			}
			for _, f := range read {
				at := slices.IndexFunc(factors, func(x model.Factors) bool { return x.Module == units[f.Module] })
				if at < 0 || fmt.Sprint(f.Rows, f.Cols, f.Rank, f.Scale) != fmt.Sprint(factors[at].Rows, factors[at].Cols, factors[at].Rank, factors[at].Scale) ||
					!slices.Equal(f.A, factors[at].A) || !slices.Equal(f.B, factors[at].B) {
					t.Fatalf("%s, which is %s: %d x %d, rank %d, scale %v", f.Module, units[f.Module], f.Rows, f.Cols, f.Rank, f.Scale)
				}
				w, err := model.Dense(got, f.Module)
				if err != nil {
					t.Fatal(err)
				}
				with[f.Module] = model.Replacement{Name: "with", Weights: added(w, f)}
			}
			if n := len(got.Config().Modules()); len(read) != n || len(res.Tensors) != 2*n {
				t.Errorf("%d factors, %d tensors, the file has %d modules", len(read), len(res.Tensors), n)
			}
			if x, y := ggufNLL(t, got, with), ggufNLL(t, source, merged); x != y {
				t.Errorf("NLL %v, that of the merged model is %v", x, y)
			}
		})
	}
}

// TestAdapterRows multiplies the factors as stored: the rows of the model plus the rows of B times
// A are the rows of the merged model, in the order that llama.cpp expects.
func TestAdapterRows(t *testing.T) {
	source := ggufTiny(t, families()["llama"])
	rng := rand.New(rand.NewPCG(1, 6))
	const module, rank = "model.layers.0.self_attn.q_proj", 2
	integers := func(rows, cols int) *model.Matrix {
		x := &model.Matrix{Rows: rows, Cols: cols, Data: make([]float32, rows*cols)}
		for i := range x.Data {
			x.Data[i] = float32(rng.IntN(9) - 4)
		}
		return x
	}
	w, a, b := integers(tinyHeads*tinyDim, tinyHidden), integers(rank, tinyHidden), integers(tinyHeads*tinyDim, rank)
	f := model.Factors{Module: module, Rows: w.Rows, Cols: w.Cols, Rank: rank, Scale: 1, A: a.Data, B: b.Data}
	raw := func(path string, tensors []Tensor, name string) []byte {
		data := ggufRead(t, path)
		at := int64(len(data))
		for _, x := range slices.Backward(tensors) {
			if at -= gguf.Padded(x.Bytes); x.Name == name {
				return data[at:][:x.Bytes]
			}
		}
		t.Fatalf("no tensor %s", name)
		return nil
	}
	const name = "blk.0.attn_q.weight"
	half := func(weights model.Weights) []float32 {
		path, res := ggufWrite(t, source, model.Variant{module: {Name: "x", Weights: Merged{weights}}}, GGUFOptions{Dense: "f16"})
		x := make([]float32, w.Rows*w.Cols)
		for i, bytes := 0, raw(path, res.Tensors, name); i < len(x); i++ {
			x[i] = float16.DecodeF16(binary.LittleEndian.Uint16(bytes[2*i:]))
		}
		return x
	}
	path := filepath.Join(t.TempDir(), "lora.gguf")
	res, err := GGUFAdapter(path, source, nil, []model.Factors{f}, GGUFOptions{})
	if err != nil {
		t.Fatal(err)
	}
	single := func(name string) []float32 {
		data := raw(path, res.Tensors, name)
		x := make([]float32, len(data)/4)
		for i := range x {
			x[i] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
		}
		return x
	}
	inFile := model.Factors{Rank: rank, Scale: 1, A: single(name + ".lora_a"), B: single(name + ".lora_b")}
	base := half(w)
	if slices.Equal(base, w.Data) {
		t.Error("the rows of the model are not permuted")
	}
	if got := added(&model.Matrix{Rows: w.Rows, Cols: w.Cols, Data: base}, inFile); !slices.Equal(got.Data, half(added(w, f))) {
		t.Error("rows of the model and of the adapter are in different orders")
	}
}

// TestAdapterRefused checks that factors that no adapter can hold are refused by name, and that
// nothing is written.
func TestAdapterRefused(t *testing.T) {
	source := ggufTiny(t, families()["llama"])
	factors := ggufFactors(rand.New(rand.NewPCG(1, 7)), source.Config())
	drop := model.Variant{"model.layers.1.self_attn": {Name: "drop"}, "model.layers.1.mlp": {Name: "drop"}}
	of := func(change func(f []model.Factors)) []model.Factors {
		f := slices.Clone(factors)
		change(f)
		return f
	}
	path := filepath.Join(t.TempDir(), "x-lora.gguf")
	for _, c := range []struct {
		cand    model.Variant
		factors []model.Factors
		want    string
	}{
		{nil, of(func(f []model.Factors) { f[3].Scale *= 2 }), "layers.0.self_attn.o_proj have rank 2 and scale 3"},
		{nil, of(func(f []model.Factors) { f[3].Scale = 0 }), "layers.0.self_attn.o_proj are scaled by 0"},
		{nil, of(func(f []model.Factors) { f[3].Module = "model.layers.9.mlp.up_proj" }), "model.layers.9.mlp.up_proj"},
		{nil, of(func(f []model.Factors) { f[3].Module = f[2].Module }), "layers.0.self_attn.v_proj"},
		{nil, of(func(f []model.Factors) { f[3].B = f[3].B[1:] }), "127 numbers"},
		{nil, of(func(f []model.Factors) { f[3].Cols /= 2 }), "64x32"},
		{drop, factors[7:14], "none of the 7 modules"},
		{nil, nil, "none of the 0 modules"},
	} {
		_, err := GGUFAdapter(path, source, c.cand, c.factors, GGUFOptions{})
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("error %v, want one with %q", err, c.want)
		}
		if _, err := os.Lstat(path); err == nil {
			t.Fatalf("%s: refused, and there is a file", c.want)
		}
	}
	if err := os.WriteFile(path, []byte("mine"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := GGUFAdapter(path, source, nil, factors, GGUFOptions{}); err == nil || string(ggufRead(t, path)) != "mine" {
		t.Errorf("onto a file: %v", err)
	}
}

// TestAdapterOfAnother reads files that are not adapters, belong to another model, or are damaged.
func TestAdapterOfAnother(t *testing.T) {
	source := ggufTiny(t, families()["llama"])
	path, _ := ggufWrite(t, source, nil, GGUFOptions{})
	tiny := ggufOpen(t, path)
	factors := ggufFactors(rand.New(rand.NewPCG(1, 8)), source.Config())[2:4]
	dir := t.TempDir()
	good := filepath.Join(dir, "good")
	if _, err := GGUFAdapter(good, source, nil, factors, GGUFOptions{}); err != nil {
		t.Fatal(err)
	}
	data := string(ggufRead(t, good))
	name := filepath.Join(dir, "changed")
	read := func(data string) error {
		if err := os.WriteFile(name, []byte(data), 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := tiny.Adapter(name)
		return err
	}
	if err := read(data); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ from, to, want string }{
		{"adapter", "ADAPTER", `general.type is "ADAPTER"`},
		{"lora", "LORA", "adapter.type"},
		{"llama", "qwen3", `general.architecture is "qwen3"`},
		{"lora_a", "lora_c", "lora_c"},
		{"blk.0.attn_v.weight.lora_a", "blk.0.attn_w.weight.lora_a", "only one of its two LoRA factors"},
		{"blk.0.attn_v", "blk.9.attn_v", "blk.9.attn_v"},
		{"blk.0.attn_v", "blk.0.attn_k", ""}, // of the same shape
		{"blk.0.attn_v", "blk.0.ffn_up", "have shapes"},
		{"\x00\x00\x40\x40", "\x00\x00\xc0\x7f", "alpha is NaN"},
		{data[len(data)-4:], "\x00\x00\x80\x7f", "infinite"},
		{data[len(data)-100:], "", "truncated"},
	} {
		changed := strings.ReplaceAll(data, c.from, c.to)
		if c.from == "adapter" || c.from == "lora" { // the value, which follows its length, and not the key
			changed = strings.ReplaceAll(data, string(gguf.Encode(c.from)), string(gguf.Encode(c.to)))
		}
		err := read(changed)
		if (c.want == "") != (err == nil) || err != nil && (!strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "\n")) {
			t.Errorf("%q for %q: error %v, want one with %q", c.to, c.from, err, c.want)
		}
		if err != nil && !errors.Is(err, model.ErrMalformed) && !errors.Is(err, model.ErrUnsupported) && !errors.Is(err, model.ErrNotFinite) {
			t.Errorf("%v is of no kind", err)
		}
	}
	for at := range len(data) - 3*len(factors)*tinyHidden*4 { // it may fail, but must not panic
		b := []byte(data)
		b[at] ^= byte(1 << (at % 8))
		read(string(b))
	}
}
