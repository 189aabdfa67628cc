package model

import (
	"bytes"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/safetensors"
)

// TestMLXModesFromShapes compares the end of a row with mlx.core.dequantize. config.json says
// nothing about the quantization.
func TestMLXModesFromShapes(t *testing.T) {
	const module, rows = "model.layers.0.mlp.up_proj", 64
	for _, test := range []struct {
		name         string
		bits, groups int
		kind, scale  string
		want         []float32
	}{
		{"mxfp4", 4, 1, "U8", "\x7d", []float32{0.125, 0.125, 1, 0.375}},
		{"nvfp4", 4, 2, "U8", "\x34", []float32{0.375, 0.375, 3, 1.125}},
		{"mxfp8", 8, 1, "U8", "\x7d", []float32{0.0146484375, 0.375, 9, -0.0029296875}},
		{"3b-g32-f32", 3, 1, "F32", "\x00\x00\x80\x3e", []float32{2, 1.25, 0.25, 1.5}},
		{"3b-g32-bf16", 3, 1, "BF16", "\x80\x3e", []float32{2, 1.25, 0.25, 1.5}},
	} {
		dir := modeltest.Folder(t)
		rewrite(t, dir, func(all []safetensors.Tensor) []safetensors.Tensor {
			all = with(module+".weight", "U32", rows, test.bits)(all)
			codes := all[len(all)-1].Data[4*test.bits:] // from the second row
			for i := range codes {
				codes[i] = byte(37*i + 11)
			}
			parts := []string{".scales", ".biases"}
			if test.kind == "U8" {
				parts = parts[:1]
			}
			for _, part := range parts {
				all = with(module+part, test.kind, rows, test.groups)(all)
				all[len(all)-1].Data = bytes.Repeat([]byte(test.scale), rows*test.groups)
			}
			return all
		})
		got, row := mustOpen(t, dir).tensors[module+".weight"], make([]float32, 32)
		got.DecodeRows(1, 1, row)
		if got.Type != test.name || !slices.Equal(row[28:], test.want) {
			t.Errorf("got %s with %v, want %s with %v", got.Type, row[28:], test.name, test.want)
		}
	}
}
