package modeltest

import (
	"encoding/binary"
	"encoding/json"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/safetensors"
)

// Quantize replaces the matrices of a checkpoint whose names match a pattern by random quantized
// ones. method is gptq or awq for 4 bits, compressed-tensors for 4 bits with zero points, or fp8
// for blocks of 16 x 16. Only fp8 takes stacks of experts. more has further members of the
// quantization_config.
func Quantize(tb testing.TB, dir, method, pattern string, more map[string]any) {
	tb.Helper()
	path, names := filepath.Join(dir, "model.safetensors"), regexp.MustCompile(pattern)
	data, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	_, tensors, err := safetensors.Parse(data)
	if err != nil {
		tb.Fatal(err)
	}
	w := &quantizedFile{rng: rand.New(rand.NewPCG(3, 4))}
	for _, t := range tensors {
		if len(t.Shape) > 1 && names.MatchString(t.Name) {
			w.addMatrix(method, t.Name, t.Shape)
		} else {
			w.entries, w.data = append(w.entries, t.Entry), append(w.data, t.Data...)
		}
	}
	if err := os.WriteFile(path, append(safetensors.Header(nil, w.entries, 0, 8), w.data...), 0o644); err != nil {
		tb.Fatal(err)
	}
	settings := map[string]any{
		"quant_method": method, "bits": 4, "group_size": 32, "sym": false, "weight_block_size": []int{16, 16},
		"config_groups": map[string]any{"all": map[string]any{"weights": map[string]any{"type": "int", "num_bits": 4}}},
	}
	maps.Copy(settings, more)
	EditJSON(tb, filepath.Join(dir, "config.json"), func(config map[string]any) {
		config["quantization_config"] = settings
	})
}

// EditJSON changes the object in a JSON file. It creates the file if there is none.
func EditJSON(tb testing.TB, path string, edit func(object map[string]any)) {
	tb.Helper()
	object := map[string]any{}
	if data, err := os.ReadFile(path); err == nil {
		if err := json.Unmarshal(data, &object); err != nil {
			tb.Fatal(err)
		}
	}
	edit(object)
	data, err := json.Marshal(object)
	if err == nil {
		err = os.WriteFile(path, data, 0o644)
	}
	if err != nil {
		tb.Fatal(err)
	}
}

// quantizedFile collects the tensors of a safetensors file.
type quantizedFile struct {
	rng     *rand.Rand
	entries []safetensors.Entry
	data    []byte
}

func (w *quantizedFile) addMatrix(method, name string, shape []int) {
	n := len(shape)
	module, rows, cols := strings.TrimSuffix(name, ".weight"), shape[n-2], shape[n-1]
	groups, words := cols/32, (rows+7)/8
	switch method {
	case "fp8":
		w.add(name, "F8_E4M3", shape...)
		w.add(name+"_scale_inv", "F32", append(slices.Clone(shape[:n-2]), (rows+15)/16, cols/16)...)
	case "compressed-tensors":
		w.add(name+"_packed", "I32", rows, cols/8)
		w.add(name+"_scale", "F32", rows, groups)
		w.add(name+"_zero_point", "I32", words, groups)
		w.entries = append(w.entries, safetensors.Entry{Name: name + "_shape", Type: "I64", Shape: []int{2}})
		w.data = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(w.data, uint64(rows)), uint64(cols))
	default:
		codes := []int{cols / 8, rows}
		if method == "awq" {
			codes = []int{cols, words}
		}
		w.add(module+".qweight", "I32", codes...)
		w.add(module+".qzeros", "I32", groups, words)
		w.add(module+".scales", "F32", groups, rows)
	}
}

// add appends a tensor of small scales if its type is F32, and otherwise one of random codes.
func (w *quantizedFile) add(name, dtype string, shape ...int) {
	entry := safetensors.Entry{Name: name, Type: dtype, Shape: shape}
	w.entries = append(w.entries, entry)
	for range entry.Bytes() / 4 {
		word := w.rng.Uint32()
		switch dtype {
		case "F32":
			word = math.Float32bits(float32(1+word%16) / 512)
		case "F8_E4M3":
			word &= 0xbfbfbfbf // This avoids NaN and large numbers.
		}
		w.data = binary.LittleEndian.AppendUint32(w.data, word)
	}
}
