package model

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

// converter turns the stored tensors of a checkpoint into the model's, by its family's table.
type converter struct {
	Config
	stored map[string]Tensor // nil if only config.json is known
	unused map[string]Tensor
	exact  bool // All matrices are float32, since some must be: see needsFloat32.
	lost   []string
}

// convert replaces the stored tensors of a checkpoint by the model's. If there are none, it only
// completes the configuration. After an error the stored tensors are still there.
func (c *Checkpoint) convert() error {
	v := converter{Config: c.config, stored: c.tensors, unused: maps.Clone(c.tensors)}
	for _, t := range c.tensors {
		a, stack := t.compressed.(*assembled) // of gate and up
		v.exact = v.exact || t.needsFloat32() || stack && len(t.Shape) == 3 && a.kind == packed.F32
	}
	var made []Tensor
	spare := v.spareKeys()
	for _, spec := range append(v.required(), v.idleTensors()...) {
		r, found := v.find(spec.Name)
		if !found && spare[spec.Name] {
			continue
		}
		t, err := v.read(spec, r, found)
		if err != nil {
			return err
		}
		t.Name = spec.Name
		made = append(made, t)
	}
	maps.DeleteFunc(v.unused, func(name string, _ Tensor) bool { return endsInAny(name, unread) || name == Head+weightSuffix })
	if err := c.leaveOutExtras(slices.Sorted(maps.Keys(v.unused))); err != nil {
		return err
	}
	c.stored, c.tensors, c.lost = c.tensors, byName(made), append(c.lost, v.lost...)
	if !v.GGUFLayout() {
		return nil
	}
	return c.describeGGUF(made)
}

// find returns the row by which the checkpoint stores a tensor, or else the usual row and false.
func (v *converter) find(name string) (tensorRow, bool) {
	rows, _ := v.rowsOf(name)
	for _, r := range rows {
		if v.stored[strings.Replace(r.checkpoint, "*", "0", 1)].Name != "" {
			return r, true
		}
	}
	return rows[0], false
}

// read returns a tensor of the model. In the GGUF layout it has the type that llama.cpp's converter
// gives it.
func (v *converter) read(spec TensorSpec, r tensorRow, found bool) (Tensor, error) {
	t := Tensor{Shape: spec.Shape, kind: packed.BF16}
	switch {
	case v.stored == nil:
	case !found && r.buffer:
		t = vectorOf(slices.Repeat([]float32{1}, spec.Shape[0]))
		v.lost = []string{fmt.Sprintf("the checkpoint lacks %s tensors, so they count as 1, as in transformers: "+
			"if the base model has other values, copy them from there", path.Ext(r.checkpoint)[1:])}
	default:
		sources, err := v.take(spec, r)
		if err != nil {
			return t, err
		}
		t = r.read(v.Config, spec.Shape, sources)
	}
	if !v.GGUFLayout() {
		return t, nil
	}
	if v.exact || r.f32 || len(t.Shape) == 1 {
		return t.inF32(), nil
	}
	if _, ok := t.compressed.(*assembled); !ok && t.compressed != nil {
		return assemble(t.Shape, t).tensor(), nil
	}
	return t, nil
}

// take returns the stored tensors that hold a tensor of the model, and checks their shapes.
func (v *converter) take(spec TensorSpec, r tensorRow) (sources []Tensor, _ error) {
	names, shape := r.stored(spec.Shape)
	for _, name := range names {
		t, ok := v.stored[name]
		delete(v.unused, name)
		swapped := len(shape) == 3 && shape[1] != shape[2] && slices.Equal(t.Shape, []int{shape[0], shape[2], shape[1]})
		swapped = swapped && v.family().transposedExperts
		if (swapped || r.transposed && len(t.Shape) == 2) && t.kind.Known() { // Quantized matrices are stored row by row.
			t = t.transpose()
		}
		switch {
		case !ok:
			return nil, missingIn(name, r.gguf == ggmlHead)
		case !t.decodable(): // before the shape, which packing changes
			return nil, advise(fault.Unsupported("tensor %s is of type %s", name, t.Type), giveOriginal)
		case swapped && !slices.Equal(t.Shape, shape):
			return nil, advise(fault.Unsupported("tensor %s has transposed experts of type %s", name, t.Type), giveOriginal)
		case !slices.Equal(t.Shape, shape):
			return nil, misshapenIn(t, shape, r.gguf == ggmlEmbedding)
		}
		sources = append(sources, t)
	}
	return sources, nil
}

// describeGGUF gives a checkpoint the keys and the table of tensors that its GGUF file has.
func (c *Checkpoint) describeGGUF(tensors []Tensor) error {
	places := map[string][]int{ggmlEmbedding + weightSuffix: {-3}, ggmlHead + weightSuffix: {-2}, ropeFreqs: {-1}}
	for _, t := range c.config.derivedTensors() {
		tensors, c.tensors[t.Name] = append(tensors, t), t
	}
	for _, t := range tensors {
		block, inside := BlockOf(t.Name)
		if !inside {
			block = c.config.Layers
		}
		_, place := c.config.rowsOf(t.Name)
		places[t.Name] = append(places[t.Name], block, place)
	}
	slices.SortStableFunc(tensors, func(a, b Tensor) int { return slices.Compare(places[a.Name], places[b.Name]) })

	var meta gguf.Metadata
	meta.Set("general.architecture", c.config.Arch)
	c.config.WriteGGUF(&meta, c.config.Arch)
	g, err := gguf.Parse(gguf.Header(meta, nil))
	if err != nil {
		return err
	}
	for _, t := range tensors {
		g.Tensors = append(g.Tensors, gguf.Tensor{Name: t.Name, Shape: t.Shape, Type: t.storedAs(), Data: t.data})
	}
	c.parts = []*gguf.File{g}
	return c.config.setTable(g)
}
