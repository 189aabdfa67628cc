package model

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

// conversions lists the families that are described well enough to be converted to GGUF, each in a
// file of its own. A folder of one opens as the file that llama.cpp's converter would write: the
// same tensors and units, computed from the folder's when they are read.
var conversions = []*conversion{&graniteMoE, &mixtral, &qwen3MoE, &qwen35, &qwen35MoE, &gemma4}

// conversion describes how the folders of a family become GGUF files.
type conversion struct {
	names   []string // model_type in config.json, the usual one first
	classes []string // in transformers
	gguf    string   // general.architecture
	mtp     bool     // its GGUF files can hold a head for multi-token prediction

	// Defaults of transformers for members absent from config.json.
	kvHeads   int // 0: as many as there are query heads
	headDim   int // 0: the hidden size divided by the number of heads
	positions int
	normEps   float64
	ropeTheta float64
	tied      bool

	// describe adds the keys and tensors that are particular to the family.
	describe func(v *converter)
}

// conversionOf returns the family of a config.json, or nil if it has no conversion.
func conversionOf(config []byte) *conversion {
	var j struct {
		ModelType string `json:"model_type"`
	}
	_ = json.Unmarshal(config, &j) // the parser of the other families reports it
	for _, f := range conversions {
		if slices.Contains(f.names, j.ModelType) {
			return f
		}
	}
	return nil
}

// run converts a model. If stored is nil, it only lists the tensors that config.json implies.
func (f *conversion) run(config []byte, stored map[string]Tensor) (*converter, error) {
	v := &converter{family: f, settings: config, stored: stored, unused: maps.Clone(stored), members: map[string]bool{}, keys: map[string]any{}, origins: map[string]Tensor{}}
	v.columns = map[string]int{}
	for _, t := range stored {
		a, stack := t.compressed.(*assembled) // of gate and up
		v.exact = v.exact || t.needsFloat32() || stack && len(t.Shape) == 3 && a.kind == packed.F32
	}
	v.json.Tie = f.tied
	if v.read(&v.json); v.err != nil {
		return nil, v.err
	}
	j := &v.json
	switch {
	case len(j.Architectures) > 0 && !j.hasClass(f.classes...):
		return nil, wrongClass(j.Architectures[0], f.classes[0])
	case or(j.HiddenAct, "silu") != "silu":
		return nil, fault.Unsupported("hidden_act %q (want silu)", *j.HiddenAct)
	case j.AttentionBias || j.MLPBias:
		return nil, fault.Unsupported("attention_bias or mlp_bias in architecture %s", j.ModelType)
	}
	var err error
	if v.Config, err = j.sizes(f.kvHeads, f.headDim, f.positions, f.normEps, f.ropeTheta); err != nil {
		return nil, err
	}
	if v.FFN == 0 { // a mixture need not have a dense MLP
		v.FFN = j.ExpertFFN
	}
	if err := v.check(); err != nil {
		return nil, err
	}
	if v.RopeFactors() != nil {
		return nil, fault.Unsupported("rope scaling of type %q in architecture %s", v.RopeScaling.Type, j.ModelType)
	}
	v.commonKeys()
	v.embedding()
	f.describe(v)
	v.checkMembers()
	return v, v.err
}

// config returns the configuration of the converted model, and its file without the tensors' data.
func (v *converter) config() (Config, *gguf.File, error) {
	g, err := gguf.Parse(gguf.Header(v.meta, nil))
	if err != nil {
		return Config{}, nil, err
	}
	for _, t := range v.made {
		g.Tensors = append(g.Tensors, gguf.Tensor{Name: t.Name, Shape: t.Shape, Type: t.storedAs(), Data: t.data})
	}
	c, err := listedConfig(g)
	return c, g, err
}

// parse returns the configuration that a config.json implies.
func (f *conversion) parse(config []byte) (configJSON, Config, error) {
	v, err := f.run(config, nil)
	if err != nil {
		return configJSON{}, Config{}, err
	}
	c, _, err := v.config()
	return v.json, c, err
}

// convertAll converts the tensors of a folder, and checks those that have no place in the model.
func (c *Checkpoint) convertAll(f *conversion, config []byte) (*converter, error) {
	v, err := f.run(config, c.tensors)
	if err != nil {
		return nil, err
	}
	if layer := fmt.Sprintf("model.layers.%d.input_layernorm.weight", v.Layers); v.unused[layer].Name != "" {
		return nil, advise(fault.Unsupported("num_hidden_layers is %d, but the file has more layers (tensor %s)", v.Layers, layer), "correct it in config.json")
	}
	maps.DeleteFunc(v.unused, func(name string, _ Tensor) bool { return endsInAny(name, unread) })
	odd := slices.Sorted(maps.Keys(v.unused))
	if i := slices.IndexFunc(odd, mtpTensor.MatchString); i >= 0 {
		return nil, fault.Malformed("tensor %s is not part of a complete MTP head of this architecture", odd[i])
	}
	return v, c.leaveOutExtras(odd)
}

// convert replaces the tensors of a folder by the tensors of its GGUF file.
func (c *Checkpoint) convert(f *conversion, config []byte) error {
	declared := len(c.config.MTP()) > 0
	v, err := c.convertAll(f, config)
	if err != nil && c.dropMTP(withoutAdvice(err).Error()) { // pruning tools, for one, skip the head
		v, err = c.convertAll(f, config)
	}
	if err != nil {
		return err
	}
	if declared && len(c.mtpTensors()) == 0 {
		c.noteLostMTP("config.json declares one (mtp_num_hidden_layers), but the checkpoint has no weights for it")
	}
	var g *gguf.File
	if c.config, g, err = v.config(); err != nil {
		return err
	}
	c.parts, c.tensors, c.inputs = []*gguf.File{g}, byName(v.made), nil
	c.converted, c.lost = v, append(c.lost, v.lost...)
	return nil
}
