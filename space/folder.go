package space

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// hfUnits adds the linear modules of a model to a space. Their levels are the forms of
// compressed-tensors or of bitsandbytes that the runtime loads, with their size in
// model.safetensors. Modules that the runtime fuses into one matrix are one unit. Embeddings and
// head stay uncompressed.
func hfUnits(s *search.Space, job jobs.Run, sizes *export.HFSizes) error {
	levels, err := hfTypes(job)
	if err != nil {
		return err
	}
	s.FixedBytes, s.Loose = sizes.Fixed, true
	names, fused := fusedModules(sizes, job)
	for _, name := range names {
		u := search.Unit{Name: name}
		for _, m := range fused[name] {
			u.Params += int64(m.Rows) * int64(m.Cols)
			if len(fused[name]) > 1 {
				u.Modules = append(u.Modules, m.Name)
			}
		}
		var unfit error
		for i, l := range levels {
			if l.Method().Name == "smooth" && job.Deployable != jobs.DeployableVLLM {
				return fmt.Errorf("space: --types: %s needs --deployable %s, where all modules that "+
					"read a norm have the same level, so that the norm can absorb their scales", job.Types[i], jobs.DeployableVLLM)
			}
			bytes := int64(0)
			for _, m := range fused[name] {
				var n int64
				if n, err = sizes.Level(m, l); err != nil {
					unfit = err
					break
				}
				bytes += n
			}
			if err == nil {
				u.Levels = append(u.Levels, search.Choice{Name: l.String(), Bytes: bytes})
			}
		}
		if err := addDeployable(s, u, unfit, nil); err != nil {
			return err
		}
	}
	return nil
}

// fusedModules returns the matrices of a job's runtime in forward order, and the modules in each.
func fusedModules(sizes *export.HFSizes, job jobs.Run) (names []string, fused map[string][]model.Module) {
	fused = map[string][]model.Module{}
	for _, m := range sizes.Modules() {
		name := export.FusedName(job.Deployable, m)
		if fused[name] == nil {
			names = append(names, name)
		}
		fused[name] = append(fused[name], m)
	}
	for i, name := range names {
		if modules := fused[name]; len(modules) == 1 { // The model has nothing to fuse it with.
			delete(fused, name)
			names[i], fused[modules[0].Name] = modules[0].Name, modules
		}
	}
	return names, fused
}

// CheckTypes returns an error if the types of a folder's job leave some modules nothing but dense,
// since the runtime loads none of the others there. Runs that began so go on.
func CheckTypes(s *search.Space, job jobs.Run) error {
	if job.Deployable != jobs.DeployableVLLM && job.Deployable != jobs.DeployableTransformers || len(job.Types) < 2 {
		return nil
	}
	var only []string
	for _, u := range s.Units {
		if u.Params > 0 && len(u.Levels) == 1 && u.Levels[0].Name == search.LevelDense {
			only = append(only, u.Name)
		}
	}
	if len(only) == 0 {
		return nil
	}
	return fmt.Errorf("--types: %d of %d matrices, such as %s, could only be dense, since %s does not load the other "+
		"types there, or their groups do not divide the rows: add a type with smaller groups, or 4b-gall-sym, which has none",
		len(only), len(s.Units), only[0], job.Deployable)
}

// hfTypes returns the levels for the types of a job. It is an error if they are of two libraries,
// since a folder has one.
func hfTypes(job jobs.Run) (levels []level.Level, err error) {
	var four, others []string
	for _, form := range job.Types {
		l, err := hfLevel(job.QuantMethod, form)
		switch {
		case err != nil:
			return nil, err
		case l.FourBit() != "":
			four = append(four, form)
		case !l.Dense():
			others = append(others, form)
		}
		levels = append(levels, l)
	}
	if len(four) > 0 && len(others) > 0 {
		return nil, fmt.Errorf("space: --types: one checkpoint cannot hold %s, which bitsandbytes loads, and %s, which compressed-tensors loads", four[0], others[0])
	}
	return levels, nil
}

// hfLevels are the levels that --types names by their own name.
var hfLevels = []string{search.LevelDense, "int8", "smooth-int8", "fp8", "nf4", "fp4"}

// hfLevel returns the level for a name in --types: one of hfLevels, or an integer layout to be
// quantized by the given method; +a8 after it rounds the inputs too.
func hfLevel(method, form string) (level.Level, error) {
	if weights, _, _ := strings.Cut(form, "+"); !slices.Contains(hfLevels, weights) {
		form = method + "-" + form
	}
	l, err := level.Parse(form)
	if err != nil {
		return level.Level{}, fmt.Errorf("space: --types: %w (%s or a layout such as 4b-g64; append +a8 to quantize activations to 8 bits)", err, strings.Join(hfLevels, ", "))
	}
	return l, nil
}
