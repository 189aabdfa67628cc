package space

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// ggufUnits adds the matrices of a model to a space. Their levels are the ggml types that fit the
// length of their rows, with their size in a GGUF file. If types have the same size, the one that
// the job lists first is used, and beside it those that are faster on the job's device. fixed has
// the matrices with one level, whatever the job lists.
func ggufUnits(s *search.Space, c model.Config, job jobs.Run, sizes *export.GGUFSizes, fixed map[string]search.Choice) error {
	s.FixedBytes, s.Loose = sizes.Fixed, true
	types, faster := twinsOf(job)
	for _, m := range c.Matrices() {
		u := search.Unit{Name: m.Name, Params: int64(m.Rows) * int64(m.Cols)}
		if l, ok := fixed[m.Name]; ok {
			u.Levels = []search.Choice{l}
			s.Units = append(s.Units, u)
			continue
		}
		var unfit error
		for _, name := range types {
			t, ok := packed.ParseGGMLType(name)
			if !ok {
				if preset := strings.ToUpper(name); export.IsPreset(preset) {
					return fault.Setting("types", "%s is a preset rather than a quantization type: --size %[1]s makes a file of its size", preset)
				}
				return fault.Setting("types", "ggml has no type %q for levels; paretopress bank levels lists them, and types like 4b-g64 need another --deployable", name)
			}
			l, err := GGUFLevel(job, m, t)
			if err != nil {
				return err
			}
			if unfit = l.Fits(m.Rows, m.Cols); unfit != nil {
				continue
			}
			bytes, err := sizes.Unit(m.Name, t)
			if err != nil {
				return err
			}
			u.Levels = append(u.Levels, search.Choice{Name: l.String(), Bytes: bytes})
		}
		if err := addDeployable(s, u, unfit, faster); err != nil {
			return err
		}
	}
	return nil
}

// GGUFLevel returns the level at which a job for llama.cpp stores a matrix in one of ggml's types.
func GGUFLevel(job jobs.Run, m model.Module, t packed.GGMLType) (level.Level, error) {
	// Embeddings are looked up and not multiplied, so they have no inputs to calibrate with.
	if m.Block < 0 || job.QuantMethod == "rtn" {
		return level.Parse(t.String())
	}
	return level.Parse(job.QuantMethod + "-" + t.String())
}

// addDeployable adds a unit with its levels sorted from the largest to the smallest. If levels have
// the same size, it keeps the first, and as twins those that are faster than all kept before them.
// faster may be nil. unfit is the reason to report if the unit has no levels.
func addDeployable(s *search.Space, u search.Unit, unfit error, faster func(a, b search.Choice) bool) error {
	if len(u.Levels) == 0 {
		return fmt.Errorf("space: --types: none applies to %s: %w", u.Name, unfit)
	}
	slices.SortStableFunc(u.Levels, func(a, b search.Choice) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var kept []search.Choice
	for _, l := range u.Levels {
		asFast := func(other search.Choice) bool { return other.Bytes == l.Bytes && (faster == nil || !faster(l, other)) }
		if !slices.ContainsFunc(kept, asFast) {
			s.Twins = s.Twins || len(kept) > 0 && kept[len(kept)-1].Bytes == l.Bytes
			kept = append(kept, l)
		}
	}
	u.Levels = kept
	s.Units = append(s.Units, u)
	return nil
}
