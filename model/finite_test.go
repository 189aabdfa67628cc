package model

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/safetensors"
)

func TestCheckNamesEveryStoredTensor(t *testing.T) {
	moe := modeltest.ConvertedFamilies()["qwen3_moe"].Folder(t)
	for _, from := range []string{moe, folderOf(t, modeltest.Families()["gpt2"])} {
		data := readFile(t, from, weightsFile)
		_, tensors, err := safetensors.Parse(data)
		if err != nil {
			t.Fatal(err)
		}
		for _, tensor := range tensors {
			dir, before := t.TempDir(), slices.Clone(tensor.Data)
			copy(tensor.Data[len(before)-2:], "\xff\xff")
			writeFile(t, dir, "config.json", readFile(t, from, "config.json"))
			writeFile(t, dir, weightsFile, data)
			copy(tensor.Data, before)
			err := mustOpenAny(t, dir).Check()
			if !errors.Is(err, ErrNotFinite) || !strings.Contains(err.Error(), tensor.Name) {
				t.Errorf("got %v, want an error that names %s", err, tensor.Name)
			}
		}
	}
}

func TestFinitePrefixStopsAtTheFirstInfinity(t *testing.T) {
	for _, kind := range []packed.GGMLType{packed.F32, packed.F16, packed.BF16} {
		for at := range 9 {
			x := slices.Repeat([]float32{-65504}, 9)
			x[at] = float32(math.Inf(1))
			if got, want := finitePrefix(kind, kind.AppendFloats(nil, x)), at*kind.BlockBytes()/8*8; got != want {
				t.Errorf("%v, number %d: got %d bytes, want %d", kind, at, got, want)
			}
		}
	}
}
