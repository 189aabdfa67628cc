package space

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/nas"
	"github.com/paretopress/paretopress/search"
)

// widthUnits adds the attention and MLP sub-blocks, with the levels dense and drop, the job's
// widths of an MLP, and its groups of attention.
func widthUnits(s *search.Space, c model.Config, job jobs.Run) {
	dropUnits(s, c)
	for i := range s.Units {
		u := &s.Units[i]
		br, _ := c.Branch(u.Name)
		u.Levels = slices.Insert(u.Levels, 1, narrower(c, br, u.Params, job.Widths, job.Groups)...)
	}
}

// narrower returns the levels that narrow a unit with so many weights in branches like br.
func narrower(c model.Config, br model.Branch, weights int64, widths, groups []int) (levels []search.Choice) {
	all := c.Portions(br.Block, br.Sub)
	fewer, method := nas.Fewer(all, groups), "groups"
	if br.Sub == model.MLP {
		fewer, method = nas.Widths(all, widths), "width"
	}
	for _, n := range fewer {
		bytes := level.DenseBytes * weights / int64(all) * int64(n)
		levels = append(levels, search.Choice{Name: fmt.Sprintf("%s-%d", method, n), Bytes: bytes})
	}
	return levels
}

// sharedWidthUnits adds the units for a model whose layers must have equal widths: one that narrows
// all branches of each shape, and then those that drop whole layers.
func sharedWidthUnits(s *search.Space, c model.Config, job jobs.Run) error {
	undroppable := layerUnits(s, c)
	var shared []search.Unit
	for _, branches := range narrowableByShape(c) {
		if u := sharedUnit(c, branches, job); len(u.Levels) > 1 {
			shared = append(shared, u)
		}
	}
	for i := range shared {
		u := &shared[i]
		for _, name := range u.Modules {
			at := slices.IndexFunc(s.Units, func(layers search.Unit) bool { return slices.Contains(layers.Modules, name) })
			u.Owners = append(u.Owners, len(shared)+at)
			owner := &s.Units[at]
			owner.Params -= u.Params / int64(len(u.Modules))
			owner.Levels[0].Bytes = level.DenseBytes * owner.Params
		}
	}
	s.Units, s.Loose = append(shared, s.Units...), true
	if len(shared) == 0 {
		return undroppable
	}
	return nil
}

// narrowableByShape returns the branches that can be narrowed, in lists of equal kind and size.
func narrowableByShape(c model.Config) (shapes [][]model.Branch) {
	for _, br := range c.Branches() {
		at := slices.IndexFunc(shapes, func(list []model.Branch) bool {
			like := list[0]
			return like.Sub == br.Sub && weightsOf(like) == weightsOf(br) &&
				c.Portions(like.Block, like.Sub) == c.Portions(br.Block, br.Sub)
		})
		switch {
		case !c.CanNarrow(br):
		case at < 0:
			shapes = append(shapes, []model.Branch{br})
		default:
			shapes[at] = append(shapes[at], br)
		}
	}
	return shapes
}

// sharedUnit returns the unit that gives one width to branches of the same shape.
func sharedUnit(c model.Config, branches []model.Branch, job jobs.Run) search.Unit {
	first := branches[0]
	name := fmt.Sprintf("%s_from_layer_%d", subGroups[first.Sub], first.Block)
	u := search.Unit{Name: name, Group: name, Params: int64(len(branches)) * weightsOf(first)}
	for _, br := range branches {
		u.Modules = append(u.Modules, br.Name)
	}
	all := c.Portions(first.Block, first.Sub)
	if len(job.Widths) == 0 {
		job.Widths = eighths(all)
	}
	if len(job.Groups) == 0 && !narrows(c, model.MLP) { // Nothing else can be narrowed.
		job.Groups = []int{(all + 1) / 2}
	}
	u.Levels = []search.Choice{{Name: search.LevelDense, Bytes: level.DenseBytes * u.Params}}
	u.Levels = append(u.Levels, narrower(c, first, u.Params, job.Widths, job.Groups)...)
	return u
}

// eighths returns the default widths for all MLPs of n channels, from seven eighths to a quarter.
// They are whole quantization blocks.
func eighths(n int) (widths []int) {
	block := 32
	if n >= 4*256 {
		block = 256
	}
	for k := 7; k >= 2; k-- {
		widths = append(widths, max(1, n*k/8/block)*block)
	}
	return slices.Compact(widths)
}

// narrows reports whether any sub-block of a kind can be narrowed.
func narrows(c model.Config, sub model.Sub) bool {
	return slices.ContainsFunc(c.Branches(), func(br model.Branch) bool { return br.Sub == sub && c.CanNarrow(br) })
}

// checkWidths refuses the widths and groups of a job that the model cannot have.
func checkWidths(c model.Config, job jobs.Run, equalLayers bool) error {
	if len(job.Widths) > 0 && c.Experts.Count > 0 && !narrows(c, model.MLP) {
		return fmt.Errorf("space: --widths: the experts of architecture %s cannot be narrowed: "+
			"leave the flag out, or remove experts with paretopress export --experts", c.Arch)
	}
	for _, n := range job.Groups {
		fewer := c
		fewer.Heads, fewer.KVHeads = c.Sharing()*n, n
		switch {
		case !narrows(c, model.Attention):
			return fmt.Errorf("space: --groups: no layer of this model of architecture %s has KV heads of its own: "+
				"leave the flag out", c.Arch)
		case n >= c.KVHeads:
			return fmt.Errorf("space: --groups: the model has %d KV heads, so keeping %d removes none", c.KVHeads, n)
		case equalLayers && c.CheckGGUF() == nil && fewer.CheckGGUF() != nil:
			return fmt.Errorf("space: --groups: llama.cpp cannot load this model of architecture %s with fewer heads: "+
				"leave the flag out", c.Arch)
		}
	}
	return nil
}
