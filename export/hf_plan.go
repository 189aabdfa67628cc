package export

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
)

// hfLayer is a layer of the exported model.
type hfLayer struct {
	from, to int // number in the source and in the folder
	parts    []*hfPart
}

// hfPart is a sub-block of an exported layer. A folder has all of them, also those that the source
// lacks.
type hfPart struct {
	model.Branch           // of the source
	dropped      bool      // its output projection is zeros
	norm         []float32 // factors that the norm before it takes over; nil: none
	modules      []*hfModule
}

// hfModule is a linear module of an exported layer.
type hfModule struct {
	model.Module               // in the folder
	unit         string        // in the source
	levels       model.Weights // nil: zeros
	level        string        // name of the level; empty: as in the checkpoint
	// activations says that the level was evaluated with its inputs rounded to 8 bits.
	activations bool
	scheme      scheme
}

// whole returns the configuration with the sub-blocks that the model lacks.
func whole(c model.Config) model.Config {
	c.Absent = nil
	return c
}

// modules lists the linear modules of all layers in forward order.
func (e *hfExport) modules() []*hfModule {
	var list []*hfModule
	for _, l := range e.layers {
		for _, p := range l.parts {
			list = append(list, p.modules...)
		}
	}
	return list
}

// plan lays out the layers that are not dropped.
func (e *hfExport) plan() error {
	known := map[string]bool{model.Embedding: true, model.Head: true}
	source := whole(e.config).Branches()
	for _, br := range source {
		known[br.Name] = true
		for _, m := range br.Modules {
			known[m.Name] = true
		}
	}
	for _, unit := range slices.Sorted(maps.Keys(e.cand)) {
		if !known[unit] {
			return fmt.Errorf("the model has no unit %q", unit)
		}
	}
	var layers []hfLayer
	for _, br := range source {
		if n := len(layers); n == 0 || layers[n-1].from != br.Block {
			layers = append(layers, hfLayer{from: br.Block})
		}
		p, err := e.planPart(br)
		if err != nil {
			return err
		}
		l := &layers[len(layers)-1]
		l.parts = append(l.parts, p)
	}
	for _, l := range layers {
		if !slices.ContainsFunc(l.parts, func(p *hfPart) bool { return !p.dropped }) {
			continue
		}
		for _, p := range l.parts {
			if p.dropped {
				e.note("%s is dropped by writing zeros for its output projection, which is exact but saves no space; a GGUF file leaves it out", p.Name)
			}
		}
		l.to = len(e.layers)
		e.layers = append(e.layers, l)
	}
	if len(e.layers) == 0 {
		return fmt.Errorf("every layer is dropped: keep at least one")
	}
	if gone := e.config.Layers - len(e.layers); gone > 0 {
		e.note("%d of %d layers are left out and the others renumbered", gone, e.config.Layers)
	}
	if e.config.TieEmbeddings {
		head, own := e.cand[model.Head]
		e.untied = own && head.Name != e.cand[model.Embedding].Name
		if e.untied {
			e.note("the head has a level of its own, so it is no longer tied to the embedding")
		}
	}
	for _, unit := range []string{model.Embedding, model.Head} {
		level, ok := e.cand[unit]
		if !ok {
			continue
		}
		if level.Weights == nil {
			return fmt.Errorf("level %s of %s: only layers can be dropped", level.Name, unit)
		}
		if rows, cols := level.Weights.Shape(); rows != e.config.Vocab || cols != e.config.Hidden {
			return fmt.Errorf("level %s of %s is %d x %d, want %d x %d", level.Name, unit, rows, cols, e.config.Vocab, e.config.Hidden)
		}
	}
	return e.planFolder()
}

// planPart plans an attention or MLP from the candidate's levels.
func (e *hfExport) planPart(br model.Branch) (*hfPart, error) {
	p := &hfPart{Branch: br}
	if level, ok := e.cand[br.Name]; ok {
		if level.Weights != nil {
			return nil, fmt.Errorf("level %s of %s has weights; a sub-block can only be dropped", level.Name, br.Name)
		}
		p.dropped = true
	}
	gone := map[string]bool{}
	has := e.config.Has(br.Block, br.Sub)
	for _, own := range br.Modules {
		m := &hfModule{Module: own, unit: own.Name}
		dense, err := model.Dense(e.ck, m.unit)
		if err != nil || !has { // the file may hold placeholders for it
			p.dropped = true
		} else {
			m.levels = dense
		}
		if level, ok := e.cand[m.unit]; ok && err == nil && level.Name != "dense" {
			m.level, m.levels, m.activations = level.Name, level.Weights, level.Inputs != nil
			gone[m.unit] = level.Weights == nil
		}
		p.modules = append(p.modules, m)
	}
	p.dropped = p.dropped || e.config.Silent(br, func(module string) bool { return gone[module] })
	if p.dropped { // its levels do not matter: keep the checkpoint's weights and zero the output projection
		for i, m := range p.modules {
			m.level, m.levels, m.activations = "", nil, false
			if dense, err := model.Dense(e.ck, m.unit); err == nil && has && i < len(p.modules)-1 {
				m.levels = dense
			}
		}
	}
	return p, nil
}

// planFolder finds the configuration of the model in the folder. The width of its layers must be the
// same for all in every class of transformers.
func (e *hfExport) planFolder() error {
	c, err := e.config.Narrowed(e.cand)
	if err != nil {
		return err
	}
	var widths []model.Width
	var blocks []int
	c.Absent = nil
	for _, l := range e.layers {
		widths, blocks = append(widths, c.Width(l.from)), append(blocks, l.from)
		for _, p := range l.parts {
			c.Absent = append(c.Absent, p.dropped)
		}
	}
	c.SetWidths(widths)
	if c.Widths != nil {
		return fmt.Errorf("%s: transformers and vLLM need one width for all layers; GGUF files do not (--format gguf)", c.WidthDifference(blocks))
	}
	c.Layers, c.TieEmbeddings = len(e.layers), c.TieEmbeddings && !e.untied
	e.folder = whole(c)
	if err := e.checkHeads(); err != nil {
		return err
	}
	stored := e.folder.Modules()
	for i, m := range e.modules() {
		m.Module = stored[i]
		if m.levels == nil {
			continue
		}
		if rows, cols := m.levels.Shape(); rows != m.Rows || cols != m.Cols { // of a dropped sub-block
			m.levels = nil
		}
	}
	return nil
}

// checkHeads returns an error if transformers, whose configurations vLLM reads too, refuses the model
// for the number of heads that the candidate keeps.
func (e *hfExport) checkHeads() error {
	err := e.folder.CheckHeads(e.config)
	if err == nil {
		return nil
	}
	var counts []string
	for _, n := range e.config.LoadableGroups() {
		counts = append(counts, fmt.Sprintf("groups-%d", n))
	}
	remedy := "use --format gguf"
	if len(counts) > 0 {
		remedy = fmt.Sprintf("choose from %s (or use --format gguf)", strings.Join(counts, ", "))
	}
	return fmt.Errorf("groups-%d keeps %w: %s", e.folder.Portions(0, model.Attention), err, remedy)
}
