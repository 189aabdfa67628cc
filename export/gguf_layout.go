package export

import (
	"fmt"

	"github.com/paretopress/paretopress/model"
)

// layout describes which blocks of a model go into a file, and with which architecture of
// llama.cpp.
type layout struct {
	source  model.Config
	reduced model.Reduced
	config  model.Config // of the model in the file
	arch    string       // llama.cpp's name
	pairs   bool         // The rows of queries and keys have to be put into rotary pairs.
	blind   bool         // The source has a vision encoder.
}

// newLayout lays out the blocks of a candidate. It fails if no architecture of llama.cpp has them.
func newLayout(ck *model.Checkpoint, cand model.Variant) (layout, error) {
	c := ck.Config()
	r, err := c.Reduced(cand)
	if err != nil {
		return layout{}, fmt.Errorf("export: %w", err)
	}
	l := layout{source: c, reduced: r, config: r.Config, blind: ck.Pictures()}
	if l.arch, err = r.GGUFArch(); err != nil {
		return l, fmt.Errorf("export: %w", err)
	}
	if ck.Metadata().String("general.architecture") == model.GGUFDeci {
		l.arch = model.GGUFDeci
	}
	l.pairs = model.GGUFPairs(l.arch) && !c.GGUFLayout()
	if l.config.FullLayers == l.config.Layers {
		l.config.SlidingWindow, l.config.FullLayers = 0, 0
	}
	return l, nil
}

// rows returns the order of the rows of a module in the file.
func (l *layout) rows(module string) order {
	if !l.pairs {
		return nil
	}
	return l.config.PairedRows(module)
}
