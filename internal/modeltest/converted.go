package modeltest

import (
	_ "embed"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/safetensors"
)

// convertedJSON is written by bench/peers/golden_converted.py.
//
//go:embed converted.json
var convertedJSON []byte

// Converted is a tiny folder of a family that is converted to GGUF, with what other programs make
// of it.
type Converted struct {
	Config map[string]any
	Shapes map[string][]int // of the folder's tensors

	// Of llama.cpp's converter; nil if it does not take the folder. A tensor is its type, its
	// shape, and the sum of its numbers, of which the ith counts sin(i) times, from 1.
	Keys map[string]any
	File map[string]string

	Gradients map[string]string // of the mean NLL by PyTorch, like File
	Tokens    []int32
	LogProbs  []float64 `json:"log_probs"` // of the tokens after the first, by transformers in float32
}

// ConvertedFamilies returns a folder for each such family and each layout of its tensors. They may
// be changed.
func ConvertedFamilies() (all map[string]*Converted) {
	if err := json.Unmarshal(convertedJSON, &all); err != nil {
		panic(err) // cannot fail: the value is fixed
	}
	return all
}

// Folder writes the model into a new folder, with bytes as tokens. Its weights are BF16 numbers
// that follow from the names of their tensors.
func (c *Converted) Folder(tb testing.TB) string {
	tb.Helper()
	var entries []safetensors.Entry
	var data []byte
	for _, name := range slices.Sorted(maps.Keys(c.Shapes)) {
		shape, seed := c.Shapes[name], crc32.ChecksumIEEE([]byte(name))
		entry := safetensors.Entry{Name: name, Type: "BF16", Shape: shape}
		for i := range uint32(entry.Bytes() / 2) {
			x := (i + seed) * 0x9E3779B1
			x = (x ^ x>>15) * 0x85EBCA6B
			b := (x ^ x>>13) >> 24
			value := (float32(b) - 128) / 512
			if len(shape) == 1 {
				value = float32(96+b/4) / 128
			}
			data = binary.LittleEndian.AppendUint16(data, uint16(math.Float32bits(value)>>16))
		}
		entries = append(entries, entry)
	}
	config, err := json.Marshal(c.Config)
	if err != nil {
		tb.Fatal(err)
	}
	dir := tb.TempDir()
	weights := append(safetensors.Header(nil, entries, 0, 8), data...)
	for name, content := range map[string][]byte{"config.json": config, "model.safetensors": weights, "tokenizer.json": ByteTokenizer()} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			tb.Fatal(err)
		}
	}
	return dir
}
