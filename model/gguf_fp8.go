package model

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

// llama.cpp's converter keeps the matrices of an FP8 checkpoint in the type F8_E4M3. Beside
// X.weight, the tensor X.scale holds one factor for the matrix, or one for each expert of a stack.
// It is absent if all factors are 1. See _prepare_fp8_e4m3_tensors in conversion/base.py.
const scaleSuffix = ".scale"

// runtimeScales end the names of the scales with which a runtime may quantize activations or the KV
// cache to FP8. The model's exact output does not depend on them.
var runtimeScales = []string{".input_scale", ".k_scale", ".v_scale"}

// fp8Scales returns the scale tensors of a file's FP8 matrices, by the names of the matrices.
func fp8Scales(g *gguf.File) map[string]gguf.Tensor {
	fp8 := map[string]bool{}
	for _, t := range g.Tensors {
		fp8[t.Name] = t.Type == packed.F8E4M3
	}
	isGemma4 := g.Metadata.String("general.architecture") == "gemma4"
	scales := map[string]gguf.Tensor{}
	for _, t := range g.Tensors {
		module, isScale := strings.CutSuffix(t.Name, scaleSuffix)
		// In Gemma 4 this scale is a parameter of the model, which every file of it must keep.
		isParameter := isGemma4 && strings.HasSuffix(module, ".ffn_down_exps")
		if isScale && fp8[module+weightSuffix] && !isParameter {
			scales[module+weightSuffix] = t
		}
	}
	return scales
}

// checkFP8Scales returns an error unless each FP8 scale has a finite factor for each matrix.
func checkFP8Scales(g *gguf.File) error {
	scales := fp8Scales(g)
	for _, t := range g.Tensors {
		scale, ok := scales[t.Name]
		if !ok {
			continue
		}
		want := elements(t.Shape[:max(0, len(t.Shape)-2)])
		if len(t.Shape) < 2 || !scale.Type.Known() || elements(scale.Shape) != want {
			return fault.Malformed("tensor %s has type %v and shape %v, want %d factors for %s", scale.Name, scale.Type, scale.Shape, want, t.Name)
		}
		for _, x := range factorsOf(scale) {
			if math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) {
				return advise(fault.NotFinite("tensor %s is NaN or infinite", scale.Name), giveOriginal)
			}
		}
	}
	return nil
}

// adviseFP8 adds the way forward to the error for an inconsistent file with FP8 matrices. The
// converter's default options would write such a file again.
func adviseFP8(g *gguf.File, err error) error {
	hasFP8 := slices.ContainsFunc(g.Tensors, func(t gguf.Tensor) bool { return t.Type == packed.F8E4M3 })
	if !hasFP8 || !errors.Is(err, ErrMalformed) {
		return err
	}
	return advise(err, "give the model's Hugging Face checkpoint, or convert that again without F8_E4M3 (%s --fp8-as-q8)", convertCommand("FOLDER"))
}

func factorsOf(scale gguf.Tensor) []float32 {
	factors := make([]float32, elements(scale.Shape))
	scale.Type.Decode(factors, scale.Data)
	return factors
}

// FP8Scales returns the names of the tensors that belong to a scaled FP8 matrix in a GGUF file, which
// a file with the decoded values must leave out: the scale that DecodeRows applies,
// and the optional scale of the inputs. It returns nil for other tensors.
func (t Tensor) FP8Scales() []string {
	if t.scaleName == "" {
		return nil
	}
	return []string{t.scaleName, strings.TrimSuffix(t.scaleName, scaleSuffix) + ".input_scale"}
}

// withoutScales returns the tensors that make up the model. It leaves out the scales that are part
// of an FP8 matrix, and those that only a runtime reads.
func withoutScales(tensors []Tensor) []Tensor {
	applied := map[string]bool{}
	for _, t := range tensors {
		applied[t.scaleName] = t.scaleName != ""
	}
	return slices.DeleteFunc(tensors, func(t Tensor) bool { return applied[t.Name] || endsInAny(t.Name, runtimeScales) })
}

// applyFactors multiplies n decoded rows, from row first on, by the scales of their matrices.
func (t Tensor) applyFactors(first, n int, rows []float32) {
	each, cols := t.Rows()/len(t.factors), t.Cols()
	for r := range n {
		factor := t.factors[(first+r)/each]
		for j := range cols {
			rows[r*cols+j] *= factor
		}
	}
}
