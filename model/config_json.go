package model

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/purpose"
)

// configJSON is the part of config.json that determines the computation of a model. Pointers
// distinguish members that are absent or null from zeros.
type configJSON struct {
	Architectures []string `json:"architectures"`
	ModelType     string   `json:"model_type"`
	HiddenAct     *string  `json:"hidden_act"`

	Layers       int      `json:"num_hidden_layers"`
	Hidden       int      `json:"hidden_size"`
	Heads        int      `json:"num_attention_heads"`
	KVHeads      optional `json:"num_key_value_heads"`
	HeadDim      optional `json:"head_dim"`
	FFN          int      `json:"intermediate_size"`
	Vocab        int      `json:"vocab_size"`
	MaxPositions *int     `json:"max_position_embeddings"`

	NormEps        *float64  `json:"rms_norm_eps"`
	RopeTheta      *float64  `json:"rope_theta"`
	RopeScaling    *ropeJSON `json:"rope_scaling"`
	RopeParameters *ropeJSON `json:"rope_parameters"` // transformers 5: both of the above
	PartialRotary  *float64  `json:"partial_rotary_factor"`
	OriginalMax    *int      `json:"original_max_position_embeddings"`

	Tie           bool `json:"tie_word_embeddings"`
	AttentionBias bool `json:"attention_bias"`
	MLPBias       bool `json:"mlp_bias"`

	UseSliding    bool     `json:"use_sliding_window"`
	SlidingWindow optional `json:"sliding_window"`
	WindowLayers  *int     `json:"max_window_layers"`
	LayerTypes    []string `json:"layer_types"`

	SortedMLPs  bool `json:"sorted_mlps"` // of this program, like the next: see Config
	SortedHeads bool `json:"sorted_heads"`

	Quantization json.RawMessage `json:"quantization_config"`
	Experts      *int            `json:"num_experts"`
	LocalExperts *int            `json:"num_local_experts"`
	ExpertsUsed  *int            `json:"num_experts_per_tok"`
	ExpertFFN    int             `json:"moe_intermediate_size"`
}

// optional is a number whose absence and null have different meanings.
type optional struct {
	value       int
	given, null bool
}

func (o *optional) UnmarshalJSON(b []byte) error {
	o.given, o.null = true, string(b) == "null"
	return json.Unmarshal(b, &o.value)
}

// or returns the number, or the given defaults if it is absent or null.
func (o optional) or(absent, null int) int {
	switch {
	case !o.given:
		return absent
	case o.null:
		return null
	}
	return o.value
}

// ParseConfig parses a config.json. Absent members have the defaults of Hugging Face transformers
// for the model type. Of a family that only [OpenAny] opens, the result is [Config.Listed].
func ParseConfig(data []byte) (Config, error) {
	j, c, err := parseConfig(data)
	if err == nil {
		_, err = parseQuantization(j.Quantization)
		err = adviseQuantized(err)
	}
	if err != nil {
		return Config{}, err
	}
	return c, nil
}

// parseConfig is ParseConfig without regard to how the weights are stored.
func parseConfig(data []byte) (j configJSON, _ Config, _ error) {
	data, _ = textConfig(data)
	if f := conversionOf(data); f != nil {
		return f.parse(data)
	}
	if err := json.Unmarshal(data, &j); err != nil {
		return j, Config{}, fault.Malformed("%v", err)
	}
	if err := j.supported(); err != nil {
		return j, Config{}, err
	}
	if parse := familyOf(j.ModelType).parse; parse != nil {
		c, err := parse(data)
		return j, c, err
	}
	f := familyOf(j.ModelType)
	c, err := j.sizes(f.kvHeads, f.headDim, f.positions, 1e-6, 10000)
	if err != nil {
		return j, Config{}, err
	}
	c.SortedMLPs, c.SortedHeads, c.QKVBias, c.QKNorm = j.SortedMLPs, j.SortedHeads, f.qkvBias, f.qkNorm
	if err := f.read(&j, &c); err != nil {
		return j, Config{}, err
	}
	return j, c, c.check()
}

// sizes reads the members that all families share, given a family's defaults. The first two may be
// 0: see family.
func (j *configJSON) sizes(kvHeads, headDim, positions int, normEps, ropeTheta float64) (Config, error) {
	if j.Heads < 1 || j.Hidden < 1 {
		return Config{}, fault.Malformed("hidden_size is %d and num_attention_heads %d", j.Hidden, j.Heads)
	}
	ratio := j.Hidden / j.Heads
	c := Config{
		Arch: j.ModelType, Layers: j.Layers, Hidden: j.Hidden, Heads: j.Heads, FFN: j.FFN, Vocab: j.Vocab,
		KVHeads: j.KVHeads.or(cmp.Or(kvHeads, j.Heads), j.Heads), HeadDim: j.HeadDim.or(cmp.Or(headDim, ratio), ratio),
		MaxPositions: or(j.MaxPositions, positions), NormEps: or(j.NormEps, normEps), RopeTheta: or(j.RopeTheta, ropeTheta), TieEmbeddings: j.Tie,
	}
	err := j.rope(&c)
	return c, err
}

// hasClass reports whether config.json names one of the classes. FSDP puts its name before the
// class, early checkpoints spell LLaMA, and an extracted text model may keep the outer class.
func (j *configJSON) hasClass(classes ...string) bool {
	return slices.ContainsFunc(j.Architectures, func(name string) bool {
		name = strings.Replace(strings.TrimPrefix(name, "FSDP"), "ForConditionalGeneration", "ForCausalLM", 1)
		return slices.ContainsFunc(classes, func(class string) bool { return strings.EqualFold(class, name) })
	})
}

// wrongClass is the refusal of a model that does not write text.
func wrongClass(class, want string) error {
	if strings.HasSuffix(class, "Model") && !strings.Contains(class, "Head") {
		return purpose.Headless(class, want)
	}
	return advise(fault.Unsupported("model class %q (want %s)", class, want),
		"if AutoModelForCausalLM of transformers loads the model without custom code, set architectures to [%q] in config.json", want)
}

// supported returns an error if the model requires something that this package does not support.
func (j *configJSON) supported() error {
	f := familyOf(j.ModelType)
	switch {
	case j.ModelType == "":
		return fault.Malformed("there is no model_type")
	case f == nil:
		return fault.Unsupported("architecture %q (want one of %s)", j.ModelType, familyNames(conversions...))
	case len(j.Architectures) > 0 && !j.hasClass(f.class):
		return wrongClass(j.Architectures[0], f.class)
	case or(j.Experts, 0) > 0 || or(j.LocalExperts, 0) > 0:
		return fault.Unsupported("mixture of experts")
	case or(j.HiddenAct, "silu") != "silu":
		return fault.Unsupported("hidden_act %q (want silu)", *j.HiddenAct)
	case or(j.PartialRotary, 1) != 1 || j.rotated(1) != 1:
		return fault.Unsupported("partial_rotary_factor")
	}
	return nil
}

// or returns *p, or def if p is nil.
func or[T any](p *T, def T) T {
	if p == nil {
		return def
	}
	return *p
}

// CheckConfig returns the error with which [OpenAny] would refuse a folder for its config.json.
func CheckConfig(data []byte) error {
	text, err := (&file{name: "config.json", data: data}).text()
	if err == nil {
		files := map[string][]byte{"config.json": text}
		err = purpose.CheckFiles("", func(name string) []byte { return files[name] })
	}
	if err == nil {
		_, err = ParseConfig(text)
	}
	return adviseFolder(err, "FOLDER")
}
