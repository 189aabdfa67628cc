package export

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// GGUFAdapter writes low-rank factors as a LoRA adapter: a GGUF file that llama.cpp loads with
// --lora, together with the file that [GGUF] writes for the same candidate and options. There must
// be no file at path. Factors of modules that are not in the model's file are left out. All factors
// must have the same α, which is rank times scale and not 0; ranks may differ. Names, blocks and
// the order of the rows of queries and keys match the model's file.
//
// https://github.com/ggml-org/llama.cpp/blob/master/src/llama-adapter.cpp
func GGUFAdapter(path string, ck *model.Checkpoint, cand model.Variant, factors []model.Factors, o GGUFOptions) (GGUFResult, error) {
	if err := CheckVacant(path); err != nil {
		return GGUFResult{}, err
	}
	f, err := planAdapter(ck, cand, factors, o)
	if err != nil {
		return GGUFResult{}, err
	}
	return f.create(path, o.Progress)
}

// GGUFAdapterBytes returns the size of the file that [GGUFAdapter] writes, or the error that it
// would return. It does not read the weights of the candidate.
func GGUFAdapterBytes(ck *model.Checkpoint, cand model.Variant, factors []model.Factors, o GGUFOptions) (int64, error) {
	f, err := planAdapter(ck, cand, factors, o)
	if err != nil {
		return 0, err
	}
	return f.size(), nil
}

// planAdapter lays out the adapter of a model's file.
func planAdapter(ck *model.Checkpoint, cand model.Variant, factors []model.Factors, o GGUFOptions) (*file, error) {
	base, err := plan(ck, cand, o)
	if err != nil {
		return nil, err
	}
	alpha, err := alphaOf(factors)
	if err != nil {
		return nil, err
	}
	f := &file{layout: base.layout}
	for _, k := range base.meta {
		if strings.HasPrefix(k.Key, "general.") && k.Key != "general.size_label" {
			f.meta = append(f.meta, k)
		}
	}
	f.meta.Set("general.type", "adapter")
	f.meta.Set("general.file_type", fileTypes[packed.F32])
	f.meta.Set("adapter.type", "lora")
	f.meta.Set("adapter.lora.alpha", float32(alpha))
	known := map[string]bool{}
	for _, m := range ck.Config().BranchModules() {
		known[m.Name] = true
	}
	of := map[string]model.Factors{}
	for _, x := range factors {
		if _, twice := of[x.Module]; twice || !known[x.Module] {
			return nil, fmt.Errorf("export: factors of %s: the model has no such linear module, or it has factors already", x.Module)
		}
		of[x.Module] = x
	}
	for _, t := range base.tensors {
		x, ok := of[t.unit]
		if !ok || t.unit == "" {
			continue
		}
		rows, cols := t.matrix()
		experts := rows / t.shape[len(t.shape)-2]
		if x.Rows != rows || x.Cols != cols || len(x.A) != experts*x.Rank*cols || len(x.B) != rows*x.Rank {
			return nil, fmt.Errorf("export: the factors of %s, of %d and %d numbers, are of rank %d for %dx%d; in the file it is %dx%d", t.unit, len(x.A), len(x.B), x.Rank, x.Rows, x.Cols, rows, cols)
		}
		f.factor(t, model.GGUFFactorA, &model.Matrix{Rows: experts * x.Rank, Cols: x.Cols, Data: x.A}, nil)
		f.factor(t, model.GGUFFactorB, &model.Matrix{Rows: x.Rows, Cols: x.Rank, Data: x.B}, f.rows(t.unit))
	}
	if len(f.tensors) == 0 {
		return nil, fmt.Errorf("export: none of the %d modules with factors is in the model's file: there is no adapter to write", len(factors))
	}
	return f, nil
}

// factor adds a factor of one of the model's tensors. The factors of a stack are stacks too.
func (f *file) factor(t *tensor, suffix string, x *model.Matrix, rows order) {
	shape := []int{x.Rows, x.Cols}
	if len(t.shape) == 3 {
		shape = []int{t.shape[0], x.Rows / t.shape[0], x.Cols}
	}
	f.tensors = append(f.tensors, &tensor{name: t.name + suffix, unit: t.unit, module: t.module, level: t.level, shape: shape, kind: packed.F32,
		content: floatRows{name: t.unit + suffix, weights: x, order: rows}})
}

// alphaOf returns the common α of all factors. The file holds it as float32; llama.cpp divides it
// by the rank, and takes 0 to mean a scale of 1.
func alphaOf(factors []model.Factors) (float64, error) {
	of := func(x model.Factors) float32 { return float32(x.Scale * float64(x.Rank)) }
	at := slices.IndexFunc(factors, func(x model.Factors) bool { return of(x) != of(factors[0]) || of(x) == 0 })
	switch {
	case at >= 0 && of(factors[at]) == 0:
		return 0, fmt.Errorf("export: the factors of %s are scaled by 0, which the format cannot represent", factors[at].Module)
	case at >= 0:
		return 0, fmt.Errorf("export: the factors of %s have rank %d and scale %v, those of %s %d and %v: rank times scale must be the same for all factors of an adapter", factors[at].Module, factors[at].Rank, factors[at].Scale,
			factors[0].Module, factors[0].Rank, factors[0].Scale)
	case len(factors) == 0:
		return 0, nil
	}
	return float64(of(factors[0])), nil
}
