package model

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/internal/ordered"
)

// ForCheckpoint is like [Config.Reduced] for a Hugging Face checkpoint, which cannot omit a single
// sub-block. complete is the smaller model with its absent sub-blocks, and with its tensors in
// forward order. It also fails if layers differ in width where config.json cannot say so.
func (c Config) ForCheckpoint(v Variant) (r Reduced, complete Config, err error) {
	r, err = c.Reduced(v)
	if err == nil && c.family().endsInFull && r.Config.Window(r.Config.Layers-1) > 0 {
		r, err = c.reduced(v, c.Layers-1)
	}
	if err != nil {
		return r, complete, err
	}
	complete = r.Config
	complete.Absent = nil
	if complete.MTPLayers > 0 {
		complete.Absent = perLayer(2*complete.Layers, func(i int) bool { return complete.inMTP(i / 2) })
	}
	if c.family().layerWidths {
		complete.SetWidths(perLayer(complete.Layers, r.completeWidth))
	} else if complete.Widths != nil {
		err = fmt.Errorf("%s: transformers and vLLM need one width for all layers; try --format gguf", complete.WidthDifference(r.Blocks))
	}
	return r, complete.withPlainTable(), err
}

// completeWidth returns the width of a block. An absent sub-block is as wide as the remaining ones
// that had its width in the source.
func (r Reduced) completeWidth(block int) Width {
	was := r.source.Width(r.Blocks[block])
	w := was
	for _, b := range append(perLayer(len(r.Blocks), func(b int) int { return b }), block) { // Its own width wins.
		before, now := r.source.Width(r.Blocks[b]), r.Config.Width(b)
		if r.Config.Has(b, Attention) && before.KVHeads == was.KVHeads {
			w.Heads, w.KVHeads = now.Heads, now.KVHeads
		}
		if r.Config.Has(b, MLP) && before.FFN == was.FFN {
			w.FFN = now.FFN
		}
	}
	return w
}

// withPlainTable returns the configuration with only the tensors that predictions and MTP heads need.
func (c Config) withPlainTable() Config {
	if c.table == nil {
		return c
	}
	mtp, spare := c, c.spareKeys()
	mtp.SharedKVLayers, mtp.table = 0, nil
	own := &table{tensors: append(c.required(), mtp.idleTensors()...)}
	own.matrices = slices.DeleteFunc(c.Matrices(), func(m Module) bool { return spare[m.Name] })
	c.table = own
	return c
}

// exactKey marks a quantized checkpoint whose weights must be decoded to float32 to be the ones that
// were evaluated. Those of other programs are decoded to bfloat16, as by llama.cpp's converter.
const exactKey = "paretopress_exact"

// CheckpointJSON returns the config.json of the text model for transformers or for vLLM. That is o
// itself if o already describes it. Errors are those of [Config.JSON].
func (c Config) CheckpointJSON(o ordered.Object, vllm bool) (_ ordered.Object, err error) {
	o = slices.Clone(o)
	for _, key := range []string{exactKey, deepstackKey, "auto_map"} { // The code that auto_map names is not copied.
		o.Remove(key)
	}
	if string(o.Get("use_bidirectional_attention")) == `"vision"` {
		o.Remove("use_bidirectional_attention")
	}
	f := c.family()
	c.Arch = cmp.Or(f.textFamily, f).arch()
	if c.family().units == tensorNames && o.Get("quantization_config") != nil {
		o.Set(exactKey, true)
	}
	if !c.describedBy(o) {
		o, err = c.UpdatedJSON(o)
	}
	if s := c.RopeScaling; s != nil && s.QueryGrowth != 0 { // vLLM ignores it in rope_parameters.
		o.Set("llama_4_scaling", map[string]any{"beta": float32(s.QueryGrowth), "original_max_position_embeddings": s.OriginalMaxPositions})
	}
	switch {
	case f.container == nil:
	case vllm:
		o.Set("architectures", []string{f.container.vllmClass})
	default:
		o = f.container.wrap(o, f.types[0])
	}
	return o, err
}

// describedBy reports whether a config.json names the text model and has its parameters.
func (c Config) describedBy(o ordered.Object) bool {
	data, err := o.File()
	multimodal := bytes.Contains(o.Get("architectures"), []byte("ForConditionalGeneration"))
	if err != nil || multimodal || string(o.Get("model_type")) != strconv.Quote(c.family().textType()) {
		return false
	}
	read, err := readConfig(data, nil)
	if err != nil {
		return false
	}
	got, gotErr := read.JSON()
	want, wantErr := c.JSON()
	return reflect.DeepEqual(got, want) && (gotErr == nil) == (wantErr == nil)
}

// container describes the multimodal model of a family whose text model has no class of its own in
// transformers. An export has the smallest possible vision encoder, with zeros as its weights.
type container struct {
	settings  string // the keys of config.json beside text_config
	tensors   func(Config) []TensorSpec
	vllmClass string // of the text model
}

func (c *container) wrap(text ordered.Object, modelType string) ordered.Object {
	outer, _ := ordered.Parse([]byte(c.settings)) // It is a constant.
	if q := text.Get("quantization_config"); q != nil {
		outer.Set("quantization_config", q)
		text.Remove("quantization_config")
	}
	return append(nestText(text, modelType), outer...)
}
