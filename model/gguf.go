package model

import (
	"cmp"
	"fmt"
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
	if c.config, err = ggufConfig(g, byName(tensors)); err != nil {
		return err
	}
	if tensors, err = c.unrotate(g, tensors); err != nil {
		return err
	}
	if tensors, err = c.unfuse(tensors); err != nil {
		return err
	}
	var odd []string
	for _, t := range tensors {
		if module, ok := strings.CutSuffix(t.Name, scaleSuffix); ok && c.config.fromGGML(module+".weight") != "" {
			return fault.Unsupported("tensor %s: a matrix with a scale beside its blocks", t.Name)
		}
		name := c.config.fromGGML(t.Name)
		switch {
		case t.Name == ropeFreqs || endsInAny(t.Name, unreadGGUF):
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
	if err := c.finish(&tokenizer.GGUF{File: g, Rows: c.config.Vocab}); err != nil {
		return err
	}
	return c.oddTensors(odd)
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

// ropeFreqs is the tensor with a divisor for each rotary frequency.
const ropeFreqs = "rope_freqs.weight"

// ggufConfig reads the configuration from the metadata and from the set of tensors.
func ggufConfig(g *gguf.File, tensors map[string]Tensor) (Config, error) {
	arch, err := g.String("general.architecture", "")
	if err != nil {
		return Config{}, err
	}
	f := ggufFamily(arch)
	switch {
	case arch == "":
		return Config{}, fault.Malformed("there is no general.architecture")
	case f == nil:
		return Config{}, fault.Unsupported("architecture %q (want %s, or one of %s)", arch, GGUFDeci, familyNames())
	}
	return f.ggufConfig(g, tensors, false)
}

// ggufConfig is the function of that name for a file of the family, which may have experts and
// partly rotated heads only if it is listed.
func (f *family) ggufConfig(g *gguf.File, tensors map[string]Tensor, listed bool) (_ Config, err error) {
	arch := g.Metadata.String("general.architecture")
	has := func(name string) bool { _, ok := tensors[name]; return ok }
	c := Config{
		Arch:          f.name,
		TieEmbeddings: !has("output.weight"),
		QKNorm:        f.qkNorm,
		SortedMLPs:    g.Bool(ggufSortedMLPs, false),
		SortedHeads:   g.Bool(ggufSortedHeads, false),
	}
	m := ggufMeta{g: g, prefix: arch + ".", read: map[string]bool{}}
	c.Layers = m.uint("block_count", -1)
	c.Hidden = m.uint("embedding_length", -1)
	heads := 0
	if arch == GGUFDeci {
		heads = m.layers(&c, tensors)
	} else {
		if c.FFN = 1; !listed || g.Has(arch+".feed_forward_length") { // a mixture need not have it
			c.FFN = m.uint("feed_forward_length", -1)
		}
		c.Heads = m.uint("attention.head_count", -1)
		c.KVHeads = m.uint("attention.head_count_kv", c.Heads)
		heads = c.Heads
	}
	first := 0 // first layer with attention
	for c.Absent != nil && first < c.Layers-1 && c.Absent[2*first] {
		first++
	}
	c.QKVBias = f.qkvBias || has(fmt.Sprintf("blk.%d.attn_q.bias", first)) || has(fmt.Sprintf("blk.%d.%s.bias", first, fusedQKV))
	c.OutBias = has(fmt.Sprintf("blk.%d.attn_output.bias", first))
	c.MaxPositions = m.uint("context_length", -1)
	epsilon := "attention.layer_norm_rms_epsilon"
	if f.metadata != nil {
		f.metadata(&m, &c)
	}
	if c.LayerNorm {
		epsilon = "attention.layer_norm_epsilon"
	}
	c.NormEps = m.float(epsilon, 0)
	if theta := m.float("rope.freq_base", 10000); !c.LearnedPositions {
		c.RopeTheta = theta
	}
	c.SlidingWindow = m.uint("attention.sliding_window", 0)
	ratio := 0
	if heads > 0 {
		ratio = c.Hidden / heads
	}
	c.HeadDim = m.uint("attention.key_length", ratio)
	values, rotated := m.uint("attention.value_length", c.HeadDim), m.uint("rope.dimension_count", c.HeadDim)
	for _, key := range []string{"attention.key_length_swa", "attention.value_length_swa", "rope.dimension_count_swa"} {
		if n := m.uint(key, c.HeadDim); n != c.HeadDim && c.SlidingWindow > 0 {
			m.keep(fault.Unsupported("%s of %d beside heads of %d", m.prefix+key, n, c.HeadDim))
		}
	}
	experts := m.uint("expert_count", 0)
	scaling, factor := m.text("rope.scaling.type", "none"), m.float("rope.scaling.factor", 0)
	factor = m.float("rope.scale_linear", factor) // its old name
	if !g.Has(arch + "." + epsilon) {
		m.keep(fault.Malformed("metadata key %s.%s is missing", arch, epsilon))
	}
	attention := m.float("rope.scaling.attn_factor", 1)
	if m.err != nil {
		return Config{}, m.err
	}
	if err := m.checkKeys(); err != nil && c.Layers > 0 && c.Layers <= maxLayers { // else see Config.check
		return Config{}, err
	}
	if embedding, ok := tensors["token_embd.weight"]; ok {
		c.Vocab = embedding.Rows()
	} else {
		return Config{}, fault.Malformed("tensor token_embd.weight is missing")
	}
	switch {
	case experts > 0 && !listed:
		return Config{}, fault.Unsupported("mixture of experts")
	case values != c.HeadDim:
		return Config{}, fault.Unsupported("value heads of %d beside key heads of %d", values, c.HeadDim)
	case rotated != c.HeadDim && (!listed || rotated < 2):
		return Config{}, fault.Unsupported("rotary positions in %d of the %d dimensions of a head", rotated, c.HeadDim)
	case scaling != "yarn" && attention != 1:
		return Config{}, fault.Unsupported("rope scaling of type %q with the attention factor %v", scaling, attention)
	}
	if rotated != c.HeadDim {
		c.RotaryDim = rotated
	}
	if scaling == "yarn" {
		c.RopeScaling, err = m.yarn(factor, c.MaxPositions, tensors)
		c.extendPositions()
	} else {
		c.RopeScaling, err = ggufScaling(scaling, factor, tensors)
	}
	if err != nil {
		return Config{}, err
	}
	return c, c.check()
}

// ggufScaling returns the scaling of the rotary frequencies: linear if the metadata say so,
// otherwise by the factors in tensor rope_freqs.weight.
func ggufScaling(kind string, factor float64, tensors map[string]Tensor) (*RopeScaling, error) {
	freqs, ok := tensors[ropeFreqs]
	for name := range tensors {
		if strings.HasPrefix(name, "rope_factors_") {
			return nil, fault.Unsupported("rope scaling by tensor %s", name)
		}
	}
	switch {
	case kind != "none" && kind != "linear":
		return nil, fault.Unsupported("rope scaling of type %q (linear and yarn are supported, and tensor rope_freqs.weight)", kind)
	case kind == "linear" && ok:
		return nil, fault.Unsupported("linear rope scaling together with tensor rope_freqs.weight")
	case kind == "linear" || factor > 0 && factor != 1:
		return &RopeScaling{Type: "linear", Factor: factor}, nil
	case ok && freqs.Type != "F32":
		return nil, fault.Malformed("tensor rope_freqs.weight is of type %s, want F32", freqs.Type)
	case ok && (len(freqs.Shape) != 1 || freqs.Cols() > maxWidth):
		return nil, fault.Malformed("tensor rope_freqs.weight has shape %v", freqs.Shape)
	case ok:
		s := &RopeScaling{Type: "factors", Factors: make([]float32, freqs.Cols())}
		freqs.DecodeRows(0, 1, s.Factors)
		return s, nil
	}
	return nil, nil
}

// yarn reads the keys of YaRN. positions is the default of the original ones.
func (m *ggufMeta) yarn(factor float64, positions int, tensors map[string]Tensor) (*RopeScaling, error) {
	if _, ok := tensors[ropeFreqs]; ok {
		return nil, fault.Unsupported("yarn rope scaling together with tensor %s", ropeFreqs)
	}
	s := &RopeScaling{
		Type: "yarn", Factor: factor, OriginalMaxPositions: m.uint("rope.scaling.original_context_length", positions),
		BetaFast: m.float("rope.scaling.yarn_beta_fast", 32), BetaSlow: m.float("rope.scaling.yarn_beta_slow", 1),
		Fractional: !m.g.Bool(m.prefix+"rope.scaling.yarn_truncate", true),
	}
	s.Attention = yarnAttention(factor, 1) * m.float("rope.scaling.attn_factor", 1)
	return s, m.err
}

// ggufMeta reads metadata of an architecture, and records the first error and which keys were read.
// A negative default means that the key is required.
type ggufMeta struct {
	g      *gguf.File
	prefix string
	read   map[string]bool
	err    error
}

func (m *ggufMeta) uint(key string, def int) int {
	m.read[key] = true
	n, err := m.g.Int(m.prefix+key, def)
	if err == nil && n < 0 {
		err = fault.Malformed("metadata key %s is missing", m.prefix+key)
	}
	m.keep(err)
	return n
}

func (m *ggufMeta) float(key string, def float64) float64 {
	m.read[key] = true
	x, err := m.g.Float(m.prefix+key, def)
	m.keep(err)
	return x
}

func (m *ggufMeta) text(key, def string) string {
	m.read[key] = true
	s, err := m.g.String(m.prefix+key, def)
	m.keep(err)
	return s
}

func (m *ggufMeta) keep(err error) { m.err = cmp.Or(m.err, err) }
