package model

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/internal/purpose"
)

// configJSON is the part of config.json that is read before the family is known.
type configJSON struct {
	Architectures []string        `json:"architectures"`
	ModelType     string          `json:"model_type"`
	Quantization  json.RawMessage `json:"quantization_config"`
}

// ParseConfig parses a config.json. Absent members have the defaults of Hugging Face transformers
// for the model type.
func ParseConfig(data []byte) (Config, error) {
	data, _ = textConfig(data)
	p, err := readConfig(data, nil)
	if err != nil {
		return Config{}, err
	}
	if _, err := parseQuantization(p.json.Get("quantization_config")); err != nil {
		return Config{}, adviseQuantized(err)
	}
	ck := Checkpoint{config: p.Config}
	err = ck.convert()
	return ck.config, err
}

// readConfig reads the config.json of a text model. tensors are those of its checkpoint, or nil.
func readConfig(data []byte, tensors map[string]Tensor) (*params, error) {
	var j configJSON
	if err := json.Unmarshal(data, &j); err != nil {
		return nil, fault.Malformed("%v", err)
	}
	f := familyOf(j.ModelType)
	switch {
	case j.ModelType == "":
		return nil, fault.Malformed("there is no model_type")
	case f == nil:
		return nil, fault.Unsupported("architecture %q (want one of %s)", j.ModelType, strings.Join(Families(), ", "))
	case len(j.Architectures) > 0 && !j.hasClass(f.classes...):
		return nil, wrongClass(j.Architectures[0], f.classes[0])
	}
	p := &params{of: f, dir: fromJSON, tensors: tensors}
	p.json, _ = ordered.Parse(data) // It has a model_type, so it is an object.
	return p, p.run()
}

// hasClass reports whether config.json names one of the classes. FSDP puts its name before the
// class, early checkpoints spell LLaMA, and an extracted text model may keep the outer class.
func (j *configJSON) hasClass(classes ...string) bool {
	text := strings.NewReplacer("ForConditionalGeneration", "ForCausalLM")
	return slices.ContainsFunc(j.Architectures, func(name string) bool {
		name = text.Replace(strings.TrimPrefix(name, "FSDP"))
		return slices.ContainsFunc(classes, func(class string) bool { return strings.EqualFold(text.Replace(class), name) })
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
