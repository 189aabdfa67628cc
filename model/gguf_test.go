package model

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// Types of metadata, with the numbers used by GGUF.
const (
	rawUint8  = 0
	rawString = 8
	rawArray  = 9
	rawUint64 = 10
)

// TestGGUF checks that a model is the same from GGUF as from a Hugging Face folder.
func TestGGUF(t *testing.T) {
	for name, m := range modeltest.Families() {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			m.Write(t, dir)
			want, err := Open(dir)
			if err != nil {
				t.Fatal(err)
			}
			defer want.Close()
			wantConfig := want.Config()

			g := modeltest.NewGGUF(m)
			g.Version = 2 + uint32(len(name)%2) // both versions must give the same result
			switch s := wantConfig.RopeScaling; {
			case s == nil:
			case s.Type == "yarn":
				g.Set("llama.rope.scaling.type", "yarn")
				g.Set("llama.rope.scaling.factor", float32(s.Factor))
				g.Set("llama.rope.scaling.original_context_length", uint32(s.OriginalMaxPositions))
			case s.Type == "linear":
				g.Set("llama.rope.scaling.type", "linear")
				g.Set("llama.rope.scaling.factor", float32(s.Factor))
			case s.Type == "llama3": // converters store the factors
				scaled := wantConfig
				scaled.RopeScaling = nil
				plain := scaled.InvFreq()
				freqs := modeltest.Tensor{Name: "rope_freqs.weight", Dims: []uint64{uint64(m.HeadDim / 2)}, Offset: -1}
				wantConfig.RopeScaling = &RopeScaling{Type: "factors"}
				for i, f := range want.Config().InvFreq() {
					wantConfig.RopeScaling.Factors = append(wantConfig.RopeScaling.Factors, plain[i]/f)
					freqs.Data = binary.LittleEndian.AppendUint32(freqs.Data, math.Float32bits(plain[i]/f))
				}
				g.Tensors = append(g.Tensors, freqs)
			}
			path := filepath.Join(t.TempDir(), "tiny.gguf")
			if err := os.WriteFile(path, g.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
			got, err := Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer got.Close()
			if wantConfig.Arch == "mistral" {
				wantConfig.Arch = "llama"
			}
			wantConfig.NormEps = float64(float32(m.NormEps))
			if wantConfig.WindowEvery > 0 { // llama.cpp takes these for granted
				wantConfig.WindowEvery, wantConfig.LocalTheta = 6, localTheta
			}
			if !wantConfig.LearnedPositions {
				wantConfig.MaxPositions, wantConfig.RopeTheta = 4096, float64(float32(m.Theta))
			}
			if !reflect.DeepEqual(got.Config(), wantConfig) {
				t.Errorf("configuration %+v\nwant %+v", got.Config(), wantConfig)
			}
			if !slices.Equal(got.Names(), want.Names()) {
				t.Errorf("tensors %v\nwant %v", got.Names(), want.Names())
			}
			for _, name := range want.Names() {
				a, errA := got.Tensor(name)
				b, errB := want.Tensor(name)
				if errA != nil || errB != nil {
					t.Fatal(errA, errB)
				}
				if !slices.Equal(a.Shape, b.Shape) {
					t.Errorf("%s has shape %v, want %v", name, a.Shape, b.Shape)
					continue
				}
				x, y := make([]float32, a.Rows()*a.Cols()), make([]float32, a.Rows()*a.Cols())
				half := a.Rows() / 2
				a.DecodeRows(0, half, x) // in two parts, to check the position of the rows and not only their order
				a.DecodeRows(half, a.Rows()-half, x[half*a.Cols():])
				b.DecodeRows(0, b.Rows(), y)
				if !slices.Equal(x, y) {
					t.Errorf("%s differs", name)
				}
			}
		})
	}
}

// small returns a model of a few hundred bytes.
func small() *modeltest.Model {
	m := &modeltest.Model{Arch: "llama", Layers: 1, Hidden: 4, Heads: 2, KVHeads: 1, HeadDim: 2, FFN: 3, Vocab: 5, NormEps: 1e-5, Theta: 10000, Tied: true}
	m.Fill()
	return m
}

// hostileGGUF returns files that must be refused, by a part of the expected error.
func hostileGGUF() map[string][]byte {
	change := func(f func(*modeltest.GGUF)) []byte {
		g := modeltest.NewGGUF(small())
		f(g)
		return g.Bytes()
	}
	set := func(key string, value any) []byte { return change(func(g *modeltest.GGUF) { g.Set(key, value) }) }
	at := func(offset int, n uint64) []byte {
		b := modeltest.NewGGUF(small()).Bytes()
		binary.LittleEndian.PutUint64(b[offset:], n)
		return b
	}
	array := func(elem uint32, n uint64) []byte {
		b := binary.LittleEndian.AppendUint32(nil, rawArray)
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(b, elem), n)
	}
	deep := binary.LittleEndian.AppendUint32(nil, rawArray)
	for range 9 {
		deep = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(deep, rawArray), 1)
	}
	q := "blk.0.attn_q.weight"
	return map[string][]byte{
		"does not start with GGUF":         []byte("{}"),
		"version of 4 bytes at 4":          []byte("GGUF"),
		"GGUF version 9":                   change(func(g *modeltest.GGUF) { g.Version = 9 }),
		"big-endian":                       change(func(g *modeltest.GGUF) { g.Version = 3 << 24 }),
		"18446744073709551615 tensors":     at(8, math.MaxUint64),
		"1152921504606846976 metadata":     at(16, 1<<60),
		"metadata key of 9223372036":       at(24, 9223372036),
		"occurs twice":                     change(func(g *modeltest.GGUF) { g.Keys = append(g.Keys, g.Keys[0]) }),
		"a.b is of unknown type 13":        set("a.b", binary.LittleEndian.AppendUint32(nil, 13)),
		"array of unknown type 99":         set("a.b", array(99, 1)),
		"array of 1152921504606846976":     set("a.b", array(rawUint64, 1<<60)),
		"nests more than 4 arrays":         set("a.b", deep),
		"a.b of ":                          set("a.b", append(binary.LittleEndian.AppendUint32(nil, rawString), 255, 255, 255, 255, 255, 255, 255, 255)),
		"general.alignment is 48":          set("general.alignment", uint32(48)),
		"general.alignment is not":         set("general.alignment", "x"),
		"no general.architecture":          set("general.architecture", nil),
		"architecture \"mamba\"":           set("general.architecture", "mamba"),
		"llama.block_count is missing":     set("llama.block_count", nil),
		"layer_norm_rms_epsilon is miss":   set("llama.attention.layer_norm_rms_epsilon", nil),
		"block_count is 400000000":         set("llama.block_count", uint32(400000000)),
		"tensor model.layers.1.input":      set("llama.block_count", uint32(2)),
		"expert_used_count is missing":     set("llama.expert_count", uint32(8)),
		"value_length 4 (want 2)":          set("llama.attention.value_length", uint32(4)),
		"rope.dimension_count 1 (want 2)":  set("llama.rope.dimension_count", uint32(1)),
		"rope scaling of type \"mystery\"": set("llama.rope.scaling.type", "mystery"),
		"has 2 numbers for 1 layers":       set("llama.feed_forward_length", []int32{3, 4}),
		"tensor token_embd.weight is missing": change(func(g *modeltest.GGUF) {
			g.Tensor("token_embd.weight").Name = "else"
		}),
		"tensor model.norm.weight is missing": change(func(g *modeltest.GGUF) { g.Tensor("output_norm.weight").Name = "else" }),
		"has shape [8 2], want [8 4]": change(func(g *modeltest.GGUF) {
			g.Set("llama.attention.key_length", uint32(4))
			g.Set("llama.attention.value_length", uint32(4))
			g.Set("llama.rope.dimension_count", uint32(4))
			g.Tensor("blk.0.attn_k.weight").Dims = []uint64{2, 4}
			g.Tensor(q).Dims = []uint64{2, 8}
		}),
		"and the model heads of 2":          change(func(g *modeltest.GGUF) { g.Tensor(q).Dims = []uint64{16, 1} }),
		"tensor blk.0.attn_q.weight occurs": change(func(g *modeltest.GGUF) { g.Tensor("output_norm.weight").Name = q }),
		"has 5 dimensions":                  change(func(g *modeltest.GGUF) { g.Tensor(q).Dims = []uint64{4, 4, 1, 1, 1} }),
		"shape [4294967296 4294967296]":     change(func(g *modeltest.GGUF) { g.Tensor(q).Dims = []uint64{1 << 32, 1 << 32} }),
		"is of unknown type 77":             change(func(g *modeltest.GGUF) { g.Tensor(q).Kind = 77 }),
		"is of type I32":                    change(func(g *modeltest.GGUF) { g.Tensor(q).Kind = 26 }),
		"rows of 4, not a multiple of 32":   change(func(g *modeltest.GGUF) { g.Tensor(q).Kind = 2 }),
		"lies at 5, not a multiple":         change(func(g *modeltest.GGUF) { g.Tensor(q).Offset = 5 }),
		"lies at 9223372036854775776":       change(func(g *modeltest.GGUF) { g.Tensor(q).Offset = math.MaxInt64 - 31 }),
		"lies at bytes 1048576 to 1048640":  change(func(g *modeltest.GGUF) { g.Tensor(q).Offset = 1 << 20 }),
		"overlaps the one before":           change(func(g *modeltest.GGUF) { g.Tensor(q).Offset = 0 }),
		"3 rope factors for 1": change(func(g *modeltest.GGUF) {
			g.Tensors = append(g.Tensors, modeltest.Tensor{Name: "rope_freqs.weight", Dims: []uint64{3}, Data: make([]byte, 12), Offset: -1})
		}),
		"attn_q.scale: a matrix with a scale": change(func(g *modeltest.GGUF) {
			g.Tensors = append(g.Tensors, modeltest.Tensor{Name: "blk.0.attn_q.scale", Dims: []uint64{1}, Data: make([]byte, 4), Offset: -1})
		}),
		"rope factor 0 is 0": change(func(g *modeltest.GGUF) {
			g.Tensors = append(g.Tensors, modeltest.Tensor{Name: "rope_freqs.weight", Dims: []uint64{1}, Data: make([]byte, 4), Offset: -1})
		}),
	}
}

func TestGGUFHostile(t *testing.T) {
	for want, data := range hostileGGUF() {
		_, err := openGGUF(&file{name: "small.gguf", data: data})
		if err == nil || !strings.Contains(err.Error(), want) || !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrUnsupported) {
			t.Errorf("%v, want an error of the file with %q", err, want)
		}
	}
}

// TestGGUFTruncated truncates a file at every byte.
func TestGGUFTruncated(t *testing.T) {
	g := modeltest.NewGGUF(small())
	g.Set("tokenizer.ggml.tokens", []string{"a", "b", "ab", "c", "d"})
	g.Set("tokenizer.ggml.merges", []string{})
	data := g.Bytes()
	if _, err := openGGUF(&file{data: data}); err != nil {
		t.Fatal(err)
	}
	for n := range data {
		if _, err := openGGUF(&file{data: data[:n]}); !errors.Is(err, ErrMalformed) {
			t.Fatalf("%d of %d bytes: %v", n, len(data), err)
		}
	}
}

// FuzzGGUF checks that opening any file returns a model or an error.
func FuzzGGUF(f *testing.F) {
	g := modeltest.NewGGUF(small())
	g.Set("tokenizer.ggml.model", "gpt2")
	g.Set("tokenizer.ggml.tokens", []string{"a", "b", "ab", "<x>"})
	g.Set("tokenizer.ggml.token_type", []int32{1, 1, 1, 3})
	g.Set("tokenizer.ggml.merges", []string{"a b"})
	f.Add(g.Bytes())
	g.Set("tokenizer.ggml.model", "llama")
	g.Set("tokenizer.ggml.scores", []float32{-1, -2, 0, 0})
	g.Set("tokenizer.ggml.token_type", []int32{1, 1, 1, 2})
	g.Set("tokenizer.ggml.unknown_token_id", uint32(3))
	f.Add(g.Bytes())
	for _, data := range hostileGGUF() {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		ck, err := openGGUF(&file{name: "fuzz.gguf", data: data})
		if err != nil {
			return
		}
		for _, name := range ck.Names() {
			tensor, err := ck.Tensor(name)
			if err != nil {
				t.Fatal(err)
			}
			readAll(tensor)
		}
		if tok, err := ck.Tokenizer(); err == nil {
			tok.Decode(tok.Encode([]byte("ab <x> ab\n")))
		}
		if v, err := ck.Vocabulary(); err == nil {
			if made, err := v.TokenizerJSON(); err == nil && !json.Valid(made) {
				t.Errorf("tokenizer.json is %q", made)
			}
			if _, err := v.TokenizerConfigJSON(); err != nil {
				t.Error(err)
			}
		}
	})
}
