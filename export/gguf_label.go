package export

import (
	"errors"
	"strings"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Label is what the keys of a published GGUF file say about it, to the hub and to runtimes that
// list models. The keys: https://github.com/ggml-org/ggml/blob/master/docs/gguf.md#general
type Label struct {
	Name   string // of the model
	Origin Origin
	// Preset is the preset of llama.cpp that the file is named after, or empty. It becomes
	// general.file_type, which programs show as the file's quantization and which no loader depends
	// on.
	Preset string
}

// presetFileTypes has the numbers of presets in general.file_type, LLAMA_FTYPE_MOSTLY_… of llama.h.
var presetFileTypes = map[string]uint32{
	"Q8_0": 7, "Q2_K": 10, "Q3_K_S": 11, "Q3_K_M": 12, "Q3_K_L": 13, "Q4_K_S": 14, "Q4_K_M": 15, "Q5_K_S": 16, "Q5_K_M": 17, "Q6_K": 18,
	"IQ2_XXS": 19, "IQ2_XS": 20, "IQ3_XS": 22, "IQ3_XXS": 23, "IQ1_S": 24, "IQ4_NL": 25, "IQ3_S": 26, "IQ3_M": 27, "IQ2_S": 28, "IQ2_M": 29, "IQ4_XS": 30, "IQ1_M": 31,
}

// sourceKeys are the beginnings of keys that say who made a GGUF file, how, and where it is. They
// do not hold for a file that is made from it.
var sourceKeys = []string{"general.quantized_by", "general.url", "general.repo_url", "general.uuid", "general.doi", keyLicense, "quantize."}

// keyLicense is the key of a file's licence, and begins those of its name and its link.
const keyLicense = "general.license"

func (o Origin) licenseKeys() [][2]string {
	return [][2]string{{keyLicense, o.License}, {keyLicense + ".name", o.LicenseName}, {keyLicense + ".link", o.LicenseLink}}
}

// setGiven sets the keys whose values are not empty.
func setGiven(meta *gguf.Metadata, keys [][2]string) {
	for _, k := range keys {
		if k[1] != "" {
			meta.Set(k[0], k[1])
		}
	}
}

// apply returns metadata with the label's keys instead of the source's.
func (l Label) apply(meta gguf.Metadata) gguf.Metadata {
	meta = without(meta, sourceKeys...)
	o := l.Origin
	if l.Name != "" {
		tokenizer.RenameGGUF(&meta, l.Name)
	}
	keys := o.licenseKeys()
	if owner, name, ok := strings.Cut(o.BaseModel, "/"); ok {
		meta = without(meta, "general.base_model.") // the source's own ancestors
		meta.Set("general.base_model.count", uint32(1))
		keys = append(keys, [][2]string{{"general.base_model.0.name", name}, {"general.base_model.0.organization", owner},
			{"general.base_model.0.repo_url", "https://huggingface.co/" + o.BaseModel}, {"general.source.huggingface.repository", o.BaseModel}}...)
	}
	setGiven(&meta, keys)
	meta.Set("general.tags", o.tags("GGUF"))
	if len(o.Languages) > 0 {
		meta.Set("general.languages", o.Languages)
	}
	if n, ok := presetFileTypes[l.Preset]; ok {
		meta.Set("general.file_type", n)
	}
	return meta
}

// Bytes returns how many bytes the label adds to a file at most.
func (l Label) Bytes() int64 { return int64(len(gguf.Header(l.apply(nil), nil))) }

// Relabel copies a GGUF model to path, where there must be no file, with the keys of a label. Its
// tensors stay as they are, byte for byte. Of the options, Split and Progress are used; without
// Split the copy is one file.
func Relabel(path string, ck *model.Checkpoint, l Label, o GGUFOptions) (GGUFResult, error) {
	if err := CheckVacant(path); err != nil {
		return GGUFResult{}, err
	}
	if err := checkSplit(o.Split); err != nil {
		return GGUFResult{}, err
	}
	if ck.Parts() == nil {
		return GGUFResult{}, errors.New("export: the model is not a GGUF file")
	}
	whole, err := plan(ck, nil, GGUFOptions{})
	if err != nil {
		return GGUFResult{}, err
	}
	if !ck.Config().GGUFLayout() { // The plan would reorder the tensors, and undo a rotation.
		whole.meta, whole.tensors = storedKeys(ck.Parts()[0]), storedTensors(ck)
	}
	whole.meta, whole.others = l.apply(without(whole.meta, "split.")), nil
	return createAll(path, whole.split(o.Split), o.Progress)
}

// PresetNames returns the names of the presets of [Presets], in the same order.
func PresetNames() []string {
	var names []string
	for _, p := range presets {
		names = append(names, p.name)
	}
	return names
}
