package export

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// familyShape is a model of a family, with about the shapes of the published one that it is named
// after.
type familyShape struct {
	modelType                                        string
	layers, hidden, ffn, heads, kvHeads, head, vocab int
	tied                                             bool
	more                                             string // further members of config.json
}

// layerTypes returns the member of config.json in which every nth layer has full attention.
func layerTypes(layers, n int, other string) string {
	types := slices.Repeat([]string{other}, layers)
	for i := n - 1; i < layers; i += n {
		types[i] = "full_attention"
	}
	return `"layer_types": ["` + strings.Join(types, `", "`) + `"]`
}

func experts(count, used, ffn int) string {
	return fmt.Sprintf(`"num_experts": %d, "num_local_experts": %[1]d, "num_experts_per_tok": %d,
		"moe_intermediate_size": %d`, count, used, ffn)
}

func qwen35(layers, valueHeads int) string {
	return layerTypes(layers, 4, "linear_attention") + fmt.Sprintf(`, "linear_conv_kernel_dim": 4,
		"linear_key_head_dim": 128, "linear_value_head_dim": 128, "linear_num_key_heads": 16, "linear_num_value_heads": %d,
		"rope_parameters": {"rope_type": "default", "rope_theta": 1e7, "partial_rotary_factor": 0.25,
		"mrope_section": [11, 11, 10], "mrope_interleaved": true}`, valueHeads)
}

func gemma4(layers, every int) string {
	return layerTypes(layers, every, "sliding_attention") + `, "sliding_window": 512, "global_head_dim": 512,
		"hidden_activation": "gelu_pytorch_tanh", "final_logit_softcapping": 30, "rope_parameters": {
		"full_attention": {"rope_type": "proportional", "rope_theta": 1e6, "partial_rotary_factor": 0.25},
		"sliding_attention": {"rope_type": "default", "rope_theta": 1e4}}`
}

const (
	gemma3Settings  = `"sliding_window": 512, "query_pre_attn_scalar": 256`
	graniteSettings = `"embedding_multiplier": 12, "logits_scaling": 8, "residual_multiplier": 0.22,
		"attention_multiplier": 0.01`
	qwen3VLSettings = `"rope_parameters": {"rope_type": "default", "rope_theta": 5e6, "mrope_section": [24, 20, 20],
		"mrope_interleaved": true}`
)

var familyShapes = map[string]familyShape{
	"llama2-7b":    {"llama", 32, 4096, 11008, 32, 32, 128, 32000, false, ""},
	"llama-65b":    {"llama", 80, 8192, 22016, 64, 64, 128, 32000, false, ""},
	"llama3-8b":    {"llama", 32, 4096, 14336, 32, 8, 128, 128256, false, ""},
	"llama3-70b":   {"llama", 80, 8192, 28672, 64, 8, 128, 128256, false, ""},
	"smollm2-135m": {"llama", 30, 576, 1536, 9, 3, 64, 49152, true, ""},
	"smollm3-3b":   {"smollm3", 36, 2048, 11008, 16, 4, 128, 128256, true, ""},
	"mistral-24b":  {"mistral", 40, 5120, 32768, 32, 8, 128, 131072, false, `"sliding_window": null`},
	"ministral3-3b": {"ministral3", 26, 3072, 9216, 32, 8, 128, 131072, true, `"rope_parameters": {"rope_type": "yarn",
		"rope_theta": 1e6, "factor": 16, "original_max_position_embeddings": 256, "llama_4_scaling_beta": 0.1}`},
	"mixtral-8x7b": {"mixtral", 32, 4096, 14336, 32, 8, 128, 32000, false,
		`"num_local_experts": 8, "num_experts_per_tok": 2`},
	"qwen2-0.5b":    {"qwen2", 24, 896, 4864, 14, 2, 64, 151936, true, ""},
	"qwen2-72b":     {"qwen2", 80, 8192, 29568, 64, 8, 128, 152064, false, ""},
	"qwen3-1.7b":    {"qwen3", 28, 2048, 6144, 16, 8, 128, 151936, true, ""},
	"qwen3-80-deep": {"qwen3", 80, 5120, 25600, 64, 8, 128, 151936, false, ""},
	"qwen3-30b-a3b": {"qwen3_moe", 48, 2048, 6144, 32, 4, 128, 151936, false,
		experts(128, 8, 768) + `, "norm_topk_prob": true`},
	"qwen3-vl-8b": {"qwen3_vl_text", 36, 4096, 12288, 32, 8, 128, 151936, false, qwen3VLSettings},
	"qwen3-vl-30b": {"qwen3_vl_moe_text", 48, 2048, 6144, 32, 4, 128, 151936, false,
		qwen3VLSettings + ", " + experts(128, 8, 768)},
	"qwen3.5-4b": {"qwen3_5_text", 32, 2560, 9216, 16, 4, 256, 248320, true, qwen35(32, 32)},
	"qwen3.5-27b-mtp": {"qwen3_5_text", 64, 5120, 17408, 24, 4, 256, 248320, false,
		qwen35(64, 48) + `, "mtp_num_hidden_layers": 1`},
	"qwen3.5-35b-a3b": {"qwen3_5_moe_text", 40, 2048, 512, 16, 2, 256, 248320, false,
		qwen35(40, 32) + `, "shared_expert_intermediate_size": 512, ` + experts(256, 8, 512)},
	"gemma3-1b": {"gemma3_text", 26, 1152, 6912, 4, 1, 256, 262144, true, gemma3Settings},
	"gemma3-4b": {"gemma3_text", 34, 2560, 10240, 8, 4, 256, 262208, true, gemma3Settings},
	"gemma4-e2b": {"gemma4_text", 35, 1536, 6144, 8, 1, 256, 262144, true, gemma4(35, 5) +
		`, "hidden_size_per_layer_input": 256, "num_kv_shared_layers": 20, "use_double_wide_mlp": true`},
	"gemma4-31b": {"gemma4_text", 60, 5376, 21504, 32, 16, 256, 262144, true, gemma4(60, 6) +
		`, "hidden_size_per_layer_input": 0, "attention_k_eq_v": true, "num_global_key_value_heads": 4`},
	"gemma4-26b-a4b": {"gemma4_text", 30, 2816, 2112, 16, 8, 256, 262144, true, gemma4(30, 6) +
		`, "hidden_size_per_layer_input": 0, "attention_k_eq_v": true, "num_global_key_value_heads": 2,
		"enable_moe_block": true, "num_experts": 128, "top_k_experts": 8, "moe_intermediate_size": 704`},
	"granite-8b": {"granite", 40, 4096, 12800, 32, 8, 128, 49159, true, graniteSettings},
	"granite-1b-a400m": {"granitemoe", 24, 1024, 512, 16, 8, 64, 49155, true,
		graniteSettings + `, "num_local_experts": 32, "num_experts_per_tok": 8`},
	"phi3.5-mini": {"phi3", 32, 3072, 8192, 32, 32, 96, 32064, false, ""},
	"phi4":        {"phi3", 40, 5120, 17920, 40, 10, 128, 100352, false, ""},
	"phi4-mini":   {"phi3", 32, 3072, 8192, 24, 8, 128, 200064, true, ""},
	"gpt2": {"gpt2", 12, 768, 3072, 12, 12, 64, 50257, true,
		`"n_layer": 12, "n_embd": 768, "n_head": 12, "n_positions": 1024`},
	"muse-glimmer": {"muse_glimmer_text", 52, 6656, 19968, 32, 2, 128, 202048, false,
		layerTypes(52, 4, "sliding_attention") + `, "sliding_window": 2048`},
}

// presetModel is a model as a GGUF file without the data of its tensors.
type presetModel struct {
	config  model.Config
	meta    gguf.Metadata
	tensors []gguf.Tensor
}

func (s familyShape) model(t *testing.T) presetModel {
	t.Helper()
	members := map[string]any{
		"model_type": s.modelType, "num_hidden_layers": s.layers, "hidden_size": s.hidden, "intermediate_size": s.ffn,
		"num_attention_heads": s.heads, "num_key_value_heads": s.kvHeads, "head_dim": s.head, "vocab_size": s.vocab,
		"tie_word_embeddings": s.tied, "max_position_embeddings": 4096,
	}
	require.NoError(t, json.Unmarshal([]byte("{"+s.more+"}"), &members))
	data, err := json.Marshal(members)
	require.NoError(t, err)
	c, err := model.ParseConfig(data)
	require.NoError(t, err)

	m := presetModel{config: c}
	arch := c.GGUFArch()
	if arch == "muse-glimmer" { // It is newer than b9222. Later builds have no rules of its own for it.
		arch = "qwen3"
	}
	m.meta.Set("general.architecture", arch)
	c.WriteGGUF(&m.meta, arch)
	types := map[string]packed.GGMLType{} // All other tensors are float32.
	for _, matrix := range c.Matrices() {
		types[matrix.Tensor] = packed.BF16
	}
	for _, spec := range c.Tensors() {
		name := spec.Name
		if !c.GGUFLayout() {
			name = model.GGUFName(name)
		}
		m.tensors = append(m.tensors, gguf.Tensor{Name: name, Shape: spec.Shape, Type: types[name]})
	}
	return m
}

// listedShape is a model of an architecture that only llama.cpp computes. Its matrices are small,
// because it has to be opened from a file.
type listedShape struct {
	layers int
	keys   map[string]any
	block  func(b int) string // names of the matrices of a block
}

var listedShapes = map[string]listedShape{
	"falcon": {32, map[string]any{"attention.head_count_kv": uint32(1)},
		func(int) string { return "attn_qkv attn_output ffn_up ffn_down" }},
	// This one has no key for the number of KV heads.
	"gptneox": {24, map[string]any{"use_parallel_residual": true},
		func(int) string { return "attn_qkv attn_output ffn_up ffn_down" }},
	// Its first block has no attention.
	"lfm2": {16, map[string]any{"shortconv.l_cache": uint32(3), "attention.head_count_kv": slices.Repeat([]int32{0, 2}, 8)},
		func(b int) string {
			mixers := []string{"shortconv.in_proj shortconv.out_proj", "attn_q attn_k attn_v attn_output"}
			return mixers[b%2] + " ffn_gate ffn_up ffn_down"
		}},
	"deepseek2": {27, map[string]any{
		"attention.head_count_kv": uint32(8), "attention.kv_lora_rank": uint32(256), "leading_dense_block_count": uint32(1),
		"expert_count": uint32(4), "expert_used_count": uint32(2), "expert_shared_count": uint32(1),
		"expert_feed_forward_length": uint32(256),
	}, func(b int) string {
		return "attn_q attn_kv_a_mqa attn_kv_b attn_output " + []string{
			"ffn_gate ffn_up ffn_down", "ffn_gate_exps ffn_up_exps ffn_down_exps ffn_gate_shexp ffn_up_shexp ffn_down_shexp",
		}[min(b, 1)]
	}},
}

func (s listedShape) model(t *testing.T, arch string) presetModel {
	t.Helper()
	var m presetModel
	m.meta.Set("general.architecture", arch)
	keys := map[string]any{
		"block_count": uint32(s.layers), "context_length": uint32(4096), "embedding_length": uint32(256),
		"feed_forward_length": uint32(256), "attention.head_count": uint32(8),
		"attention.layer_norm_epsilon": float32(1e-5), "attention.layer_norm_rms_epsilon": float32(1e-5),
	}
	maps.Copy(keys, s.keys)
	for key, value := range keys {
		m.meta.Set(arch+"."+key, value)
	}
	add := func(name string) {
		shape := []int{64, 256}
		if strings.HasSuffix(name, "_exps") {
			shape = []int{4, 64, 256}
		}
		m.tensors = append(m.tensors, gguf.Tensor{Name: name + ".weight", Shape: shape, Type: packed.BF16})
	}
	add("token_embd")
	add("output")
	for b := range s.layers {
		for name := range strings.FieldsSeq(s.block(b)) {
			add(fmt.Sprintf("blk.%d.%s", b, name))
		}
	}
	path := filepath.Join(t.TempDir(), "model.gguf")
	m.write(t, path)
	ck, err := model.OpenAny(path)
	require.NoError(t, err)
	m.config = ck.Config()
	require.NoError(t, ck.Close())
	return m
}

// write writes the model as a sparse file, whose weights are all zero.
func (m presetModel) write(t *testing.T, path string) {
	t.Helper()
	header := gguf.Header(m.meta, m.tensors)
	size := int64(len(header))
	for _, tensor := range m.tensors {
		size += gguf.Padded(tensor.Bytes())
	}
	require.NoError(t, os.WriteFile(path, header, 0o644))
	require.NoError(t, os.Truncate(path, size))
}

// eachPresetModel runs a subtest for each model.
func eachPresetModel(t *testing.T, test func(t *testing.T, name string, m presetModel)) {
	t.Helper()
	for name, shape := range familyShapes {
		t.Run(name, func(t *testing.T) { test(t, name, shape.model(t)) })
	}
	for arch, shape := range listedShapes {
		t.Run(arch, func(t *testing.T) { test(t, arch, shape.model(t, arch)) })
	}
}

// TestWritePresetModels writes the input of bench/peers/golden_presets.py.
func TestWritePresetModels(t *testing.T) {
	dir := os.Getenv("PARETOPRESS_PRESETS_OUT")
	if dir == "" {
		t.Skip("PARETOPRESS_PRESETS_OUT names no directory; make golden-presets sets it")
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "presets.txt"), []byte(strings.Join(PresetNames(), " ")), 0o644))
	eachPresetModel(t, func(t *testing.T, name string, m presetModel) { m.write(t, filepath.Join(dir, name+".gguf")) })
}
