// Package space builds the search space for a job and a model. A space lists the units (the parts
// that are compressed separately), the levels (ways to compress them) with their sizes, and the
// target. If the job writes for a runtime, sizes are counted as in that runtime's file format.
// Otherwise they are counted as in package bank.
//
// A space is plain data. Package search explores it, and package level builds its levels.
package space

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// Of returns the space that a job searches on a model, and the target of the search: the job's
// target minus the bytes that healing will store beside the levels. Errors of the job are
// [fault.ErrJob].
//
// In a deployable space, a matrix that lies on a grid has that grid as its largest level, and a
// head for multi-token prediction has one level. To find grids, Of reads a few rows of every
// matrix. It also lists the banks of the job's imports.
func Of(ck *model.Checkpoint, job jobs.Run) (*search.Space, search.Target, error) {
	return OfRun(ck, job, "")
}

// OfRun is [Of] for a run that began with the space of a digest; empty: it has not begun. A run of
// a version that knew no grids, did not keep MXFP4, pruned MTP heads or proposed shapes that no
// runtime loads keeps its space.
func OfRun(ck *model.Checkpoint, job jobs.Run, digest string) (*search.Space, search.Target, error) {
	s, target, err := ofRun(ck, job, digest, false)
	if digest == "" || !changesShape(job) || err == nil && s.Digest() == digest {
		return s, target, err
	}
	if was, target, err := ofRun(ck, job, digest, true); err == nil && was.Digest() == digest {
		return was, target, nil
	}
	return s, target, err
}

// changesShape reports whether a job drops or narrows sub-blocks.
func changesShape(job jobs.Run) bool {
	return job.Space == jobs.SpaceDrop || job.Space == jobs.SpaceWidth || job.Space == jobs.SpaceJoint
}

func ofRun(ck *model.Checkpoint, job jobs.Run, digest string, anyShape bool) (*search.Space, search.Target, error) {
	sizes, err := SizesOf(ck, job)
	if err != nil {
		return nil, search.Target{}, fault.Mark(fault.ErrJob, err)
	}
	sizes.anyShape = anyShape
	if c := ck.Config(); sizes.GGUF != nil {
		sizes.idle = idleLevels(c, sizes.GGUF)
		if changesShape(job) && !anyShape && c.PerLayerDim%256 != 0 { // Dropping would cut through its blocks.
			sizes.idle[model.PerLayerEmbedding] = search.Choice{Name: search.LevelDense, Bytes: sizes.GGUF.Assigned(model.PerLayerEmbedding)}
		}
	}
	if sizes.imports, err = importedLevels(ck, job, sizes); err != nil {
		return nil, search.Target{}, fault.Mark(fault.ErrJob, err)
	}
	if job.ImportOnly { // grids are levels of our own
		return Build(ck.Config(), job, sizes)
	}
	if digest != "" {
		if s, target, err := Build(ck.Config(), job, sizes); err == nil && s.Digest() == digest {
			return s, target, nil
		}
	}
	sizes.unpruned = ck.Config().Idle()
	if sizes.grids, err = findGrids(ck, job, sizes); err != nil {
		return nil, search.Target{}, err
	}
	if digest != "" {
		if s, target, err := Build(ck.Config(), job, sizes); err == nil && s.Digest() == digest {
			return s, target, nil
		}
	}
	maps.Copy(sizes.grids, storedInMXFP4(ck, job, sizes))
	return Build(ck.Config(), job, sizes)
}

// Sizes has the sizes of a model's file, for jobs that are deployable, and the bytes that healing
// stores beside the levels.
type Sizes struct {
	GGUF    *export.GGUFSizes
	HF      *export.HFSizes
	MLX     *export.MLXSizes
	Beside  int64
	Dropped map[string]int64 // by how many bytes a GGUF file grows beside its matrices without a sub-block

	grids map[string]search.Choice // by unit, the level that keeps the grid that it lies on
	idle  map[string]search.Choice // by unit, the one level of a matrix that no prediction depends on

	unpruned map[string]bool // modules that a sparsity space leaves out

	imports map[string][]search.Choice // by unit, the levels of the job's imports

	anyShape bool // The run began when spaces did not depend on the shapes that runtimes load.
}

// SizesOf returns the sizes that the space of a job on a model needs.
func SizesOf(ck *model.Checkpoint, job jobs.Run) (sizes Sizes, err error) {
	switch job.Deployable {
	case jobs.DeployableGGUF:
		n, err := export.GGUFBytes(ck, nil, export.GGUFOptions{})
		if err != nil {
			return sizes, err
		}
		if sizes.GGUF = &n; job.Rotate {
			if _, err := ck.Config().RotationBlock(); err != nil {
				return sizes, fault.Job("--rotate: %w", err)
			}
			n.Fixed += export.RotationBytes(ck.Config())
		}
		if job.Space == jobs.SpaceJoint && ck.Config().FitsDeci() { // Only deci has placeholders.
			if sizes.Dropped, err = droppedBytes(ck, n.Fixed); err != nil {
				return sizes, err
			}
		}
	case jobs.DeployableMLX:
		n, err := export.MLXBytes(ck)
		if err != nil {
			return sizes, fault.Setting("deployable", "%w", err)
		}
		sizes.MLX = &n
	case jobs.DeployableVLLM, jobs.DeployableTransformers:
		n, err := export.HFBytes(ck, export.HFOptions{Runtime: job.Deployable})
		if err != nil {
			return sizes, err
		}
		sizes.HF = &n
	}
	sizes.Beside, err = besideBytes(ck, job)
	return sizes, err
}

// droppedBytes returns by how many bytes a GGUF file that has fixed bytes beside its matrices grows
// there for each sub-block that is dropped. Several together take no more than that.
func droppedBytes(ck *model.Checkpoint, fixed int64) (map[string]int64, error) {
	grown := map[string]int64{}
	for _, sub := range ck.Config().SubBlocks() {
		n, err := export.GGUFBytes(ck, model.Variant{sub: {Name: search.LevelDrop}}, export.GGUFOptions{})
		if err != nil {
			return nil, err
		}
		grown[sub] = max(0, n.Fixed-fixed)
	}
	return grown, nil
}

// Build does what [Of] does for a model with configuration c, whose files have the given sizes.
func Build(c model.Config, job jobs.Run, sizes Sizes) (*search.Space, search.Target, error) {
	s, target, err := build(c, job, sizes)
	if err != nil {
		return nil, search.Target{}, fault.Mark(fault.ErrJob, err)
	}
	return s, target, nil
}

func build(c model.Config, job jobs.Run, sizes Sizes) (*search.Space, search.Target, error) {
	target, err := search.ParseTarget(job.Target)
	if err != nil {
		return nil, target, err
	}
	s := &search.Space{Kind: job.Space, FixedBytes: level.DenseBytes * c.FixedParameters()}
	if err := addUnits(s, c, job, target, sizes); err != nil {
		return nil, target, err
	}
	addImports(s, job, sizes)
	keepGrids(s, sizes.grids)
	if err := addShapes(s, c, job, sizes); err != nil {
		return nil, target, err
	}
	groupUnits(s)
	if err := s.Validate(); err != nil || job.Target == "" {
		return s, target, err
	}
	if target, err = searchTarget(s, target, sizes.Beside); err != nil {
		return nil, target, err
	}
	if len(sizes.grids) > 0 {
		target = withinGrids(s, target)
	}
	if err := s.CheckTarget(target); err != nil {
		return nil, target, fault.Setting("target", "%w", err)
	}
	return s, target, nil
}

// addUnits adds the matrices of the job's kind of space.
func addUnits(s *search.Space, c model.Config, job jobs.Run, target search.Target, sizes Sizes) error {
	switch job.Space {
	case jobs.SpaceSparsity:
		modules := prunedModules(s, c, sizes.unpruned)
		if job.SparsityPattern != "" {
			return patternUnits(s, modules, job)
		}
		return sparsityUnits(s, modules, job, target)
	case jobs.SpaceQuant, jobs.SpaceJoint:
		switch {
		case sizes.GGUF != nil:
			return ggufUnits(s, c, job, sizes.GGUF, sizes.idle)
		case sizes.MLX != nil:
			return mlxUnits(s, c, job, sizes.MLX)
		case sizes.HF != nil:
			return hfUnits(s, job, sizes.HF)
		}
		return quantUnits(s, c, job)
	case jobs.SpaceDrop, jobs.SpaceWidth:
		return nil
	}
	return fmt.Errorf("space: unknown space %q", job.Space)
}

// addShapes adds the units that drop or narrow sub-blocks. These change one by one only if llama.cpp
// loads such a model, or if the job repeats EvoPress's published search.
func addShapes(s *search.Space, c model.Config, job jobs.Run, sizes Sizes) error {
	oneByOne := c.FitsDeci() || sizes.anyShape || job.Schedule == jobs.SchedulePublished
	switch err := checkWidths(c, job, !oneByOne); {
	case !changesShape(job):
	case sizes.anyShape && c.GGUFLayout(): // Earlier versions knew no sub-blocks of these models.
	case c.Listed():
		return fmt.Errorf("--space %s: the layers of architecture %s are not known, so none can be dropped or narrowed: "+
			"use --size to quantize it", job.Space, c.Arch)
	case err != nil:
		return err
	case job.Space == jobs.SpaceDrop && oneByOne:
		dropUnits(s, c)
	case job.Space == jobs.SpaceDrop:
		return layerUnits(s, c)
	case job.Space == jobs.SpaceWidth && oneByOne:
		widthUnits(s, c, job)
	case job.Space == jobs.SpaceWidth:
		return sharedWidthUnits(s, c, job)
	case oneByOne:
		encloseSubBlocks(s, c, sizes.Dropped)
	default:
		return encloseLayers(s, c)
	}
	return nil
}

// groupUnits groups units that have no group yet, so that all units of a group have levels with the
// same bytes and costs. A switch within a group then conserves both. A group is named after the
// number of weights of its units.
func groupUnits(s *search.Space) {
	like := map[int64][]int{} // first unit of each group, by weights
	for i := range s.Units {
		u := &s.Units[i]
		if u.Group != "" {
			continue
		}
		key := u.Params
		at := slices.IndexFunc(like[key], func(j int) bool {
			return slices.EqualFunc(u.Levels, s.Units[j].Levels, func(a, b search.Choice) bool { return a.Bytes == b.Bytes && a.Cost == b.Cost })
		})
		if at >= 0 {
			u.Group = s.Units[like[key][at]].Group
			continue
		}
		u.Group = strconv.FormatInt(u.Params, 10)
		if n := len(like[key]); n > 0 {
			u.Group += "." + strconv.Itoa(n)
		}
		like[key] = append(like[key], i)
	}
}
