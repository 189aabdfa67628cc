package model

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// openGGUF opens the model in a GGUF file, or in the parts of which it is one. The checkpoint then
// owns the file.
func openGGUF(f *file) (*Checkpoint, error) { return openParts(f, (*Checkpoint).readGGUF) }

// readGGUF reads a model of one of the families.
func (c *Checkpoint) readGGUF(stored *gguf.File) (err error) {
	g := fromOllama(stored)
	c.meta, c.corrected = g.Metadata, c.corrected || g != stored
	tensors := withoutScales(ggufWeights(g))
	c.config, err = ggufConfig(g, byName(tensors))
	switch {
	case err != nil:
	case !c.config.GGUFLayout():
		err = c.renameGGUF(g, tensors)
	case rotates(g):
		err = fault.Unsupported("rotated matrices in architecture %s", c.config.Arch)
	default:
		c.tensors = byName(ggufWeights(g))
		err = cmp.Or(c.checkTensors(byName(tensors)), c.config.setTable(g))
	}
	if f := ggufFamily(g); f != nil && f.units == tensorNames && errors.Is(err, ErrMalformed) {
		return fault.Unsupported("%s", cause(err)) // It may be a variant that llama.cpp runs.
	}
	if err == nil {
		c.prepare(&tokenizer.GGUF{File: g, Rows: c.config.Vocab})
	}
	return err
}

// renameGGUF takes the tensors of a model that is not in the [Config.GGUFLayout].
func (c *Checkpoint) renameGGUF(g *gguf.File, tensors []Tensor) (err error) {
	if tensors, err = c.unrotate(g, tensors); err != nil {
		return err
	}
	if tensors, err = c.unfuse(tensors); err != nil {
		return err
	}
	var odd []string
	ofRope := byName(c.config.RopeTensors())
	for _, t := range tensors {
		if module, ok := strings.CutSuffix(t.Name, scaleSuffix); ok && c.config.fromGGML(module+".weight") != "" {
			return fault.Unsupported("tensor %s: a matrix with a scale beside its blocks", t.Name)
		}
		name := c.config.fromGGML(t.Name)
		switch {
		case ofRope[t.Name].Name != "" || endsInAny(t.Name, unreadGGUF):
			continue
		case forPictures(t.Name):
			c.pictures = true
			continue
		case name == "":
			odd = append(odd, t.Name)
			continue
		}
		t.Name = name
		if GGUFPairs(c.meta.String("general.architecture")) && (strings.Contains(name, ".q_proj.") || strings.Contains(name, ".k_proj.")) {
			if len(t.Shape) == 0 || t.Shape[0]%c.config.HeadDim != 0 {
				return fault.Malformed("tensor %s has shape %v and the model heads of %d", name, t.Shape, c.config.HeadDim)
			}
			t.pairs = c.config.HeadDim
		}
		c.tensors[name] = t
	}
	return cmp.Or(c.checkTensors(c.tensors), c.oddTensors(odd))
}

// ggufWeights returns the tensors of the file with their ggml names.
func ggufWeights(g *gguf.File) []Tensor {
	all := make([]Tensor, len(g.Tensors))
	scales := fp8Scales(g)
	for i, t := range g.Tensors {
		all[i] = Tensor{Name: t.Name, Shape: t.Shape, Type: strings.ToUpper(t.Type.String()), kind: t.Type, data: t.Data}
		if scale, ok := scales[t.Name]; ok {
			all[i].scaleName, all[i].factors = scale.Name, factorsOf(scale)
		}
	}
	return all
}

// byName returns tensors by their names.
func byName(tensors []Tensor) map[string]Tensor {
	all := map[string]Tensor{}
	for _, t := range tensors {
		all[t.Name] = t
	}
	return all
}

// ggufConfig reads the configuration from the metadata and from the set of tensors.
func ggufConfig(g *gguf.File, tensors map[string]Tensor) (Config, error) {
	arch, err := g.String("general.architecture", "")
	p := &params{of: ggufFamily(g), dir: fromGGUF, file: g, prefix: arch + ".", tensors: tensors}
	switch {
	case err != nil:
		return Config{}, err
	case arch == "":
		if kind, _ := g.String("general.type", ""); kind == "imatrix" {
			return Config{}, fault.Malformed("it is an importance matrix, not a model")
		}
		return Config{}, fault.Malformed("there is no general.architecture")
	case p.of == nil:
		return Config{}, fault.Unsupported("architecture %q (want %s, or one of %s)", arch, GGUFDeci, strings.Join(Families(), ", "))
	}
	err = p.run()
	return p.Config, err
}

// checkTensors returns an error unless a GGUF file has the tensors that the model needs, and no
// others that could change its predictions. llama.cpp ignores no tensor.
func (c *Checkpoint) checkTensors(tensors map[string]Tensor) error {
	odd := maps.Clone(tensors)
	for _, want := range c.config.required() {
		t, ok := tensors[want.Name]
		asVector := want.Shape[0] == 1 && slices.Equal(t.Shape, want.Shape[1:]) // Converters differ in this.
		switch {
		case !ok:
			return fault.Malformed("tensor %s is missing", want.Name)
		case !slices.Equal(t.Shape, want.Shape) && !asVector:
			return misshapen(t, want.Shape)
		case !t.decodable():
			return fault.Unsupported("tensor %s is of type %s", want.Name, t.Type)
		}
		delete(odd, want.Name)
	}
	for _, want := range c.config.derivedTensors() {
		if c.config.GGUFLayout() && !slices.Equal(tensors[want.Name].data, want.data) {
			return fault.Unsupported("tensor %s is missing or differs from the constants that llama.cpp's converter writes", want.Name)
		}
		delete(odd, want.Name)
	}
	spare := c.config.spareKeys()
	maps.DeleteFunc(odd, func(name string, _ Tensor) bool {
		b, inside := BlockOf(name)
		return spare[name] || inside && c.config.inMTP(b) || c.placeholder(name)
	})
	return c.oddTensors(slices.Collect(maps.Keys(odd)))
}
