package space

import (
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// mlxUnits adds the matrices of a model to a space, embeddings and head included. Their levels are
// MLX's affine types, with their size in model.safetensors. A matrix that none of them fits stays
// in 16 bits, as it does in mlx_lm.convert.
func mlxUnits(s *search.Space, c model.Config, job jobs.Run, sizes *export.MLXSizes) error {
	s.FixedBytes, s.Loose = sizes.Fixed, true
	for _, name := range job.Types {
		if _, err := sizes.Layout(name); err != nil && name != search.LevelDense {
			return fault.Setting("types", "%w", err)
		}
	}
	for _, m := range c.Matrices() {
		if !sizes.Has(m.Name) {
			continue
		}
		u := search.Unit{Name: m.Name, Params: int64(m.Rows) * int64(m.Cols)}
		for _, name := range job.Types {
			if l, ok := mlxChoice(job, m, sizes, name); ok {
				u.Levels = append(u.Levels, l)
			}
		}
		if u.Levels == nil {
			u.Levels = []search.Choice{{Name: search.LevelDense, Bytes: sizes.Dense(m.Name)}}
		}
		if err := addDeployable(s, u, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

// mlxChoice returns the level at which a job stores a matrix in a type, such as 4b-g64 or dense. ok
// is false if the matrix cannot have the type.
func mlxChoice(job jobs.Run, m model.Module, sizes *export.MLXSizes, name string) (_ search.Choice, ok bool) {
	if name == search.LevelDense {
		return search.Choice{Name: name, Bytes: sizes.Dense(m.Name)}, true
	}
	layout, err := sizes.Layout(name)
	if err != nil {
		return search.Choice{}, false
	}
	method := job.QuantMethod
	if m.Block < 0 { // embeddings have no inputs to calibrate with
		method = jobs.QuantRTN
	}
	bytes, unfit := sizes.Unit(m.Name, layout)
	l, err := level.Parse(method + "-" + layout.String())
	return search.Choice{Name: l.String(), Bytes: bytes}, unfit == nil && err == nil
}

// mlxPresets returns the mixes of mlx_lm.convert.
func mlxPresets(c model.Config, job jobs.Run, sizes *export.MLXSizes) (list []Preset) {
	for _, name := range export.MLXPresets {
		types, _ := sizes.Preset(name)
		p := Preset{name, map[string]search.Choice{}}
		for _, m := range c.Matrices() {
			if l, ok := mlxChoice(job, m, sizes, types[m.Name]); ok {
				p.Levels[m.Name] = l
			}
		}
		list = append(list, p)
	}
	return list
}

// Undivided describes the matrices of a job for MLX that stay in 16 bits since no group of its
// types divides their rows.
func Undivided(s *search.Space, job jobs.Run) Kept {
	return describe(s, func(u search.Unit, largest level.Level) bool {
		return job.Deployable == jobs.DeployableMLX && len(u.Levels) == 1 && largest.Dense()
	})
}
