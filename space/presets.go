package space

import (
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// Preset is a mix of types that a runtime's own tool gives a model.
type Preset struct {
	Name   string                   // such as Q4_K_M or 4bit
	Levels map[string]search.Choice // by unit, as the job rounds them; without matrices that a type does not fit
}

// Presets returns the presets of the runtime that a job writes for, if it has any.
func Presets(ck *model.Checkpoint, job jobs.Run) ([]Preset, error) {
	sizes, err := SizesOf(ck, job)
	switch {
	case err != nil:
		return nil, err
	case sizes.MLX != nil:
		return mlxPresets(ck.Config(), job, sizes.MLX), nil
	case sizes.GGUF != nil:
		return ggufPresets(ck.Config(), job, sizes.GGUF), nil
	}
	return nil, nil
}

// ggufPresets returns the mixes of llama-quantize.
func ggufPresets(c model.Config, job jobs.Run, sizes *export.GGUFSizes) (list []Preset) {
	for _, p := range export.Presets(c) {
		levels := map[string]search.Choice{}
		for _, m := range c.Matrices() {
			l, err := GGUFLevel(job, m, p.Types[m.Name])
			if err != nil || l.Fits(m.Rows, m.Cols) != nil {
				continue
			}
			if bytes, err := sizes.Unit(m.Name, p.Types[m.Name]); err == nil {
				levels[m.Name] = search.Choice{Name: l.String(), Bytes: bytes}
			}
		}
		list = append(list, Preset{p.Name, levels})
	}
	return list
}
