package export

import (
	"errors"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// layout describes which blocks of a model go into a file, and with which architecture of
// llama.cpp.
type layout struct {
	source model.Config
	config model.Config // of the model in the file
	blocks []int        // block of the source for each block of the file
	arch   string       // llama.cpp's name
	pairs  bool         // queries and keys are in rotary pairs: llama and deci
	blind  bool         // the source encodes pictures too
}

// newLayout lays out the blocks of a candidate. It leaves out blocks that have neither attention
// nor MLP. Blocks that lack one of them, or differ in width, need an architecture that allows it,
// and so does a Qwen2 with fewer heads, whose queries llama.cpp wants as wide as the hidden state.
func newLayout(ck *model.Checkpoint, cand model.Variant) (layout, error) {
	c := ck.Config()
	l := layout{source: c, config: c, arch: c.GGUFArch(), blind: ck.Pictures()}
	if keys := ck.Metadata(); keys != nil {
		l.arch = keys.String("general.architecture")
	}
	narrowed, err := c.Narrowed(cand)
	if err != nil {
		return l, fmt.Errorf("export: %w", err)
	}
	var absent []bool
	var widths []model.Width
	single := "" // the first sub-block that is dropped alone
	l.config.FullLayers = 0
	without := slices.Repeat([][2]bool{{true, true}}, c.Layers) // also of what the model lacks
	for _, br := range c.Branches() {
		if without[br.Block][br.Sub], err = dropped(c, cand, br); err != nil {
			return l, err
		}
	}
	for b, gone := range without {
		if gone[0] && gone[1] {
			continue
		}
		if b < c.FullLayers {
			l.config.FullLayers++
		}
		l.blocks = append(l.blocks, b)
		absent, widths = append(absent, gone[0], gone[1]), append(widths, narrowed.Width(b))
		if at := slices.Index(gone[:], true); at >= 0 && single == "" {
			single = c.SubBlock(b, model.Sub(at))
		}
	}
	if len(l.blocks) == 0 {
		return l, errors.New("export: every block is dropped, but llama.cpp needs at least one: keep one")
	}
	l.config.Layers, l.config.Absent = len(l.blocks), nil
	if single != "" {
		l.config.Absent = absent
	}
	l.config.SetWidths(widths)
	switch differ := l.config.NeedsDeci(l.arch, c); {
	case differ && !c.FitsDeci() && single != "":
		block := l.blocks[slices.Index(absent, true)/2]
		return l, fmt.Errorf("export: only %s is dropped, but architecture %s of llama.cpp needs attention and MLP in every block: drop all of block %d, or keep it", single, l.arch, block)
	case differ && !c.FitsDeci():
		return l, fmt.Errorf("export: %s, but architecture %s of llama.cpp needs one width for all layers: give every layer the same width", l.config.WidthDifference(l.blocks), l.arch)
	case differ:
		l.arch = model.GGUFDeci
	}
	l.pairs = model.GGUFPairs(l.arch)
	for at, b := range l.blocks {
		if l.config.WindowEvery > 0 && l.config.Window(at) != c.Window(b) {
			return l, fmt.Errorf("export: dropping layer %d renumbers the later layers, and "+
				"architecture %s of llama.cpp assigns sliding windows by layer number: keep it", at, l.arch)
		}
	}
	if err := l.config.CheckGGUF(); err != nil {
		if len(cand) > 0 && c.CheckGGUF() == nil {
			return l, fmt.Errorf("export: %w: keep all blocks and heads, or write a Hugging Face checkpoint", err)
		}
		return l, fmt.Errorf("export: %w: write a Hugging Face checkpoint, as run --deployable vllm does", err)
	}
	switch n := l.config.FullLayers; {
	case l.config.SlidingWindow == 0:
	case n == l.config.Layers:
		l.config.SlidingWindow, l.config.FullLayers = 0, 0
	case n > 0:
		return l, fmt.Errorf("export: the first %d blocks have no sliding window but the others do, which GGUF cannot express for architecture %s", n, l.arch)
	}
	return l, nil
}

// dropped reports whether a sub-block has no effect: the candidate drops it or a module without
// which its output is zero. It returns an error if a dropped module leaves the sub-block partly in
// effect.
func dropped(c model.Config, cand model.Variant, br model.Branch) (bool, error) {
	name := br.Name
	if level, ok := cand[name]; ok {
		if level.Weights != nil {
			return false, fmt.Errorf("export: level %s of %s has weights; a sub-block can only be dropped", level.Name, name)
		}
		return true, nil
	}
	var gone []string
	for _, m := range br.Modules {
		if level, ok := cand[m.Name]; ok && level.Weights == nil {
			gone = append(gone, m.Name)
		}
	}
	if c.Silent(br, func(module string) bool { return slices.Contains(gone, module) }) {
		return true, nil
	}
	if len(gone) > 0 {
		return false, fmt.Errorf("export: only %s is dropped, but every architecture of llama.cpp needs it: drop %s, or keep it", slices.Min(gone), name)
	}
	return false, nil
}

// unit returns the name in the source of a tensor or module in the file, whose blocks are
// renumbered.
func (l *layout) unit(name string) string {
	return model.InBlock(name, func(block int) int { return l.blocks[block] })
}

// rows returns the order of the rows of a module in the file.
func (l *layout) rows(module string) order {
	if !l.pairs {
		return nil
	}
	return l.config.PairedRows(module)
}
