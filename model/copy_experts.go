package model

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// expertChoice says which experts a view of a model has.
type expertChoice struct {
	keep   map[int][]int // by block
	before int           // the number of experts in a block of the files
}

var (
	// These two also match in regular expressions, in which quantization settings may name modules.
	layerNumber  = regexp.MustCompile(`(mtp\\?\.)?layers\\?\.(\d+)\\?\.`)
	expertNumber = regexp.MustCompile(`\.experts\\?\.(\d+)(?:\\?\.|\$|$)`)
	// byExpert matches the tensors of routers and of stacks of experts.
	byExpert = regexp.MustCompile(`\.(?:experts|(?:mlp|block_sparse_moe)\.(?:gate|router|input_linear|output_linear)|` +
		`router\.(?:proj|per_expert_scale))(?:\.|$)`)
)

// prune removes the other experts from a copy. c describes the smaller model.
func (e *expertChoice) prune(files *Copy, c Config) (err error) {
	var tensors []FileTensor
	for _, t := range files.Tensors {
		experts := e.expertsOf(t.Name, c)
		switch {
		case encoderTensor.MatchString(t.Name):
		case mtpTensor.MatchString(t.Name) && c.MTPLayers == 0: // The model was opened without this head.
			continue
		case expertNumber.MatchString(t.Name):
			t.Name = e.rename(t.Name, c)
		case byExpert.MatchString(t.Name) && experts != nil:
			if t, err = e.pick(t, experts); err != nil {
				return err
			}
		}
		if t.Name != "" {
			tensors = append(tensors, t)
		}
	}
	files.Tensors = tensors
	for name, data := range files.Settings {
		settings, err := ordered.Parse(e.renameAll(data, c))
		if err != nil {
			return fault.Malformed("%s: %v", name, err)
		}
		if name == "config.json" {
			setExpertCount(&settings, c)
		}
		if files.Settings[name], err = settings.File(); err != nil {
			return err
		}
	}
	return nil
}

// expertsOf returns the kept experts of the layer that a name belongs to, or nil if it names none.
func (e *expertChoice) expertsOf(name string, c Config) []int {
	match := layerNumber.FindStringSubmatch(name)
	if match == nil {
		return nil
	}
	block, _ := strconv.Atoi(match[2]) // A number that is too large is no block.
	if match[1] != "" {
		block += c.Layers - c.MTPLayers
	}
	return e.keep[block]
}

// rename gives an expert's name its new number. It returns "" if the expert is removed.
func (e *expertChoice) rename(name string, c Config) string {
	at, experts := expertNumber.FindStringSubmatchIndex(name), e.expertsOf(name, c)
	if at == nil || experts == nil {
		return name
	}
	old, _ := strconv.Atoi(name[at[2]:at[3]]) // A number that is too large is no expert.
	number := slices.Index(experts, old)
	if number < 0 {
		return ""
	}
	return fmt.Sprint(name[:at[2]], number, name[at[3]:])
}

// renameAll renames the experts in all keys and strings of a JSON value, such as the modules that
// quantization settings ignore. The entries of removed experts are dropped.
func (e *expertChoice) renameAll(value json.RawMessage, c Config) json.RawMessage {
	if !strings.Contains(string(value), "experts") {
		return value
	}
	if object, err := ordered.Parse(value); err == nil {
		kept := ordered.Object{}
		for _, m := range object {
			key, renamed := e.rename(m.Key, c), e.renameAll(m.Value, c)
			if key != "" && renamed != nil {
				kept = append(kept, ordered.Member{Key: key, Value: renamed})
			}
		}
		value, _ = kept.MarshalJSON() // Only the keys are encoded, which cannot fail.
		return value
	}
	var list []json.RawMessage
	var name string
	switch {
	case json.Unmarshal(value, &list) == nil:
		for i := range list {
			list[i] = e.renameAll(list[i], c)
		}
		value, _ = json.Marshal(slices.DeleteFunc(list, func(v json.RawMessage) bool { return v == nil })) // They are valid.
	case json.Unmarshal(value, &name) != nil:
	case e.rename(name, c) == "":
		return nil
	default:
		value, _ = json.Marshal(e.rename(name, c)) // A string cannot fail.
	}
	return value
}

// pick returns the kept experts' entries of a tensor that belongs to a router or to a stack.
func (e *expertChoice) pick(t FileTensor, experts []int) (FileTensor, error) {
	data := t.parts[0]
	switch part := path.Ext(t.Name); {
	case part == ".weight_shape" && len(data) >= 4:
		t.parts = [][]byte{binary.LittleEndian.AppendUint32(nil, uint32(len(experts))), data[4:]}
		return t, nil
	case part == ".pre_quant_scale", part == ".weight_g_idx":
		return t, nil
	case part == ".qweight", part == ".weight_zero_point" && t.Type == "I32", strings.Contains(t.Name, bnbState):
	case len(t.Shape) == 0 || t.Shape[0] == 1: // All experts share it.
		return t, nil
	case t.Shape[0] == e.before:
		size := len(data) / e.before
		t.Shape, t.parts = append([]int{len(experts)}, t.Shape[1:]...), nil
		for _, expert := range experts {
			t.parts = append(t.parts, data[expert*size:][:size])
		}
		return t, nil
	}
	return t, fault.Unsupported("tensor %s packs several experts together", t.Name)
}

// setExpertCount writes the number of experts into a config.json.
func setExpertCount(settings *ordered.Object, c Config) {
	own, _ := c.JSON() // It has the family's key, even after an error about another one.
	text, _ := ordered.Parse(settings.Get("text_config"))
	for _, key := range []string{"num_experts", "num_local_experts"} {
		if text != nil && (given(text.Get(key)) || own.Get(key) != nil) {
			text.Set(key, c.Experts.Count)
		}
		if given(settings.Get(key)) || text == nil && own.Get(key) != nil {
			settings.Set(key, c.Experts.Count)
		}
	}
	if text != nil {
		settings.Set("text_config", text)
	}
}
