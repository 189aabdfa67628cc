package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

// converter collects the keys and tensors of a GGUF file. It keeps the first error and goes on with
// placeholders, so that the description of a family is a plain list.
type converter struct {
	Config   // the numbers that all families have
	family   *conversion
	settings []byte // config.json of the text model
	json     configJSON
	members  map[string]bool   // of config.json that the family has read
	stored   map[string]Tensor // of the folder; nil: only config.json is known
	unused   map[string]Tensor // stored tensors that were not taken yet
	columns  map[string]int    // the last dimension of each tensor that was asked for

	meta gguf.Metadata
	made []Tensor

	keys    map[string]any    // what set was given
	origins map[string]Tensor // what put was given, by the name in the file
	exact   bool              // all matrices are F32, since some must be: see needsFloat32

	lost []string // see Checkpoint.Warnings
	err  error
}

// maxExperts limits the experts of a block, like maxLayers.
const maxExperts = 1 << 12

// read fills a struct from config.json. Absent members and nulls keep their values.
func (v *converter) read(members any) {
	if err := json.Unmarshal(v.settings, members); err != nil {
		v.fail(fault.Malformed("%v", err))
	}
	for _, field := range reflect.VisibleFields(reflect.TypeOf(members).Elem()) {
		v.members[field.Tag.Get("json")] = true
	}
}

func (v *converter) fail(err error) { v.err = cmp.Or(v.err, err) }

// refuseIf fails if config.json asks for arithmetic that llama.cpp does not have for the family.
// Its converter would write a file of another model.
func (v *converter) refuseIf(asked bool, format string, args ...any) {
	if asked {
		v.fail(advise(fault.Unsupported("%s, which architecture %s of llama.cpp does not implement", fmt.Sprintf(format, args...), v.family.gguf),
			"GGUF cannot represent this model; correct config.json if it is wrong"))
	}
}

// within returns the member n of config.json. Unless it is in [least, most], it fails and returns
// least.
func (v *converter) within(member string, n, least, most int) int {
	if n < least || n > most {
		v.fail(fault.Malformed("%s is %d, want %d to %d", member, n, least, most))
		return least
	}
	return n
}

// set sets a key of the architecture. An int is stored as uint32, and a float64 as float32.
func (v *converter) set(key string, value any) {
	v.keys[key] = value
	switch x := value.(type) {
	case int:
		value = uint32(x)
	case float64:
		value = float32(x)
	}
	v.meta.Set(v.family.gguf+"."+key, value)
}

// commonKeys sets the keys that every family has.
func (v *converter) commonKeys() {
	v.meta.Set("general.architecture", v.family.gguf)
	v.set("block_count", v.Layers)
	v.set("context_length", v.MaxPositions)
	v.set("embedding_length", v.Hidden)
	if v.json.FFN > 0 {
		v.set("feed_forward_length", v.FFN)
	}
	v.set("attention.head_count", v.Heads)
	v.set("attention.head_count_kv", v.KVHeads)
	v.set("attention.key_length", v.HeadDim)
	v.set("attention.value_length", v.HeadDim)
	v.set("attention.layer_norm_rms_epsilon", v.NormEps)
	v.set("rope.freq_base", v.RopeTheta)
	v.writeRopeScaling(v.set)
}

// wholeRotary sets the keys of a family that rotates whole heads.
func (v *converter) wholeRotary() {
	v.refuseIf(v.json.rotated(1) != 1, "partial_rotary_factor")
	v.set("rope.dimension_count", v.HeadDim)
}

// mixture sets the keys of a mixture of experts, given the defaults of transformers, and returns
// the number of experts in a block.
func (v *converter) mixture(count, used int) int {
	count = v.within("the number of experts", or(v.json.LocalExperts, or(v.json.Experts, count)), 1, maxExperts)
	v.set("expert_count", count)
	v.set("expert_used_count", v.within("the number of experts per token", or(v.json.ExpertsUsed, used), 1, count))
	return count
}

// has reports whether the folder is known to have a tensor.
func (v *converter) has(name string) bool { return v.stored[name].Name != "" }

// take returns a tensor of the folder, which must have the shape.
func (v *converter) take(name string, shape ...int) Tensor {
	t, ok := v.stored[name]
	delete(v.unused, name)
	v.columns[name] = shape[len(shape)-1]
	switch {
	case v.stored == nil:
	case !ok:
		v.fail(missingIn(v.stored, name, name == "lm_head.weight"))
	case !t.decodable():
		v.fail(advise(fault.Unsupported("tensor %s is of type %s", name, t.Type), giveOriginal))
	case !slices.Equal(t.Shape, shape):
		v.fail(misshapenIn(t, shape, name == "model.embed_tokens.weight"))
	default:
		return t
	}
	return placeholderOf(shape...)
}

// placeholderOf returns a tensor without weights.
func placeholderOf(shape ...int) Tensor { return Tensor{Shape: shape, kind: packed.BF16} }

// put adds a tensor to the file. It keeps the type of its numbers; quantized ones become BF16.
func (v *converter) put(name string, t Tensor) {
	v.origins[name] = t
	if _, ok := t.compressed.(*assembled); !ok && t.compressed != nil {
		t = assemble(t.Shape, t).tensor()
	}
	if v.exact && len(t.Shape) > 1 { // among others, a matrix in F32 would not count as one: see listedConfig
		t = t.inF32()
	}
	t.Name = name
	v.made = append(v.made, t)
}

// putF32 adds a tensor that llama.cpp wants in float32: a vector, a router or a convolution.
func (v *converter) putF32(name string, t Tensor) { v.put(name, t.inF32()) }

// embedding adds the embeddings and, unless they are the head too, the head.
func (v *converter) embedding() {
	embedding := v.take("model.embed_tokens.weight", v.Vocab, v.Hidden)
	v.put(ggmlEmbedding+weightSuffix, embedding)
	if v.TieEmbeddings && !v.has("lm_head.weight") {
		return
	}
	// As for the other families, weights that differ count and not tie_word_embeddings.
	if head := v.take("lm_head.weight", v.Vocab, v.Hidden); !v.TieEmbeddings || v.err != nil || !head.equal(embedding) {
		v.put(ggmlHead+weightSuffix, head)
	}
}

// scope is a converter for the tensors whose names have a prefix in the folder and another in the
// file.
type scope struct {
	*converter
	from, to string
	normBias float32 // added to the weights of norms
}

// outside returns the scope of the tensors outside the blocks.
func (v *converter) outside() scope { return scope{converter: v, from: "model."} }

// block returns the scope of a block.
func (v *converter) block(b int) scope {
	return scope{converter: v, from: fmt.Sprintf("model.layers.%d.", b), to: fmt.Sprintf("blk.%d.", b)}
}

func (s scope) has(name string) bool                  { return s.converter.has(s.from + name) }
func (s scope) take(name string, shape ...int) Tensor { return s.converter.take(s.from+name, shape...) }
func (s scope) put(name string, t Tensor)             { s.converter.put(s.to+name, t) }
func (s scope) putF32(name string, t Tensor)          { s.converter.putF32(s.to+name, t) }

// matrix copies the weights of a module.
func (s scope) matrix(to, from string, shape ...int) {
	s.put(to+weightSuffix, s.take(from+weightSuffix, shape...))
}

// norm copies the weights of a norm.
func (s scope) norm(to, from string, n int) {
	t := s.take(from+weightSuffix, n)
	if bias := s.normBias; bias != 0 {
		t = t.mapped(func(x float32) float32 { return x + bias })
	}
	s.putF32(to+weightSuffix, t)
}

// mlp copies a gated MLP. Its names in the file end in suffix.
func (s scope) mlp(suffix, from string, width int) {
	s.matrix("ffn_gate"+suffix, from+".gate_proj", width, s.Hidden)
	s.matrix("ffn_up"+suffix, from+".up_proj", width, s.Hidden)
	s.matrix("ffn_down"+suffix, from+".down_proj", s.Hidden, width)
}

// pairedAttention copies Llama's attention, whose queries and keys are in rotary pairs in GGUF.
func (s scope) pairedAttention() {
	paired := s.PairedRows(s.name(0, ggmlRoles[Q]))
	q, kv := s.Heads*s.HeadDim, s.KVHeads*s.HeadDim
	s.put("attn_q.weight", s.take("self_attn.q_proj.weight", q, s.Hidden).withRows(paired))
	s.put("attn_k.weight", s.take("self_attn.k_proj.weight", kv, s.Hidden).withRows(paired))
	s.matrix("attn_v", "self_attn.v_proj", kv, s.Hidden)
	s.matrix("attn_output", "self_attn.o_proj", s.Hidden, q)
}

// normedAttention copies Qwen3's attention. Each head has so many times its width in q_proj.
func (s scope) normedAttention(times int) {
	q, kv := s.Heads*s.HeadDim, s.KVHeads*s.HeadDim
	s.matrix("attn_q", "self_attn.q_proj", times*q, s.Hidden)
	s.matrix("attn_k", "self_attn.k_proj", kv, s.Hidden)
	s.matrix("attn_v", "self_attn.v_proj", kv, s.Hidden)
	s.matrix("attn_output", "self_attn.o_proj", s.Hidden, q)
	s.norm("attn_q_norm", "self_attn.q_norm", s.HeadDim)
	s.norm("attn_k_norm", "self_attn.k_norm", s.HeadDim)
}

// projections are the usual names of an expert's gate, up and down matrices.
var projections = [3]string{"gate_proj", "up_proj", "down_proj"}

// experts copies the experts of a module as three stacks. transformers stores either each expert's
// matrices under the given names, or two stacks.
func (s scope) experts(module string, each [3]string, count, width int) {
	if s.stored == nil || s.has(module+".gate_up_proj") {
		s.fusedExperts(module+".gate_up_proj", module+".down_proj", count, width)
		return
	}
	s.put("ffn_gate_exps.weight", s.stack(module, each[0], count, width, s.Hidden))
	s.put("ffn_up_exps.weight", s.stack(module, each[1], count, width, s.Hidden))
	s.put("ffn_down_exps.weight", s.stack(module, each[2], count, s.Hidden, width))
}

// stack returns one matrix of every expert as a tensor [count, rows, cols].
func (s scope) stack(module, matrix string, count, rows, cols int) Tensor {
	var all []Tensor
	for e := 0; e < count && s.err == nil; e++ {
		all = append(all, s.take(fmt.Sprintf("%s.%d.%s.weight", module, e, matrix), rows, cols))
	}
	if s.err != nil {
		return placeholderOf(count, rows, cols)
	}
	return assemble([]int{count, rows, cols}, all...).tensor()
}

// fusedExperts copies experts from two stacks. In the first, each expert's gate precedes its up.
func (s scope) fusedExperts(gateUp, down string, count, width int) {
	both := s.take(gateUp, count, 2*width, s.Hidden)
	for half, name := range []string{"ffn_gate_exps.weight", "ffn_up_exps.weight"} {
		a := assemble([]int{count, width, s.Hidden}, both)
		a.row = func(r int) int { return (r/width*2+half)*width + r%width }
		s.put(name, a.tensor())
	}
	s.put("ffn_down_exps.weight", s.take(down, count, s.Hidden, width))
}

// fullLayers reports for each layer whether it has full attention; the others are of the type
// other. Without layer_types, every layer whose number is a multiple of interval has.
func (v *converter) fullLayers(other string, interval int) []bool {
	full, types := make([]bool, v.Layers), v.json.LayerTypes
	if types != nil && len(types) != v.Layers {
		v.fail(fault.Malformed("layer_types has %d entries for %d layers", len(types), v.Layers))
		return full
	}
	for b := range full {
		if full[b] = (b+1)%interval == 0; types != nil {
			full[b] = types[b] == "full_attention"
			v.refuseIf(!full[b] && types[b] != other, "a layer of type %q", types[b])
		}
	}
	return full
}
