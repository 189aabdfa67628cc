package export

import (
	"bytes"
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
)

// Origin is what a model's source says of it, for the metadata of a card on the Hugging Face hub.
// Fields that it does not say are empty.
type Origin struct {
	BaseModel   string   `json:"base_model,omitempty"`   // owner/name on the hub of the model that was compressed
	License     string   `json:"license,omitempty"`      // in the source's words; a list has commas, as in general.license
	LicenseName string   `json:"license_name,omitempty"` // of a license that the hub does not know
	LicenseLink string   `json:"license_link,omitempty"`
	Languages   []string `json:"languages,omitempty"`
	Tags        []string `json:"tags,omitempty"`

	// LicenseOnHub says that a card on the hub has License although [HubLicenses] does not know it:
	// the hub's list grows.
	LicenseOnHub bool `json:"license_on_hub,omitempty"`

	// Vocabulary is a paragraph on what was pruned from the vocabulary.
	Vocabulary string `json:"vocabulary,omitempty"`
	pruned     *vocab.Record
}

// words is a list in a card's metadata, which may be a single word there.
type words []string

func (w *words) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		if n.Tag != "!!null" {
			*w = words{n.Value}
		}
		return nil
	}
	return n.Decode((*[]string)(w))
}

// MarshalYAML writes a single word as such.
func (w words) MarshalYAML() (any, error) {
	if len(w) == 1 {
		return w[0], nil
	}
	return []string(w), nil
}

// hubName matches the name of a model of the hub. The oldest have no owner.
var hubName = regexp.MustCompile(`^([\w.-]+/)?[\w.-]+$`)

// hubRef matches a reference to a model of the hub, with its file or revision.
var hubRef = regexp.MustCompile(`^(?:hf:|https://huggingface\.co/)([A-Za-z0-9][\w.-]*/[A-Za-z0-9][\w.-]*)`)

// OriginOf reads the card and the metadata of a model. ref is the reference that the user gave to
// it.
func OriginOf(ck *model.Checkpoint, ref string) Origin {
	o := statedOrigin(ck, ref)
	if r := vocab.RecordOf(ck); r != nil {
		o.BaseModel, o.Languages, o.Vocabulary = cmp.Or(o.BaseModel, r.BaseModel), r.Languages, r.Paragraph()
		o.pruned = r
	}
	return o
}

// statedOrigin returns what the makers of a model say about it.
func statedOrigin(ck *model.Checkpoint, ref string) Origin {
	card, _ := ck.ReadFile("README.md") // there may be none, and a GGUF file has none
	o := OriginOfCard(card, ref)
	meta := ck.Metadata()
	if meta == nil {
		return o
	}
	for _, key := range []string{"general.source.huggingface.repository", "general.source.repo_url", "general.repo_url", "general.base_model.0.repo_url"} {
		name := meta.String(key)
		if m := hubRef.FindStringSubmatch(name); m != nil {
			name = m[1]
		}
		o.BaseModel = cmp.Or(o.BaseModel, hubName.FindString(name))
	}
	o.License = cmp.Or(meta.String("general.license"), strings.Join(meta.Strings("general.license"), ","))
	o.LicenseName, o.LicenseLink = meta.String("general.license.name"), meta.String("general.license.link")
	o.Languages, o.Tags = meta.Strings("general.languages"), meta.Strings("general.tags")
	return o
}

// OriginOfCard reads the metadata at the head of a README.md. ref is as for [OriginOf].
func OriginOfCard(card []byte, ref string) Origin {
	var o Origin
	if m := hubRef.FindStringSubmatch(ref); m != nil {
		o.BaseModel = m[1]
	}
	card = bytes.ReplaceAll(bytes.TrimPrefix(card, []byte("\ufeff")), []byte("\r\n"), []byte("\n"))
	head, ok := bytes.CutPrefix(card, []byte("---\n"))
	head, _, end := bytes.Cut(head, []byte("\n---"))
	var m struct {
		License     words
		LicenseName string `yaml:"license_name"`
		LicenseLink string `yaml:"license_link"`
		Language    words
		Tags        words
	}
	if !ok || !end {
		return o
	}
	// A field of another type is left out, and must not take the licence with it.
	if err := yaml.Unmarshal(head, &m); err != nil && !errors.As(err, new(*yaml.TypeError)) {
		return o
	}
	o.License, o.LicenseName, o.LicenseLink, o.Languages, o.Tags = strings.Join(m.License, ","), m.LicenseName, m.LicenseLink, m.Language, m.Tags
	_, known := HubLicenses(o.License)
	o.LicenseOnHub = o.BaseModel != "" && !known && !slices.ContainsFunc(m.License, func(name string) bool { return name != asLicenseName(name) })
	return o
}

// language matches a language that the hub takes, a code of ISO 639 or one of its own two words,
// and a region or a script after it, which it does not take.
var language = regexp.MustCompile(`^([a-z]{2,3}|code|multilingual)(?:[-_]|$)`)

// languages returns the languages of a card.
func (o Origin) languages() (codes []string) {
	for _, given := range o.Languages {
		if m := language.FindStringSubmatch(strings.ToLower(given)); m != nil && !slices.Contains(codes, m[1]) {
			codes = append(codes, m[1])
		}
	}
	return codes
}

// sourceTags are tags of the hub that say in which files a repository has its model, for which
// libraries, or in how many bits. None of them holds for another form of it.
var sourceTags = []string{"transformers", "transformers.js", "safetensors", "pytorch", "tf", "tensorflow", "jax", "flax", "keras", "onnx", "onnxruntime", "tflite", "litert", "coreml", "openvino",
	"mlx", "executorch", "gguf", "ggml", "llama.cpp", "llama-cpp", "llamafile", "gguf-my-repo", "mlx-my-repo", "4-bit", "8-bit", "gptq", "awq", "fp8", "exl2", "bitsandbytes", "compressed-tensors",
	"fp16", "bf16", "vllm", "text-generation-inference", "endpoints_compatible", "autotrain_compatible"}

// tags returns the tags of an export: its own, then the source's as far as they still hold.
func (o Origin) tags(format string) []string {
	tags := []string{"paretopress"}
	if runtime := strings.ToLower(format); strings.HasPrefix(runtime, "gguf") {
		tags = append(tags, "gguf")
	} else if strings.HasPrefix(runtime, FormatMLX) {
		tags = append(tags, FormatMLX)
	}
	for _, tag := range o.Tags {
		if !strings.Contains(tag, ":") && !contains(tags, tag) && !contains(sourceTags, tag) { // others, such as base_model:x, are the hub's own
			tags = append(tags, tag)
		}
	}
	return tags
}

// FrontMatter returns the YAML head of a README for GGUF files of the model, as the hub reads it.
func (o Origin) FrontMatter() []byte { return o.metadata("GGUF", false) }

// TunedFrontMatter is like [Origin.FrontMatter] for a model that was fine-tuned.
func (o Origin) TunedFrontMatter() []byte { return o.metadata("GGUF", true) }

// metadata returns the head of a card, as the hub reads it. tuned says that fine-tuning has changed
// the weights, which the hub lists apart from other forms of a model.
func (o Origin) metadata(format string, tuned bool) []byte {
	licenses, name, link := o.cardLicense()
	m := struct {
		BaseModel   string   `yaml:"base_model,omitempty"`
		Relation    string   `yaml:"base_model_relation,omitempty"`
		License     words    `yaml:"license,omitempty"`
		LicenseName string   `yaml:"license_name,omitempty"`
		LicenseLink string   `yaml:"license_link,omitempty"`
		Language    []string `yaml:"language,omitempty"`
		Tags        []string `yaml:"tags"`
		Library     string   `yaml:"library_name,omitempty"`
		Pipeline    string   `yaml:"pipeline_tag,omitempty"`
	}{o.BaseModel, "", licenses, name, link, o.languages(), o.tags(format), "", ""}
	if contains(m.Tags, FormatMLX) { // by these the hub and LM Studio find it
		m.Library, m.Pipeline = FormatMLX, "text-generation"
	}
	if o.BaseModel != "" {
		m.Relation = "quantized"
	}
	if o.BaseModel != "" && tuned {
		m.Relation = "finetune"
	}
	text, err := yaml.Marshal(m)
	if err != nil {
		panic("export: the metadata of a card: " + err.Error())
	}
	return append(append([]byte("---\n"), text...), "---\n\n"...)
}

func contains(list []string, word string) bool {
	return slices.ContainsFunc(list, func(w string) bool { return strings.EqualFold(w, word) })
}
