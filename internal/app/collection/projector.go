package collection

import (
	"errors"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/model/gguf"
)

// Projector is the content of an mmproj file: the part of a model that turns pictures or sound into
// inputs of its text model.
type Projector struct {
	data  []byte
	width int // of its outputs; 0: not known
}

// ParseProjector returns an error unless data is a whole mmproj file of llama.cpp.
func ParseProjector(data []byte) (*Projector, error) {
	g, err := gguf.Parse(data)
	if err != nil {
		return nil, err
	}
	if g.Metadata.String("general.architecture") != "clip" || len(g.Tensors) == 0 {
		return nil, errors.New("it is not an mmproj file; create one with convert_hf_to_gguf.py --mmproj")
	}
	width, _ := g.Int("clip.audio.projection_dim", 0) // a malformed key is as good as none
	width, _ = g.Int("clip.vision.projection_dim", width)
	return &Projector{data, width}, nil
}

// Fits returns an error if the projector's outputs do not have the hidden size of a text model.
func (p *Projector) Fits(hidden int) error {
	if p.width > 0 && hidden > 0 && p.width != hidden {
		return fmt.Errorf("it is for a model of hidden size %d, and this one has %d: give the mmproj file of this model", p.width, hidden)
	}
	return nil
}

// AddProjector adds an mmproj file in place of an earlier one. Runtimes find it by its name.
func (c *Collection) AddProjector(p *Projector) error {
	name := "mmproj-" + c.Base.Name + ".gguf"
	if old, ok := c.projector(); ok && old.Name != name {
		c.drop(old.Name)
	}
	return c.addExtra(name, p.data, Extra{Given: true, Projector: true})
}

// projector returns the collection's mmproj file.
func (m Manifest) projector() (Extra, bool) {
	if at := slices.IndexFunc(m.Extras, func(e Extra) bool { return e.Projector }); at >= 0 {
		return m.Extras[at], true
	}
	return Extra{}, false
}
