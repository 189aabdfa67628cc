package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// quantizationFiles lists the files in which tools save their settings beside config.json, with the
// method that each stands for if it names none. They are not part of a model's digest.
var quantizationFiles = []struct{ name, method string }{
	{"quantize_config.json", methodGPTQ},
	{"quant_config.json", methodAWQ},
	{"quantization_config.json", methodAutoRound},
	{"hf_quant_config.json", methodModelOpt},
}

// readQuantization returns the quantization settings of a checkpoint, or nil if it has none. Those
// in config.json come first, as in transformers. It warns if another file contradicts them.
func (c *Checkpoint) readQuantization(config []byte) (*quantizationJSON, error) {
	settings, err := ordered.Parse(config)
	if err != nil {
		return nil, fault.Malformed("%v", err)
	}
	data := settings.Get("quantization_config")
	if older := settings.Get("compression_config"); !given(data) && strings.Contains(string(older), "quant_method") {
		data = older
	}
	q, err := parseQuantization(data)
	if err != nil {
		return nil, err
	}
	for _, file := range quantizationFiles {
		other, err := parseQuantization(c.quantizationFile(file.name, file.method))
		switch {
		case q == nil && err != nil:
			return nil, fmt.Errorf("%s: %w", file.name, err)
		case other == nil:
		case q == nil:
			q, other.file = other, file.name
		default:
			other.file = file.name
			c.reconcile(q, other)
		}
	}
	return q, nil
}

// quantizationFile returns the settings in a file in the form of a quantization_config, or nil.
func (c *Checkpoint) quantizationFile(name, method string) json.RawMessage {
	if c.folder == nil {
		return nil
	}
	data, _ := c.folder.read(name) // Without the file, the tensors decide.
	settings, err := ordered.Parse(data)
	if err != nil {
		return nil
	}
	if inner, err := ordered.Parse(settings.Get("quantization")); err == nil { // ModelOpt nests them.
		settings = inner
	}
	for older, key := range map[string]string{"w_bit": "bits", "q_group_size": "group_size"} {
		if value := settings.Get(older); value != nil {
			settings.Set(key, value)
		}
	}
	if !given(settings.Get("quant_method")) {
		settings.Set("quant_method", method)
	}
	data, _ = settings.MarshalJSON() // Only the keys are encoded, which cannot fail.
	return data
}

// reconcile completes q with the settings of another file, and warns where the two differ.
func (c *Checkpoint) reconcile(q, other *quantizationJSON) {
	var differences []string
	compare := func(key string, a, b any, both bool) {
		if both && a != b {
			differences = append(differences, fmt.Sprintf("%s (%v and %v)", key, a, b))
		}
	}
	// AutoRound leaves its own file beside the checkpoints that it writes for other methods.
	compare("quant_method", q.Method, other.Method, q.Method != methodAutoRound && other.Method != methodAutoRound)
	compare("quant_algo", q.Algorithm, other.Algorithm, q.Algorithm != "" && other.Algorithm != "")
	compare("bits", q.Bits, other.Bits, q.Bits != 0 && other.Bits != 0)
	compare("group_size", q.GroupSize, other.GroupSize, q.GroupSize != 0 && other.GroupSize != 0)
	compare("sym", or(q.Symmetric, true), or(other.Symmetric, true), q.Symmetric != nil && other.Symmetric != nil)
	if q.Method == methodGPTQ && other.Method == methodGPTQ {
		compare("desc_act", q.Reordered, other.Reordered, true)
		compare("checkpoint_format", cmp.Or(q.layout(), "gptq"), other.layout(), other.layout() != "")
		q.disputed = other.layout() != "" && q.zeroOffset() != other.zeroOffset()
		if q.layout() == "" && other.checkGPTQ() == nil {
			q.CheckpointFormat = other.layout()
		}
		q.Symmetric = cmp.Or(q.Symmetric, other.Symmetric)
	}
	if len(differences) > 0 {
		c.warn("%s and %s disagree on %s, so the tensors decide wherever they can: correct the file that is wrong",
			q.file, other.file, strings.Join(differences, ", "))
	}
}
