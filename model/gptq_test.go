package model

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/packed"
)

// wordTensor returns a tensor whose 32-bit words repeat a pattern.
func wordTensor(name, dtype string, shape []int, pattern ...uint32) Tensor {
	t := Tensor{Name: name, Type: dtype, Shape: shape, kind: notDecoded}
	if dtype == "F32" {
		t.kind = packed.F32
	}
	for i := range elements(shape) {
		t.data, _ = binary.Append(t.data, binary.LittleEndian, pattern[i%len(pattern)])
	}
	return t
}

func decompressed(config string, tensors ...Tensor) (Tensor, error) {
	c := &Checkpoint{tensors: byName(tensors)}
	err := c.decompress([]byte(`{"quantization_config":{` + config + `}}`))
	return c.tensors["x.weight"], err
}

func TestGPTQAWQAndModelOptValues(t *testing.T) {
	const gptq = `"quant_method":"gptq","bits":4,"group_size":4`
	each := func(n int, words ...uint32) (all []uint32) {
		for _, w := range words {
			all = append(all, slices.Repeat([]uint32{w}, n)...)
		}
		return all
	}
	one, two := math.Float32bits(1), math.Float32bits(2)
	codes := wordTensor("x.qweight", "I32", []int{1, 8}, 0, 0x76543210)
	zeros := wordTensor("x.qzeros", "I32", []int{2, 1}, 0x00030010)
	scales := wordTensor("x.scales", "F32", []int{2, 8}, each(8, one, two)...)
	for name, test := range map[string]struct {
		config  string
		tensors []Tensor
		want    []float32 // the start of row 1
	}{
		"gptq": {gptq, []Tensor{codes, zeros, scales}, []float32{-2, -1, 0, 1, 4, 6, 8, 10}},
		"v2":   {gptq + `,"checkpoint_format":"gptq_v2"`, []Tensor{codes, zeros, scales}, []float32{-1, 0, 1, 2, 6}},
		"desc_act": {gptq, []Tensor{codes, zeros, scales, wordTensor("x.g_idx", "I32", []int{8}, 1, 0)},
			[]float32{-4, -1, 0, 1, 4, 3, 8, 5}},
		"3 bits across words": {gptq, []Tensor{
			wordTensor("x.qweight", "I32", []int{3, 32}, each(32, 0x40000002, 7, 0)...),
			wordTensor("x.qzeros", "I32", []int{1, 3}, 0), wordTensor("x.scales", "F32", []int{1, 32}, one),
		}, []float32{1, -1, -1, -1, -1, -1, -1, -1, -1, -1, 4, 2}},
		"awq": {`"quant_method":"awq","version":"GEMM"`,
			[]Tensor{wordTensor("x.qweight", "I32", []int{2, 1}, 0x76543210, 0xfedcba98), zeros, scales}, []float32{1, 18}},
		"nvfp4": {`"quant_algo":"NVFP4","kv_cache_scheme":"FP8"`, []Tensor{
			{Name: "x.weight", Type: "U8", Shape: []int{2, 8}, data: slices.Repeat([]byte{0xf1}, 16)},
			{Name: "x.weight_scale", Type: "F8_E4M3", Shape: []int{2, 1}, data: []byte{0x38, 0x40}},
			wordTensor("x.weight_scale_2", "F32", nil, two),
		}, []float32{2, -24}},
	} {
		w, err := decompressed(test.config, test.tensors...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := make([]float32, w.Cols())
		w.DecodeRows(1, 1, got)
		if !slices.Equal(got[:len(test.want)], test.want) {
			t.Errorf("%s: got %v, want it to start with %v", name, got, test.want)
		}
	}
}

func TestGPTQPartsMustFit(t *testing.T) {
	codes, scales := wordTensor("x.qweight", "I32", []int{1, 8}, 0), wordTensor("x.scales", "F32", []int{2, 8}, 0)
	for name, tensors := range map[string][]Tensor{
		"no scales":     {codes},
		"few zeros":     {codes, scales, wordTensor("x.qzeros", "I32", []int{1, 1}, 0)},
		"unknown group": {codes, scales, wordTensor("x.g_idx", "I32", []int{8}, 2)},
	} {
		if _, err := decompressed(`"quant_method":"gptq"`, tensors...); !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s: got %v, want ErrUnsupported", name, err)
		}
	}
}
