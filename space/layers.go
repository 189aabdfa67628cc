package space

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// Only architecture deci of llama.cpp has layers without attention or without an MLP. All other
// models lose whole layers, and where llama.cpp derives the kind of a layer from its number, several
// in a row.

// longestRun is the largest number of layers that are dropped together. No family repeats its
// pattern of layers less often.
const longestRun = 8

// layerRun is some consecutive layers that are kept or dropped together.
type layerRun struct {
	first, n  int
	droppable bool
}

func (r layerRun) has(block int) bool { return block >= r.first && block < r.first+r.n }

// layerRuns divides the layers of a model into the shortest runs that can be dropped in any
// combination, and single layers that must stay. The first layer always stays, so that a model
// remains. If no run can be dropped, the error says why, and the runs are still valid.
func layerRuns(c model.Config) (runs []layerRun, why error) {
	layers, loads := c.Layers-c.MTPLayers, loadsWithout(c)
	taken := make([]bool, layers)
	for n := 1; n <= longestRun; n++ {
		for first := layers - n; first > 0; first-- {
			if slices.Contains(taken[first:first+n], true) {
				continue
			}
			run := layerRun{first, n, true}
			if err := checkRun(loads, run, runs); err != nil {
				why = cmp.Or(why, err)
				continue
			}
			runs = append(runs, run)
			copy(taken[first:], slices.Repeat([]bool{true}, n))
		}
	}
	why = fmt.Errorf("no layer can be dropped from this model of architecture %s (%v): use --size to quantize it",
		c.Arch, cmp.Or(why, errors.New("it has only one")))
	if len(runs) > 0 {
		why = nil
	}
	for b := range layers {
		if !taken[b] {
			runs = append(runs, layerRun{first: b, n: 1})
		}
	}
	slices.SortFunc(runs, func(a, b layerRun) int { return a.first - b.first })
	return runs, why
}

// checkRun checks that a run can be dropped alone, with each of the others, and with all of them.
func checkRun(loads func(dropped ...layerRun) error, run layerRun, others []layerRun) error {
	err := cmp.Or(loads(run), loads(append(slices.Clone(others), run)...))
	for i := 0; i < len(others) && err == nil; i++ {
		err = loads(run, others[i])
	}
	return err
}

// loadsWithout returns a function that checks whether llama.cpp and transformers load a model
// without some layers. A runtime that does not load the whole model is not asked.
func loadsWithout(c model.Config) func(dropped ...layerRun) error {
	checks := []func(model.Config) error{
		model.Config.CheckGGUF,
		func(c model.Config) error { _, err := c.JSON(); return err },
	}
	checks = slices.DeleteFunc(checks, func(check func(model.Config) error) bool { return check(c) != nil })
	return func(dropped ...layerRun) error {
		smaller, err := withoutRuns(c, dropped...)
		for _, check := range checks {
			err = cmp.Or(err, check(smaller))
		}
		return err
	}
}

func withoutRuns(c model.Config, dropped ...layerRun) (model.Config, error) {
	var kept []int
	for b := range c.Layers {
		if !slices.ContainsFunc(dropped, func(r layerRun) bool { return r.has(b) }) {
			kept = append(kept, b)
		}
	}
	return c.WithBlocks(kept)
}

// unit returns a unit without levels that stands for the sub-blocks of the run. It is named like
// blk.3.layer or blk.3.4_layers.
func (r layerRun) unit(c model.Config) search.Unit {
	u := search.Unit{Name: "layer", Group: "layers"}
	for b := r.first; b < r.first+r.n; b++ {
		u.Modules = append(u.Modules, c.SubBlock(b, model.Attention), c.SubBlock(b, model.MLP))
	}
	if r.n > 1 {
		u.Name = fmt.Sprintf("%d_layers", r.n)
	}
	u.Name = u.Modules[0][:strings.LastIndexByte(u.Modules[0], '.')+1] + u.Name
	return u
}

// parameters returns the number of parameters in the run, given the model's tensors. It includes
// the run's part of the per-layer embedding and of its projection.
func (r layerRun) parameters(c model.Config, tensors []model.TensorSpec) int64 {
	sum := int64(r.n*c.PerLayerDim) * int64(c.Vocab+c.Hidden)
	for _, t := range tensors {
		if b, ok := model.BlockOf(t.Name); !ok || !r.has(b) {
			continue
		}
		size := int64(1)
		for _, n := range t.Shape {
			size *= int64(n)
		}
		sum += size
	}
	return sum
}
