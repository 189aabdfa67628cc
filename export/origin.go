package export

import (
	"bytes"
	"cmp"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/model"
)

// Origin is what a model's source says of it, for the metadata of a card on the Hugging Face hub.
// Fields that it does not say are empty.
type Origin struct {
	BaseModel   string   `json:"base_model,omitempty"` // owner/name on the hub of the model that was compressed
	License     string   `json:"license,omitempty"`
	LicenseName string   `json:"license_name,omitempty"` // of a license that the hub does not know
	LicenseLink string   `json:"license_link,omitempty"`
	Languages   []string `json:"languages,omitempty"`
	Tags        []string `json:"tags,omitempty"`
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

// hubRef matches a reference to a model of the hub, with its file or revision.
var hubRef = regexp.MustCompile(`^(?:hf:|https://huggingface\.co/)([A-Za-z0-9][\w.-]*/[A-Za-z0-9][\w.-]*)`)

// OriginOf reads the card and the metadata of a model. ref is the reference that the user gave to
// it.
func OriginOf(ck *model.Checkpoint, ref string) Origin {
	var o Origin
	if m := hubRef.FindStringSubmatch(ref); m != nil {
		o.BaseModel = m[1]
	}
	if meta := ck.Metadata(); meta != nil {
		for _, key := range []string{"general.source.huggingface.repository", "general.source.repo_url", "general.repo_url", "general.base_model.0.repo_url"} {
			name := meta.String(key)
			if m := hubRef.FindStringSubmatch(name); m != nil {
				name = m[1]
			} else if strings.Contains(name, ":") {
				name = ""
			}
			o.BaseModel = cmp.Or(o.BaseModel, name)
		}
		o.License, o.LicenseName, o.LicenseLink = meta.String("general.license"), meta.String("general.license.name"), meta.String("general.license.link")
		o.Languages, o.Tags = meta.Strings("general.languages"), meta.Strings("general.tags")
		return o
	}
	card, err := ck.ReadFile("README.md")
	if err != nil { // there may be none
		return o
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
	if !ok || !end || yaml.Unmarshal(head, &m) != nil {
		return o
	}
	o.License, o.LicenseName, o.LicenseLink, o.Languages, o.Tags = strings.Join(m.License, " "), m.LicenseName, m.LicenseLink, m.Language, m.Tags
	return o
}

// sourceTags are tags of the hub that say in which files a repository has its model, for which
// libraries, or in how many bits. None of them holds for another form of it.
var sourceTags = []string{"transformers", "transformers.js", "safetensors", "pytorch", "tf", "tensorflow", "jax", "flax", "keras", "onnx", "onnxruntime", "tflite", "litert", "coreml", "openvino",
	"mlx", "executorch", "gguf", "ggml", "llama.cpp", "llama-cpp", "llamafile", "gguf-my-repo", "mlx-my-repo", "4-bit", "8-bit", "gptq", "awq", "fp8", "exl2", "bitsandbytes", "compressed-tensors",
	"fp16", "bf16", "vllm", "text-generation-inference", "endpoints_compatible", "autotrain_compatible"}

// tags returns the tags of an export: its own, then the source's as far as they still hold.
func (o Origin) tags(isGGUF bool) []string {
	tags := []string{"paretopress"}
	if isGGUF {
		tags = append(tags, "gguf")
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

// metadata returns the head of a card, as the hub reads it. tuned says that fine-tuning has changed
// the weights, which the hub lists apart from other forms of a model.
func (o Origin) metadata(format string, tuned bool) []byte {
	m := struct {
		BaseModel   string   `yaml:"base_model,omitempty"`
		Relation    string   `yaml:"base_model_relation,omitempty"`
		License     string   `yaml:"license,omitempty"`
		LicenseName string   `yaml:"license_name,omitempty"`
		LicenseLink string   `yaml:"license_link,omitempty"`
		Language    []string `yaml:"language,omitempty"`
		Tags        []string `yaml:"tags"`
	}{o.BaseModel, "", o.License, o.LicenseName, o.LicenseLink, o.Languages, o.tags(strings.HasPrefix(format, "GGUF"))}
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
	for _, w := range list {
		if strings.EqualFold(w, word) {
			return true
		}
	}
	return false
}
