package model

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/packed"
)

// compressedCases returns the output of bench/peers/golden_compressed_tensors.py as the tensors of
// a checkpoint.
func compressedCases(t *testing.T) map[string]Tensor { return goldenTensors(t, "compressed") }

// goldenTensors returns what a script of bench/peers wrote into a folder of testdata as the tensors
// of a checkpoint.
func goldenTensors(t *testing.T, folder string) map[string]Tensor {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", folder, "cases.safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	list, err := parseSafetensors(data)
	if err != nil {
		t.Fatal(err)
	}
	tensors := map[string]Tensor{}
	for _, x := range list {
		tensors[x.Name] = x
	}
	return tensors
}

const quantizationOf48 = `{"quantization_config":{"quant_method":"compressed-tensors","quantization_status":"compressed","config_groups":{
	"a":{"weights":{"num_bits":4,"type":"int","strategy":"group"}},"b":{"weights":{"num_bits":8,"type":"int","strategy":"channel"}},
	"c":{"weights":{"num_bits":8,"type":"float","strategy":"channel"}}}}}`

// TestCompressedTensors checks that every form decodes to the result of the compressed-tensors
// package, bit for bit.
func TestCompressedTensors(t *testing.T) {
	c := &Checkpoint{tensors: compressedCases(t)}
	if err := c.decompress([]byte(quantizationOf48)); err != nil {
		t.Fatal(err)
	}
	cases := 0
	for name, want := range c.tensors {
		unit, ok := strings.CutSuffix(name, ".dense")
		if !ok {
			continue
		}
		cases++
		got, ok := c.tensors[unit+".weight"]
		if !ok {
			t.Errorf("%s has no weight", unit)
			continue
		}
		rows, cols := want.Rows(), want.Cols()
		if got.Rows() != rows || got.Cols() != cols {
			t.Errorf("%s is %v, want %v", unit, got.Shape, want.Shape)
			continue
		}
		if err := got.Check(); err != nil {
			t.Error(err)
		}
		a, b := make([]float32, rows*cols), make([]float32, rows*cols)
		want.DecodeRows(0, rows, a)
		for i := range rows { // one by one, so each row looks up its own scales
			got.DecodeRows(i, 1, b[i*cols:])
		}
		for i := range a {
			if math.Float32bits(a[i]) != math.Float32bits(b[i]) && a[i] != b[i] {
				t.Errorf("%s: weight in row %d, column %d is %v, want %v", unit, i/cols, i%cols, b[i], a[i])
				break
			}
		}
	}
	if cases != 11 {
		t.Errorf("%d cases, want 11", cases)
	}
	for name := range c.tensors {
		if strings.Contains(name, ".weight_") {
			t.Errorf("%s is left", name)
		}
	}
}

func TestCompressedTensorsRefuses(t *testing.T) {
	word := func(n int) []byte { return make([]byte, 4*n) }
	shape := func(a, b uint64) []byte {
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, a), b)
	}
	stored := func(change func(m map[string]Tensor)) map[string]Tensor {
		m := map[string]Tensor{
			"x.weight_packed":     {Type: "I32", Shape: []int{8, 2}, data: word(16)},
			"x.weight_scale":      {Type: "F16", Shape: []int{8, 1}, data: make([]byte, 16), kind: packed.F16},
			"x.weight_shape":      {Type: "I64", Shape: []int{2}, data: shape(8, 16)},
			"x.weight_zero_point": {Type: "I32", Shape: []int{1, 1}, data: word(1)},
		}
		change(m)
		for name, t := range m {
			t.Name = name
			m[name] = t
		}
		return m
	}
	set := func(name string, x Tensor) func(map[string]Tensor) {
		return func(m map[string]Tensor) { m[name] = x }
	}
	for name, c := range map[string]struct {
		tensors map[string]Tensor
		kind    error
		want    string
	}{
		"no shape":     {stored(func(m map[string]Tensor) { delete(m, "x.weight_shape") }), ErrMalformed, "x.weight_shape"},
		"huge shape":   {stored(set("x.weight_shape", Tensor{Type: "I64", Shape: []int{2}, data: shape(8, 1<<62)})), ErrMalformed, "x.weight_shape"},
		"other rows":   {stored(set("x.weight_shape", Tensor{Type: "I64", Shape: []int{2}, data: shape(9, 16)})), ErrMalformed, "8 rows"},
		"other words":  {stored(set("x.weight_shape", Tensor{Type: "I64", Shape: []int{2}, data: shape(8, 24)})), ErrMalformed, "words a row"},
		"no scale":     {stored(func(m map[string]Tensor) { delete(m, "x.weight_scale") }), ErrMalformed, "x.weight_scale"},
		"uneven":       {stored(set("x.weight_scale", Tensor{Type: "F16", Shape: []int{8, 3}, data: make([]byte, 48), kind: packed.F16})), ErrMalformed, "[8 3]"},
		"short scales": {stored(set("x.weight_scale", Tensor{Type: "F16", Shape: []int{4, 1}, data: make([]byte, 8), kind: packed.F16})), ErrMalformed, "[4 1]"},
		"zeros":        {stored(set("x.weight_zero_point", Tensor{Type: "I32", Shape: []int{2, 1}, data: word(2)})), ErrMalformed, "want I32 and [1 1]"},
		"order":        {stored(set("x.weight_g_idx", Tensor{Type: "I32", Shape: []int{16}, data: bytes.Repeat([]byte{1}, 64)})), ErrMalformed, "x.weight_g_idx"},
		"both":         {stored(set("x.weight", Tensor{Type: "F16", Shape: []int{1}, data: word(1), kind: packed.F16})), ErrMalformed, "both exist"},
	} {
		err := (&Checkpoint{tensors: c.tensors}).decompress([]byte(quantizationOf48))
		if !errors.Is(err, c.kind) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want one of kind %v with %q", name, err, c.kind, c.want)
		}
	}
	c := &Checkpoint{tensors: stored(func(map[string]Tensor) {})}
	if err := c.decompress([]byte(quantizationOf48)); err != nil {
		t.Errorf("unchanged: %v", err)
	}
}

func TestQuantizationConfig(t *testing.T) {
	for config, want := range map[string]string{
		`{"quant_method":"aqlm"}`:                              `method "aqlm"`,
		`{"quant_method":"awq","version":"GEMV"}`:              `layout "gemv"`,
		`{"quant_method":"gptq","checkpoint_format":"marlin"}`: `layout "marlin"`,
		`{"quant_method":"compressed-tensors","quantization_status":"compressed","kv_cache_scheme":{"num_bits":8,"type":"int"}}`:                                    "kv_cache_scheme of type int",
		`{"quant_method":"compressed-tensors","quantization_status":"compressed","sparsity_config":{"format":"sparse-bitmask"}}`:                                    "sparse-bitmask",
		`{"quant_method":"compressed-tensors","quantization_status":"compressed","transform_config":{"config_groups":{}}}`:                                          "transform_config",
		`{"quant_method":"compressed-tensors","quantization_status":"compressed","config_groups":{"g":{}}}`:                                                         "group g without weights",
		`{"quant_method":"compressed-tensors","quantization_status":"compressed","config_groups":{"g":{"weights":{"num_bits":3,"type":"int"}}}}`:                    "3 bits",
		`{"quant_method":"compressed-tensors","quantization_status":"compressed","config_groups":{"g":{"weights":{"num_bits":8,"type":"int","strategy":"block"}}}}`: `"block"`,
	} {
		if _, err := parseQuantization(json.RawMessage(config)); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want one with %s", config, err, want)
		}
	}
	if q, err := parseQuantization(json.RawMessage("null")); q != nil || err != nil {
		t.Errorf("null: %v, %v", q, err)
	}
}

// TestRoundedInputs checks which modules have inputs of 8 bits, by the name, the pattern or the
// class in their group.
func TestRoundedInputs(t *testing.T) {
	const token = `"input_activations":{"num_bits":8,"type":"%s","strategy":"token","dynamic":true}`
	group := func(target, inputs string) string {
		return fmt.Sprintf(`{"targets":["%s"],"weights":{"num_bits":8,"type":"int","strategy":"channel"},%s}`, target, inputs)
	}
	c := &Checkpoint{tensors: map[string]Tensor{}}
	for _, module := range []string{"layers.0.up_proj", "layers.1.up_proj", "layers.1.q_proj", "layers.2.q_proj"} {
		c.tensors[module+".weight"] = Tensor{Type: "I8", Shape: []int{1, 4}, data: make([]byte, 4)}
		c.tensors[module+".weight_scale"] = Tensor{Type: "F32", Shape: []int{1, 1}, kind: packed.F32, data: make([]byte, 4)}
	}
	c.tensors["norm.weight"] = Tensor{Type: "F32", Shape: []int{1}, kind: packed.F32, data: make([]byte, 4)}
	config := `{"quantization_config":{"quant_method":"compressed-tensors","quantization_status":"compressed","config_groups":{
		"a":` + group(`re:.*\\.up_proj$`, fmt.Sprintf(token, "float")) + `,
		"b":` + group("layers.1.q_proj", `"input_activations":{"num_bits":8,"type":"int","strategy":"tensor","dynamic":false}`) + `,
		"c":` + group("Linear", fmt.Sprintf(token, "int")) + `}}}`
	if err := c.decompress([]byte(config)); err != nil {
		t.Fatal(err)
	}
	for module, want := range map[string]string{"layers.0.up_proj": "fp8", "layers.1.up_proj": "fp8", "layers.1.q_proj": "", "layers.2.q_proj": "int8", "norm": ""} {
		if got := c.RoundedInputs(module); got != want {
			t.Errorf("%s: %q, want %q", module, got, want)
		}
	}
}

func TestCompanion(t *testing.T) {
	ck, err := Open(Builtin)
	if err != nil {
		t.Fatal(err)
	}
	defer ck.Close()
	if data, err := ck.ReadFile("config.json"); err != nil || !strings.Contains(string(data), "LlamaForCausalLM") {
		t.Errorf("config.json: %q, %v", data, err)
	}
	if _, err := ck.ReadFile("generation_config.json"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file that is not there: %v", err)
	}
	for _, name := range []string{"../config.json", "a/b", ".hidden", `a\b`} {
		if _, err := ck.ReadFile(name); err == nil || errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: %v, want a refusal", name, err)
		}
	}
}

// FuzzCompressed checks that compressed weights are either refused or can be decoded, whatever a
// folder contains.
func FuzzCompressed(f *testing.F) {
	data, err := os.ReadFile("testdata/compressed/cases.safetensors")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data, []byte(quantizationOf48))
	f.Fuzz(func(t *testing.T, data, config []byte) {
		list, err := parseSafetensors(data)
		if err != nil {
			return
		}
		c := &Checkpoint{tensors: map[string]Tensor{}}
		for _, x := range list {
			c.tensors[x.Name] = x
		}
		if c.decompress(config) != nil {
			return
		}
		for _, x := range c.tensors {
			if n := int64(x.Rows()) * int64(x.Cols()); x.compressed != nil && n < 1<<20 {
				x.DecodeRows(0, x.Rows(), make([]float32, n))
				_ = x.Check()
			}
		}
	})
}

// TestLeftoverQuantization checks that plain weights are read whatever config.json says of them.
func TestLeftoverQuantization(t *testing.T) {
	for _, q := range []map[string]any{
		{"quant_method": "gptq", "bits": 4}, {"quant_method": "bitsandbytes", "load_in_4bit": true}, {"quant_method": "compressed-tensors", "quantization_status": "frozen"},
	} {
		m := small()
		m.Config = map[string]any{"quantization_config": q}
		if _, err := openOf(t, m); err != nil {
			t.Errorf("%v: %v", q, err)
		}
		m.Weights["model.layers.0.mlp.up_proj.qweight"], m.Shapes["model.layers.0.mlp.up_proj.qweight"] = []float32{1}, []int{1}
		delete(m.Weights, "model.layers.0.mlp.up_proj.weight")
		if _, err := openOf(t, m); err == nil {
			t.Errorf("%v: a model without a matrix was read", q)
		}
	}
}

// TestCacheScales checks what a folder says of the room in its runtime's cache, and that scales
// which cannot be are refused.
func TestCacheScales(t *testing.T) {
	const config = `{"quantization_config":{"quant_method":"compressed-tensors","format":"dense","config_groups":{},
		"kv_cache_scheme":{"num_bits":8,"type":"float","strategy":"tensor","dynamic":false,"symmetric":true}}}`
	scale := func(x float32, shape ...int) Tensor {
		return Tensor{Type: "F32", kind: packed.F32, Shape: shape, data: binary.LittleEndian.AppendUint32(nil, math.Float32bits(x))}
	}
	read := func(k Tensor) (*Checkpoint, error) {
		c := &Checkpoint{config: Config{Arch: "llama", Layers: 2}, tensors: map[string]Tensor{}}
		c.tensors["model.layers.0.self_attn.k_scale"] = k
		c.tensors["model.layers.0.self_attn.v_scale"] = scale(0.25)
		c.tensors["model.layers.1.self_attn.q_scale"] = scale(3, 1)
		c.tensors["model.layers.1.self_attn.k_zero_point"] = scale(0, 1)
		return c, c.decompress([]byte(config))
	}
	c, err := read(scale(0.5, 1))
	want := []CachePeaks{{Keys: []float32{224}, Values: []float32{112}}, {Keys: []float32{448}, Values: []float32{448}}}
	if err != nil || !reflect.DeepEqual(c.CachePeaks(), want) || len(c.tensors) > 0 {
		t.Errorf("%v, want %v; left are %v: %v", c.CachePeaks(), want, c.tensors, err)
	}
	for _, x := range []Tensor{scale(0, 1), scale(-1, 1), scale(float32(math.Inf(1)), 1), scale(1, 2)} {
		if _, err := read(x); !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), "k_scale") {
			t.Errorf("%v: error %v", x, err)
		}
	}
}
