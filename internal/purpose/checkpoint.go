package purpose

import (
	"bytes"
	"cmp"
	"encoding/json"
	"path"
	"regexp"
)

// CheckFiles returns an [*Error] if the small files of a Hugging Face checkpoint, or the name of
// its directory or repository, show that it is not a causal text generator. read returns a file by
// its slash-separated name, or nil if there is none. Files that cannot be parsed are no evidence.
func CheckFiles(name string, read func(file string) []byte) error {
	text := func(file string) []byte { return bytes.TrimPrefix(read(file), []byte("\ufeff")) }
	var c config
	_ = json.Unmarshal(text("config.json"), &c) // whoever opens the model reports it
	if c.Type == "" && bytes.Contains(text("model_index.json"), []byte("_diffusers_version")) {
		return imageDiffusion.because("it has the model_index.json of diffusers")
	}
	certain := c.refusal()
	labels := []*Error{
		bySentenceTransformers(text),
		byCard(text("README.md")).unless("correct README.md in a local copy"),
		series.match("it is named %q", name).unless("give a local copy another name"),
		series.match("config.json names it %q", path.Base(c.Name)).unless("remove _name_or_path from config.json"),
	}
	// Rerankers often carry the labels of embedding models as well.
	label := cmp.Or(labels...)
	for _, l := range labels {
		if l != nil && l.kind == reranker && label.kind != reranker {
			label = l
		}
	}
	if certain == nil || label == nil {
		return cmp.Or(certain, label).asError()
	}
	if label.kind == reranker || certain.kind == encoder || certain.kind == nonCausal {
		return label.because("%s, and %s", label.evidence, certain.evidence)
	}
	return certain
}

// config has the members of config.json that say what a model is for.
type config struct {
	Type           string   `json:"model_type"`
	Name           string   `json:"_name_or_path"`
	Classes        []string `json:"architectures"`
	Causal         any      `json:"is_causal"`
	Bidirectional  any      `json:"use_bidirectional_attention"` // "vision" leaves the text causal
	EncoderDecoder bool     `json:"is_encoder_decoder"`
	Text           *config  `json:"text_config"`
}

// classes match the names of model classes in transformers and in custom code.
var classes = rules{
	{regexp.MustCompile(`Rerank|ForRanking`), reranker},
	{regexp.MustCompile(`ForSequenceClassification|Reward|ForScore`), scorer},
	{regexp.MustCompile(`Classifi|ForQuestionAnswering|ForMultipleChoice`), classifier},
	{regexp.MustCompile(`Embed(ding)?s?(Model)?$|ForRetrieval|^Col(BERT|Qwen|Pali)`), embedder},
	{regexp.MustCompile(`Diffusion`), diffusion},
	{regexp.MustCompile(`ForMaskedLM|EncoderModel$`), encoder},
	{regexp.MustCompile(`Bidirectional|BiModel$|ForMNTP`), nonCausal},
}

func (c *config) refusal() *Error {
	if c == nil {
		return nil
	}
	named := cmp.Or(classes.match("its class is %q", c.Classes...), architectures.match("its model_type is %q", c.Type))
	switch {
	case named != nil:
		return named
	case c.Causal == false:
		return nonCausal.because("config.json sets is_causal to false")
	case c.Bidirectional == true || c.Bidirectional == "all":
		return nonCausal.because("config.json sets use_bidirectional_attention")
	case c.EncoderDecoder:
		return encoderDecoder.because("config.json sets is_encoder_decoder")
	}
	return c.Text.refusal()
}

// bySentenceTransformers looks for the files that say how hidden states become a vector or a score.
func bySentenceTransformers(read func(string) []byte) *Error {
	for _, sign := range []struct {
		file, word string
		kind       kind
	}{
		{"config_sentence_transformers.json", `"CrossEncoder"`, reranker},
		{"modules.json", "cross_encoder", reranker},
		{"modules.json", "Pooling", embedder},
		{"modules.json", "sentence_transformers", embedder},
		{"1_Pooling/config.json", "pooling_mode", embedder},
		{"config_sentence_transformers.json", "{", embedder},
		{"sentence_bert_config.json", "{", embedder},
		{"embedding_config.json", `"pooling"`, embedder},
	} {
		if bytes.Contains(read(sign.file), []byte(sign.word)) {
			return sign.kind.because("according to its %s", sign.file)
		}
	}
	return nil
}

// heads match the tensors of output layers that do not predict tokens.
var heads = rules{
	{regexp.MustCompile(`^(\w+\.)?(score|classifier|classification_head|reward_head|regression_layer)\.`), scorer},
	{regexp.MustCompile(`^(\w+\.)?qa_outputs\.`), classifier},
}

// CheckTensors returns an [*Error] if a checkpoint has the tensors of a classification head.
func CheckTensors(names []string) error {
	return heads.match("it has the tensor %q", names...).asError()
}

// Headless returns the refusal of a checkpoint that was saved from a base class without a language
// modeling head, as embedding models are. generator is the family's class that has such a head.
func Headless(class, generator string) error {
	return embedder.because("its class %q has no language modeling head", class).
		unless(`set architectures to ["` + generator + `"] in config.json`)
}
