package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// The values of quant_method that are supported.
const (
	methodCompressed = "compressed-tensors" // https://github.com/vllm-project/compressed-tensors
	methodFP8        = "fp8"
	methodFBGEMM     = "fbgemm_fp8"
	methodGPTQ       = "gptq"
	methodAWQ        = "awq"
	methodAutoRound  = "auto-round" // https://github.com/intel/auto-round
	methodModelOpt   = "modelopt"   // https://github.com/NVIDIA/Model-Optimizer
	bitsandbytes     = "bitsandbytes"
)

// quantizationJSON is the part of quantization_config that describes quantized weights. The tensors
// show how each module is stored, so these settings decide only what the tensors leave open.
type quantizationJSON struct {
	integersJSON

	Method    string                    `json:"quant_method"`
	Status    string                    `json:"quantization_status"` // of methodCompressed
	In4Bit    bool                      `json:"load_in_4bit"`        // of bitsandbytes
	Mode      string                    `json:"mode"`                // of MLX, which writes no method
	KVCache   *cacheJSON                `json:"kv_cache_scheme"`
	Sparsity  struct{ Format string }   `json:"sparsity_config"`
	Transform map[string]any            `json:"transform_config"`
	Block     []int                     `json:"weight_block_size"` // of methodFP8
	Groups    map[string]quantGroupJSON `json:"config_groups"`
	Algorithm string                    `json:"quant_algo"` // of methodModelOpt

	// These name the layout of GPTQ and AWQ. Other methods have values of other types here.
	Version          any    `json:"version"`
	Format           any    `json:"format"`
	Backend          any    `json:"backend"`
	CheckpointFormat string `json:"checkpoint_format"`
	Packing          string `json:"packing_format"` // of methodAutoRound
	Marlin           bool   `json:"is_marlin_format"`

	Reordered    bool                       `json:"desc_act"`
	StaticGroups bool                       `json:"static_groups"`
	Dynamic      json.RawMessage            `json:"dynamic"`      // GPTQModel's settings for some modules
	Extra        map[string]json.RawMessage `json:"extra_config"` // AutoRound's
	Rotation     map[string]any             `json:"rotation_config"`
	Hadamard     map[string]any             `json:"hadamard_config"`

	file     string // that has these settings
	disputed bool   // Another file names the other convention for GPTQ's zero points.
}

// integersJSON has the settings of GPTQ, AWQ and AutoRound that may differ between modules.
type integersJSON struct {
	Bits      int    `json:"bits"`
	GroupSize int    `json:"group_size"` // -1: a whole row
	Symmetric *bool  `json:"sym"`
	DataType  string `json:"data_type"`
}

// quantGroupJSON describes how compressed-tensors stores a group of modules.
type quantGroupJSON struct {
	Targets []string `json:"targets"`
	Format  string   `json:"format"`
	Weights *struct {
		Bits      int    `json:"num_bits"`
		Type      string `json:"type"`
		Strategy  string `json:"strategy"`
		GroupSize int    `json:"group_size"`
		Block     any    `json:"block_structure"` // two numbers, or a string such as "128x128"
	} `json:"weights"`
	Inputs  *inputsJSON     `json:"input_activations"`
	Outputs json.RawMessage `json:"output_activations"`
}

func given(value json.RawMessage) bool { return len(value) > 0 && string(value) != "null" }

// parseQuantization parses a quantization_config. It returns nil if there is none, or if it is
// MLX's.
func parseQuantization(data json.RawMessage) (*quantizationJSON, error) {
	if !given(data) {
		return nil, nil
	}
	q := &quantizationJSON{file: "config.json"}
	err := json.Unmarshal(data, q)
	q.Method = q.usualMethod()
	switch { // These two give some keys other types, and none of those keys is needed.
	case q.Method == methodModelOpt:
		return q, q.checkModelOpt()
	case q.Method == methodAutoRound:
		return q, q.checkAutoRound()
	case err != nil:
		return nil, fault.Malformed("quantization_config: %v", err)
	}
	switch {
	case q.Method == bitsandbytes && q.In4Bit, q.Method == methodFBGEMM:
		return q, nil
	case q.Method == methodGPTQ || q.Method == methodAWQ:
		return q, q.checkGPTQ()
	case q.Method == methodFP8:
		if q.Block != nil && (len(q.Block) != 2 || slices.Min(q.Block) < 1 || slices.Max(q.Block) > maxWidth) {
			return nil, fault.Malformed("weight_block_size is %v, want a number of rows and one of columns", q.Block)
		}
		return q, nil
	case q.Method == methodCompressed:
		return q, q.checkCompressed()
	case q.Method == "" && q.Mode != "" && !slices.Contains(mlxModes, q.Mode):
		return nil, advise(fault.Unsupported("MLX quantization mode %q", q.Mode), dequantizeMLX)
	case q.Method == "" && q.Bits > 0 && q.GroupSize != 0:
		return nil, nil // see unpackMLX
	}
	return nil, advise(fault.Unsupported("quantization_config of method %q", q.Method),
		"give the model in F32, F16, BF16 or FP8, as GGUF, in compressed-tensors, GPTQ, AWQ, AutoRound, ModelOpt or "+
			"the 4 bits of bitsandbytes (if its weights are not quantized, remove quantization_config from config.json)")
}

// usualMethod returns the quant_method in its usual spelling.
func (q *quantizationJSON) usualMethod() string {
	method := strings.ToLower(q.Method)
	switch dashed := strings.ReplaceAll(method, "_", "-"); {
	case strings.HasPrefix(method, methodModelOpt), method == "" && q.Algorithm != "":
		return methodModelOpt
	case strings.HasSuffix(dashed, methodAutoRound): // Early versions write intel/auto-round.
		return methodAutoRound
	case dashed == methodCompressed:
		return methodCompressed
	}
	return method
}

// checkCompressed refuses the features of compressed-tensors that are not implemented.
func (q *quantizationJSON) checkCompressed() error {
	switch {
	case q.KVCache.check() != nil:
		return q.KVCache.check()
	case q.Sparsity.Format != "" && q.Sparsity.Format != "dense":
		return fault.Unsupported("sparsity_config of format %q", q.Sparsity.Format)
	case len(q.Transform) > 0:
		return fault.Unsupported("transform_config")
	}
	for _, name := range slices.Sorted(maps.Keys(q.Groups)) {
		w := q.Groups[name].Weights
		switch {
		case w == nil:
			return fault.Unsupported("quantization group %s without weights", name)
		case given(q.Groups[name].Outputs):
			return fault.Unsupported("output_activations of quantization group %s", name)
		case w.Type != "int" && w.Type != "float", w.Bits != 4 && w.Bits != 8:
			return fault.Unsupported("quantization group %s of type %s with %d bits (want int or float with 4 or 8)",
				name, w.Type, w.Bits)
		case w.Strategy == "block" && w.Type == "float" && w.Bits == 8:
		case !slices.Contains([]string{"", "group", "tensor_group", "channel", "tensor"}, w.Strategy):
			return fault.Unsupported("quantization group %s of strategy %q (want tensor, channel, group, "+
				"tensor_group, or block for FP8)", name, w.Strategy)
		}
	}
	return nil
}

// savedDense reports whether compressed-tensors has saved whole weights beside their scales. In a
// compressed checkpoint, plain numbers beside scales may be codes that were converted by mistake.
func (q *quantizationJSON) savedDense() bool {
	return q.Method == methodCompressed && (q.Format == "dense" || q.Status != "" && q.Status != "compressed")
}

// modelOptNumbers maps each supported quant_algo to the numbers that its weights consist of, or to
// "" if they vary.
var modelOptNumbers = map[string]string{
	"": "", "MIXED_PRECISION": "",
	"FP8": "FP8", "FP8_PER_CHANNEL_PER_TOKEN": "FP8", "FP8_PB_WO": "FP8", "FP8_BLOCK_SCALES": "FP8", "MXFP8": "FP8",
	"NVFP4": "FP4", "NVFP4_AWQ": "FP4", "W4A16_NVFP4": "FP4", "W4A8_NVFP4_FP8": "FP4",
	"MXFP4": "FP4", "W4A16_MXFP4": "FP4", "W4A8_MXFP4_FP8": "FP4",
	"W4A16_AWQ": "INT4", "W4A8_AWQ": "INT4", "W8A16": "INT8", "W8A8_SQ_PER_CHANNEL": "INT8",
}

func (q *quantizationJSON) checkModelOpt() error {
	if _, ok := modelOptNumbers[strings.ToUpper(q.Algorithm)]; !ok {
		return fault.Unsupported("ModelOpt quant_algo %q (want weights in FP8, NVFP4, MXFP4, INT8 or INT4)", q.Algorithm)
	}
	return nil
}

// checkAutoRound refuses the variants whose tensors look like supported ones but mean other values.
func (q *quantizationJSON) checkAutoRound() error {
	if len(q.Rotation)+len(q.Hadamard) > 0 {
		return fault.Unsupported("AutoRound's rotated weights (rotation_config)")
	}
	if strings.Contains(q.layout(), "marlin") {
		return fault.Unsupported("AutoRound's packing_format %q", q.layout())
	}
	for _, s := range q.integerSettings() {
		if strings.Contains(s.DataType, "mx_int") || strings.Contains(s.DataType, "e5m") {
			return fault.Unsupported("AutoRound's data_type %q (want integers, FP8, NVFP4 or MXFP4)", s.DataType)
		}
	}
	return nil
}

// checkGPTQ refuses the variants of GPTQ and AWQ that arrange their integers for another kernel.
func (q *quantizationJSON) checkGPTQ() error {
	known := []string{"", "gptq", "gptq_v2"}
	if q.Method == methodAWQ {
		known = []string{"", "gemm"}
	}
	if !slices.Contains(known, q.layout()) {
		return fault.Unsupported("quantization_config of method %q in the layout %q (want %s)",
			q.Method, q.layout(), strings.Join(known[1:], " or "))
	}
	return nil
}

// layout returns the variant of GPTQ, AWQ or AutoRound, which each tool names under another key.
func (q *quantizationJSON) layout() string {
	version, _ := q.Version.(string)
	format, _ := q.Format.(string)
	backend, _ := q.Backend.(string)
	switch {
	case q.Method == methodAutoRound:
		return cmp.Or(q.Packing, strings.TrimSuffix(backend, "auto"))
	case q.Marlin:
		return "marlin"
	case q.Method == methodGPTQ:
		version = ""
	case backend == "llm-awq":
		return backend
	}
	return strings.ToLower(cmp.Or(version, q.CheckpointFormat, format))
}

// zeroOffset returns what must be added to the zero points in GPTQ's packing. Its first format
// stores each of them less 1.
func (q *quantizationJSON) zeroOffset() int {
	layout := q.layout()
	first := layout == "" || strings.Contains(layout, "gptq") && !strings.Contains(layout, "gptqmodel")
	if layout == "gptq_v2" || q.Method == methodAutoRound && !first {
		return 0
	}
	return 1
}

// integerSettings lists the general settings, followed by those that only some modules have.
func (q *quantizationJSON) integerSettings() []integersJSON {
	overrides := map[string]json.RawMessage{}
	maps.Copy(overrides, q.Extra)
	_ = json.Unmarshal(q.Dynamic, &overrides) // The member is optional.
	all := []integersJSON{q.integersJSON}
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		var s integersJSON
		_ = json.Unmarshal(overrides[name], &s) // What it does not set is inherited.
		s.Bits, s.GroupSize = cmp.Or(s.Bits, q.Bits), cmp.Or(s.GroupSize, q.GroupSize)
		s.Symmetric = cmp.Or(s.Symmetric, q.Symmetric)
		all = append(all, s)
	}
	return all
}

// schemes lists the ways in which the settings say that modules are stored.
func (q *quantizationJSON) schemes() (all []scheme) {
	switch q.Method {
	case methodFP8:
		if q.Block == nil {
			return []scheme{{numbers: "FP8", height: whole, width: whole}}
		}
		return []scheme{{numbers: "FP8", height: q.Block[0], width: q.Block[1]}}
	case methodFBGEMM:
		return []scheme{{numbers: "FP8", height: 1, width: whole}}
	case methodModelOpt:
		return []scheme{{numbers: modelOptNumbers[strings.ToUpper(q.Algorithm)]}}
	case bitsandbytes:
		return []scheme{{packing: bitsandbytes}}
	case methodCompressed:
		for _, name := range slices.Sorted(maps.Keys(q.Groups)) {
			all = append(all, q.Groups[name].scheme())
		}
	case methodGPTQ, methodAWQ, methodAutoRound:
		for _, s := range q.integerSettings() {
			if next := q.integerScheme(s); !slices.Contains(all, next) {
				all = append(all, next)
			}
		}
	}
	return all
}

func (q *quantizationJSON) integerScheme(settings integersJSON) scheme {
	if q.Method == methodAutoRound && strings.Contains(cmp.Or(settings.DataType, q.DataType), "fp") {
		return scheme{}
	}
	s := scheme{packing: "GPTQ", height: 1, width: settings.GroupSize}
	if q.Method == methodAWQ || strings.Contains(q.layout(), "awq") {
		s.packing = "AWQ"
	}
	if settings.Bits > 0 {
		s.numbers = fmt.Sprint("INT", settings.Bits)
	}
	if s.width < 0 {
		s.width = whole
	}
	return s
}

func (g quantGroupJSON) scheme() scheme {
	w := g.Weights
	s := scheme{numbers: fmt.Sprint("INT", w.Bits)}
	if w.Type == "float" {
		s.numbers = fmt.Sprint("FP", w.Bits)
	}
	switch w.Strategy {
	case "tensor":
		s.height, s.width = whole, whole
	case "channel":
		s.height, s.width = 1, whole
	case "group", "tensor_group":
		s.height, s.width = 1, max(w.GroupSize, 0)
	case "block":
		sizes := strings.ReplaceAll(strings.Trim(fmt.Sprint(w.Block), "[]"), "x", " ")
		_, _ = fmt.Sscan(sizes, &s.height, &s.width) // Without them, the scales' shape decides.
	}
	return s
}
