package export

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// CopyCheckpoint writes a Hugging Face checkpoint or an MLX model with its tensors exactly as they
// are stored, so that quantized weights stay quantized. ck may be a view with fewer experts.
// progress is as in [HFOptions], and errors are those of [model.Checkpoint.Copy] and [HuggingFace].
func CopyCheckpoint(dir string, ck *model.Checkpoint, progress func(done, total int64) error) (HFResult, error) {
	if err := checkTokenizer(ck); err != nil {
		return HFResult{}, err
	}
	stored, err := ck.Copy()
	if err != nil {
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	e := &hfExport{ck: ck, config: ck.Config(), options: HFOptions{Progress: progress, ShardBytes: math.MaxInt64}}
	e.result = HFResult{
		Format: cmp.Or(ck.Quantization(), FormatDense), Layers: e.config.Layers - e.config.MTPLayers,
		Notes: sentences(ck.Warnings()),
	}
	e.result.Modules = storedModules(stored.Tensors, e.result.Format)
	files := map[string][]byte{}
	if err := e.copyCompanions(files); err != nil {
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	maps.Copy(files, stored.Settings)
	sharded := stored.Tensors[0].File != stored.Tensors[len(stored.Tensors)-1].File
	arrays := make([]array, len(stored.Tensors))
	for i, t := range stored.Tensors {
		arrays[i] = array{name: t.Name, dtype: t.Type, shape: t.Shape, write: t.WriteData, tight: true}
		if sharded { // Some loaders need all parts of a quantized module in one file.
			arrays[i].file = t.File
		}
	}
	format := "pt"
	if ck.Quantization() == FormatMLX {
		format = FormatMLX
	}
	return e.write(dir, format, files, arrays)
}

var (
	numberedExpert = regexp.MustCompile(`\.experts\.\d+\.`)
	// modulePart matches what follows the name of a module in the names of its tensors.
	modulePart = regexp.MustCompile(`\.(?:weight|qweight|qzeros|scales|biases|g_idx).*$|_scale(?:_inv)?$`)
)

// storedModules lists the matrices of a checkpoint with the bytes of all their parts. Those that
// are not in a plain type get the name of the quantization method as their type.
func storedModules(tensors []model.FileTensor, method string) (list []HFModule) {
	modules := map[string]HFModule{}
	for _, t := range tensors {
		name := numberedExpert.ReplaceAllString(modulePart.ReplaceAllString(t.Name, ""), ".experts.*.")
		m := modules[name]
		m.Name, m.Bytes = name, m.Bytes+t.Bytes()
		switch {
		case len(t.Shape) < 2:
		case torchNames[t.Type] == "":
			m.Type = method
		default:
			m.Type = cmp.Or(m.Type, t.Type)
		}
		modules[name] = m
	}
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		if modules[name].Type != "" {
			list = append(list, modules[name])
		}
	}
	return list
}
