package export

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// TestFourBitIsWhatThePackagePacks checks that the tensors of a module equal those of the
// bitsandbytes package: all but the last bit for bit, tables included, and that one as JSON.
func TestFourBitIsWhatThePackagePacks(t *testing.T) {
	golden := goldenTensors(t, "bitsandbytes")
	for _, kind := range []string{"nf4", "fp4"} {
		unit := kind + "x2"
		state := golden[unit+".weight.quant_state.bitsandbytes__"+kind].Data
		var want struct {
			Offset float32 `json:"nested_offset"`
		}
		if err := json.Unmarshal(state, &want); err != nil {
			t.Fatal(err)
		}
		shape := golden[unit+".source"].Shape
		nested := &packed.FourBitScales{Scales: golden[unit+".weight.nested_absmax"].Data, Offset: want.Offset}
		codes := make([]uint8, shape[0]*shape[1])
		for i := range codes {
			codes[i] = golden[unit+".weight"].Data[i/2] >> (4 * (1 - i%2)) & 15
		}
		w, err := packed.PackBitsAndBytes(kind, shape[0], shape[1], codes, golden[unit+".weight.absmax"].Data, nested)
		if err != nil {
			t.Fatal(err)
		}
		s, ok := schemeOf(w, false)
		s.dtype = "float32"
		arrays := compressedArrays(model.StoredTensor{Name: unit + ".weight", Shape: shape}, w, s)
		if !ok || len(arrays) != 6 {
			t.Fatalf("%s has scheme %v and %d tensors", kind, s, len(arrays))
		}
		for _, a := range arrays {
			want, ok := golden[a.name]
			var got bytes.Buffer
			if err := a.write(&got); err != nil {
				t.Fatal(err)
			}
			if strings.Contains(a.name, ".quant_state.") {
				var x, y map[string]any
				if json.Unmarshal(got.Bytes(), &x) != nil || json.Unmarshal(state, &y) != nil || a.bytes() != int64(got.Len()) {
					t.Errorf("%s is %s", a.name, got.Bytes())
				}
				for _, state := range []map[string]any{x, y} {
					state["nested_offset"] = float32(state["nested_offset"].(float64))
				}
				if !reflect.DeepEqual(x, y) {
					t.Errorf("%s is %v, want %v", a.name, x, y)
				}
				continue
			}
			if !ok || a.dtype != want.Type || !slices.Equal(a.shape, want.Shape) || !bytes.Equal(got.Bytes(), want.Data) {
				t.Errorf("%s is %s %v, want %s %v; bytes equal: %v", a.name, a.dtype, a.shape, want.Type, want.Shape, bytes.Equal(got.Bytes(), want.Data))
			}
		}
	}
}

// TestFourBitFolder checks that a folder for bitsandbytes has the size that was planned, the
// weights of the levels, and a configuration that names every dense module.
func TestFourBitFolder(t *testing.T) {
	ck := openModel(t, modeltest.Folder(t))
	cand := candidate(t, ck, map[string]string{"o_proj*": "nf4", "q_proj*": "nf4", "mlp.down_proj*": "nf4", "mlp.up_proj*": "magnitude-0.50"})
	planned := maps.Clone(cand)
	for unit, l := range cand {
		if w, ok := l.Weights.(*packed.BitsAndBytes); ok {
			planned[unit] = model.Replacement{Name: l.Name, Weights: Planned{RowsOf: w.Rows, ColsOf: w.Cols, Size: w.Bytes(), FourBit: w.Kind()}}
		}
	}
	o := HFOptions{Format: FormatCompressed, Dtype: "F32"}
	size, err := HFPlan(ck, planned, o)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "model")
	r, err := HuggingFace(dir, ck, cand, o)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Stat(filepath.Join(dir, "model.safetensors"))
	if err != nil || file.Size() != size || r.Format != "bitsandbytes" {
		t.Errorf("format %s; the file has %d bytes, planned were %d, %v", r.Format, file.Size(), size, err)
	}
	var config struct {
		Q struct {
			Kind string   `json:"bnb_4bit_quant_type"`
			Skip []string `json:"llm_int8_skip_modules"`
		} `json:"quantization_config"`
	}
	data, err := os.ReadFile(filepath.Join(dir, "config.json"))
	if err != nil || json.Unmarshal(data, &config) != nil {
		t.Fatal(err)
	}
	var dense []string
	for i := range ck.Config().Layers {
		dense = append(dense, hfUnit(i, "k_proj"), hfUnit(i, "v_proj"), hfUnit(i, "gate_proj"), hfUnit(i, "up_proj"))
	}
	if config.Q.Kind != "nf4" || !slices.Equal(config.Q.Skip, append(dense, "lm_head")) {
		t.Errorf("quantization_config: %+v", config.Q)
	}
	back := openModel(t, dir)
	for unit, l := range cand {
		x, err := back.Tensor(unit + ".weight")
		if err != nil {
			t.Fatal(err)
		}
		rows, cols := l.Weights.Shape()
		got, want := make([]float32, rows*cols), make([]float32, rows*cols)
		x.DecodeRows(0, rows, got)
		l.Weights.DecodeRows(0, rows, want)
		if !slices.EqualFunc(got, want, func(a, b float32) bool { return math.Float32bits(a) == math.Float32bits(b) }) {
			t.Errorf("%s of type %s has other weights", unit, x.Type)
		}
	}
}

func TestFourBitRefused(t *testing.T) {
	ck := openModel(t, modeltest.Folder(t))
	for _, test := range []struct {
		levels  map[string]string
		runtime string
		want    string
	}{
		{map[string]string{"o_proj*": "nf4", "gate_proj*": "rtn-4b-g32"}, RuntimeTransformers, "one checkpoint cannot hold rtn-4b-g32 (model.layers.0.mlp.gate_proj), which compressed-tensors loads, and levels that bitsandbytes loads, such as nf4"},
		{map[string]string{"o_proj*": "nf4", "gate_proj*": "fp4"}, RuntimeTransformers, "cannot hold fp4 (model.layers.0.mlp.gate_proj) and nf4"},
		{map[string]string{"o_proj*": "nf4"}, RuntimeVLLM, "--runtime transformers"},
	} {
		_, err := HFPlan(ck, candidate(t, ck, test.levels), HFOptions{Format: FormatCompressed, Runtime: test.runtime})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v for %s: error %v, want one with %q", test.levels, test.runtime, err, test.want)
		}
	}
}
