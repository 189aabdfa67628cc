package main

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/safetensors"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
)

// deviation is the standard deviation of the initial weights, the usual initializer_range.
const deviation = 0.02

// firstWeights draws the initial weights: matrices from a normal distribution, divided by
// √(2·layers) if they write to the residual stream, as in GPT-2 (Radford et al., Language Models
// are Unsupervised Multitask Learners, 2.3); norms are 1. A vector is a matrix of one row.
func firstWeights(c model.Config, seed uint64) []sparseft.TargetModule {
	var targets []sparseft.TargetModule
	rng := rand.New(rand.NewPCG(seed, 1))
	for _, r := range c.Tensors() {
		t := sparseft.TargetModule{Name: r.Name, Rows: 1, Cols: r.Shape[len(r.Shape)-1]}
		if len(r.Shape) == 2 {
			t.Rows = r.Shape[0]
		}
		weights := make([]float32, t.Rows*t.Cols)
		scale := deviation
		if strings.HasSuffix(r.Name, ".o_proj.weight") || strings.HasSuffix(r.Name, ".down_proj.weight") {
			scale /= math.Sqrt(float64(2 * c.Layers))
		}
		for i := range weights {
			switch {
			case len(r.Shape) == 2:
				weights[i] = float32(scale * normal(rng))
			case strings.HasSuffix(r.Name, "norm.weight"): // biases are 0
				weights[i] = 1
			}
		}
		t.Base = sparseft.Dense{Data: weights, Cols: t.Cols}
		targets = append(targets, t)
	}
	return targets
}

// readWeights replaces the initial weights with the weights of the model in a folder.
func readWeights(folder string, targets []sparseft.TargetModule) error {
	ck, err := model.Open(folder)
	if err != nil {
		return err
	}
	defer ck.Close() // opened for reading only
	for i, g := range targets {
		t, err := ck.Tensor(g.Name)
		if err != nil {
			return err
		}
		weights := make([]float32, g.Rows*g.Cols)
		t.DecodeRows(0, g.Rows, weights)
		targets[i].Base = sparseft.Dense{Data: weights, Cols: g.Cols}
	}
	return nil
}

// normal draws a number of approximately standard normal distribution: the sum of twelve uniform
// numbers, each of variance 1/12, which has the same bits on every CPU.
func normal(rng *rand.Rand) float64 {
	sum := 0
	for range 3 {
		u := rng.Uint64()
		sum += int(u&0xffff) + int(u>>16&0xffff) + int(u>>32&0xffff) + int(u>>48)
	}
	return float64(sum-6*0xffff) / 0x10000
}

// folder is a model folder in memory.
type folder map[string][]byte

// ReadFile returns the content of a file, which the caller must not change.
func (f folder) ReadFile(name string) ([]byte, error) {
	data, ok := f[name]
	if !ok {
		return nil, &fs.PathError{Op: "read", Path: name, Err: fs.ErrNotExist}
	}
	return data, nil
}

// Open is not supported; [fs.ReadFile] uses ReadFile.
func (f folder) Open(name string) (fs.File, error) {
	return nil, &fs.PathError{Op: "open", Path: name, Err: errors.ErrUnsupported}
}

// files returns the folder of the model as trained so far, with weights in F32 or BF16. It is valid
// until the next call.
func (t *training) files(dtype string) folder {
	tensors := t.config.Tensors()
	entries := make([]safetensors.Entry, len(tensors))
	size := int64(0)
	for i, r := range tensors {
		entries[i] = safetensors.Entry{Name: r.Name, Type: dtype, Shape: r.Shape}
		size += entries[i].Bytes()
	}
	header := safetensors.Header(map[string]string{"format": "pt"}, entries, 0, 8)
	data := append(slices.Grow(t.file[:0], len(header)+int(size)), header...)
	for i, g := range t.targets {
		weights := t.buffer[:g.Rows*g.Cols]
		t.trainer.Weights(i, weights, 0, g.Rows)
		if dtype == "F32" {
			data, _ = binary.Append(data, binary.LittleEndian, weights) // encoding numbers cannot fail
			continue
		}
		for _, x := range weights {
			data = binary.LittleEndian.AppendUint16(data, float16.EncodeBF16(x))
		}
	}
	t.file = data
	return folder{"config.json": t.Config, "tokenizer.json": t.Tokenizer, "model.safetensors": data}
}
