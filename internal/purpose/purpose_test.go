package purpose

import (
	"errors"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
)

// generator stands for a model that must be accepted.
var generator kind

func wantKind(t *testing.T, input any, err error, want kind) {
	t.Helper()
	if want == generator && err == nil {
		return
	}
	if !errors.Is(err, fault.ErrUnsupported) || !strings.HasPrefix(err.Error(), "this is "+want.name+" (") {
		t.Errorf("%v: got %v, want %q", input, err, want.name)
	}
}

func TestCheckFiles(t *testing.T) {
	for file, cases := range map[string]map[string]kind{
		"config.json": {
			`{"is_causal":false}`: nonCausal,
			`{"is_causal":null,"is_decoder":false,"id2label":{"0":"a"}}`: generator,
			`{"text_config":{"use_bidirectional_attention":"all"}}`:      nonCausal,
			`{"text_config":{"use_bidirectional_attention":"vision"}}`:   generator,
			`{"architectures":["Qwen2ForProcessRewardModel"]}`:           scorer,
			`{"architectures":["LlamaForTokenClassification"]}`:          classifier,
			`{"architectures":["PanguEmbeddedForCausalLM"]}`:             generator,
			`{"architectures":["ChatGLMModel"]}`:                         generator,
			`{"model_type":"xlm-roberta"}`:                               encoder,
			`{"model_type":"Dream"}`:                                     diffusion,
			`{"_name_or_path":"Qwen/Qwen3-Reranker-4B"}`:                 reranker,
			`{"_name_or_path":"/qwen3-reranker/query-writer"}`:           generator,
		},
		"modules.json":                      {`[{"type":"sentence_transformers.models.Pooling"}]`: embedder, `["a"]`: generator},
		"config_sentence_transformers.json": {`{"model_type":"CrossEncoder"}`: reranker},
		"README.md": {
			"\ufeff---\r\npipeline_tag: text-ranking\r\n---\r\n":              reranker,
			"---\npipeline_tag: feature-extraction\n---\n":                    embedder,
			"---\npipeline_tag: text-classification\n---\n# Llama-Guard":      generator,
			"---\npipeline_tag: text-generation\ntags: [reranker]\n---\n":     generator,
			"---\npipeline_tag: text-generation\n---\n# a/Qwen3-Embedding-4B": embedder,
			"# Qwen3-Reranker-0.6B":                                           reranker,
			"# Chat\n# Qwen3-Reranker goes well with it":                      generator,
		},
	} {
		for content, want := range cases {
			files := map[string][]byte{file: []byte(content)}
			wantKind(t, content, CheckFiles("model", func(name string) []byte { return files[name] }), want)
		}
	}
}

func TestCheckGGUFStart(t *testing.T) {
	for _, test := range []struct {
		key   string
		value any
		want  kind
	}{
		{"qwen3.pooling_type", uint32(0), generator},
		{"qwen3.pooling_type", uint32(3), embedder},
		{"qwen3.pooling_type", uint32(4), reranker},
		{"qwen3.attention.causal", true, generator},
		{"qwen3.attention.causal", false, nonCausal},
		{"general.name", "Qwen3 Reranker 0.6B", reranker},
		{"general.architecture", "nomic-bert-moe", encoder},
		{"general.architecture", "gemma-embedding", embedder},
		{"general.architecture", "llada-moe", diffusion},
		{"general.architecture", "pangu-embedded", generator},
	} {
		var meta gguf.Metadata
		meta.Set("general.architecture", "qwen3")
		meta.Set(test.key, test.value)
		meta.Set("tokenizer.ggml.tokens", make([]string, 100))
		wantKind(t, test, CheckGGUFStart(gguf.Header(meta, nil)[:400]), test.want)
	}
}
