package llamatest

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model/gguf"
)

// Random writes a tiny model of an architecture of llama.cpp with random float32 weights, 6 blocks
// and 128 words, and returns its path. Only numbers that fit together are given: which tensors the
// architecture has is what llama.cpp says when it misses one.
func Random(tb testing.TB, arch string) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), arch+".gguf")
	tensors, ok := discovered.Load(arch)
	if !ok {
		tensors = discover(tb, path, arch)
		discovered.Store(arch, tensors)
	}
	if err := write(path, metadata(arch), tensors.([]gguf.Tensor), true); err != nil {
		tb.Fatal(err)
	}
	return path
}

// discovered holds the results of discover by architecture.
var discovered sync.Map

// discover returns the tensors of an architecture. It has llama.cpp load a file at path again and
// again until nothing is missing.
func discover(tb testing.TB, path, arch string) []gguf.Tensor {
	tb.Helper()
	child, err := llama.Start(tb.Context(), Libraries(tb))
	if err != nil {
		tb.Fatal(err)
	}
	defer child.Close()
	meta, tensors := metadata(arch), optional(arch)
	for range 3000 {
		if err := write(path, meta, tensors, false); err != nil {
			tb.Fatal(err)
		}
		var none []llama.Weight
		err := child.Call(tb.Context(), llama.MethodLoad, llama.LoadArgs{Path: path, Threads: 1, Exact: true}, &none)
		if err == nil {
			return tensors
		}
		if name := missing.FindStringSubmatch(err.Error()); name != nil {
			tensors = append(tensors, gguf.Tensor{Name: name[1], Shape: likelyShape(tensors, name[1])})
			continue
		}
		wrong := wrongShape.FindStringSubmatch(err.Error())
		at := slices.IndexFunc(tensors, func(t gguf.Tensor) bool { return wrong != nil && t.Name == wrong[1] })
		if at < 0 {
			tb.Fatalf("%s: %v", arch, err)
		}
		tensors[at].Shape = shape(wrong[2])
	}
	tb.Fatalf("%s: there is no end of missing tensors", arch)
	return nil
}

// What llama.cpp says of a tensor that is not there, or is not as it must be.
var (
	missing    = regexp.MustCompile(`tensor '([^']+)' not found`)
	wrongShape = regexp.MustCompile(`tensor '([^']+)' has wrong shape; expected ([ 0-9,]+), got`)
)

// shape reads a shape, of which the innermost dimension comes first.
func shape(text string) (dims []int) {
	for _, n := range strings.Split(text, ",") {
		d, _ := strconv.Atoi(strings.TrimSpace(n)) // the expression above takes digits alone
		dims = append([]int{d}, dims...)
	}
	for len(dims) > 1 && dims[0] == 1 {
		dims = dims[1:]
	}
	return dims
}

// write writes a file of float32 tensors. Unless they are to be filled it is a hole after the
// header.
func write(path string, m gguf.Metadata, tensors []gguf.Tensor, fill bool) error {
	data := gguf.Header(m, tensors)
	size := int64(len(data))
	for _, t := range tensors {
		size += gguf.Padded(t.Bytes())
	}
	if !fill {
		if err := os.WriteFile(path, data, 0o644); err != nil {
			return err
		}
		return os.Truncate(path, size)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	data = slices.Grow(data, int(size)-len(data))
	for _, t := range tensors {
		mean, deviation := weights(t)
		for range t.Bytes() / 4 {
			data = binary.LittleEndian.AppendUint32(data, math.Float32bits(float32(mean+deviation*rng.NormFloat64())))
		}
		data = append(data, make([]byte, gguf.Padded(t.Bytes())-t.Bytes())...)
	}
	return os.WriteFile(path, data, 0o644)
}

// weights returns the distribution of the weights of a tensor, which is about as in trained
// models.
func weights(t gguf.Tensor) (mean, deviation float64) {
	switch name := t.Name; {
	case strings.Contains(name, "norm") && strings.HasSuffix(name, "weight"), strings.Contains(name, "scale"), strings.Contains(name, "rope_f"):
		return 1, 0
	case strings.HasSuffix(name, "ssm_a"):
		return -1, 0
	case len(t.Shape) == 1:
		return 0, 0.01
	}
	return 0, 1 / math.Sqrt(float64(t.Shape[len(t.Shape)-1]))
}

// optional lists tensors that llama.cpp does not ask for, since files have one of two forms, but
// then uses.
func optional(arch string) (tensors []gguf.Tensor) {
	add := func(blocks []int, names ...string) {
		for _, b := range blocks {
			for _, name := range names {
				tensors = append(tensors, gguf.Tensor{Name: fmt.Sprintf("blk.%d.%s", b, name), Shape: []int{1}})
			}
		}
	}
	switch arch {
	case "qwen35", "qwen35moe", "qwen3next":
		add([]int{0, 2, 4}, "attn_qkv.weight", "attn_gate.weight")
	case "granitehybrid":
		add([]int{1, 3}, "ssm_conv1d.bias")
	}
	return tensors
}

// metadata returns keys that fit every architecture, and changes those that do not fit this one.
func metadata(arch string) (m gguf.Metadata) {
	m.Set("general.architecture", arch)
	m.Set("tokenizer.ggml.model", "no_vocab")
	width, heads := uint32(256), uint32(2)
	latent := strings.HasPrefix(arch, "deepseek") && arch != "deepseek"
	if latent {
		width, heads = 128, 1
	}
	keys := map[string]any{
		"vocab_size": uint32(128), "context_length": uint32(128), "embedding_length": width, "block_count": uint32(6), "leading_dense_block_count": uint32(1),
		"feed_forward_length": uint32(128), "full_attention_interval": uint32(2), "use_parallel_residual": false, "logit_scale": float32(1),
		"attention.head_count": heads, "attention.head_count_kv": heads, "attention.q_lora_rank": uint32(512), "attention.kv_lora_rank": uint32(512),
		"attention.sliding_window": uint32(16), "attention.sliding_window_pattern": uint32(2), "attention.layer_norm_epsilon": float32(1e-5), "attention.layer_norm_rms_epsilon": float32(1e-5),
		"ssm.inner_size": 2 * width, "ssm.conv_kernel": uint32(4), "ssm.state_size": uint32(128), "ssm.time_step_rank": heads, "ssm.group_count": uint32(2), "shortconv.l_cache": uint32(3),
		"rope.dimension_sections":    []int32{int32(width / heads / 4), int32(width / heads / 4), int32(width / heads / 4), int32(width / heads / 4)},
		"expert_feed_forward_length": uint32(64), "interleave_moe_layer_step": uint32(2), "expert_count": uint32(4), "expert_used_count": uint32(2), "expert_shared_count": uint32(1),
		"attention.indexer.head_count": uint32(1), "attention.indexer.key_length": uint32(64), "attention.indexer.top_k": uint32(8),
		"expert_gating_func": uint32(2), "experts_per_group": uint32(1), "expert_shared_feed_forward_length": uint32(64),
	}
	if latent {
		maps.Copy(keys, map[string]any{"attention.key_length": uint32(576), "attention.value_length": uint32(512), "rope.dimension_count": uint32(64), "attention.key_length_mla": uint32(192), "attention.value_length_mla": uint32(128)})
	}
	switch arch {
	case "qwen35", "qwen35moe", "qwen3next":
		keys["ssm.inner_size"] = uint32(256)
	case "gemma4":
		for _, key := range []string{"attention.key_length", "attention.value_length", "rope.dimension_count"} {
			keys[key], keys[key+"_swa"] = width/heads, width/heads
		}
		keys["embedding_length_per_layer_input"], keys["attention.shared_kv_layers"], keys["rope.freq_base_swa"] = width/2, uint32(0), float32(10000)
		keys["attention.sliding_window_pattern"] = bools(1, 1, 1, 1, 1, 0)
	case "granitehybrid", "lfm2", "lfm2moe":
		keys["attention.head_count"], keys["attention.head_count_kv"] = []int32{2, 0, 2, 0, 2, 2}, []int32{2, 0, 2, 0, 2, 2}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		m.Set(arch+"."+key, keys[key])
	}
	return m
}

// bools returns an array of truth values as GGUF files have it.
func bools(x ...byte) []byte {
	return append([]byte{9, 0, 0, 0, 7, 0, 0, 0, byte(len(x)), 0, 0, 0, 0, 0, 0, 0}, x...)
}

// likelyShape returns the shape that a tensor has in an earlier block, which spares llama.cpp an
// attempt to load the model.
func likelyShape(known []gguf.Tensor, name string) []int {
	if parts := strings.SplitN(name, ".", 3); parts[0] == "blk" {
		for _, t := range slices.Backward(known) {
			if strings.HasSuffix(t.Name, "."+parts[2]) {
				return t.Shape
			}
		}
	}
	return []int{1}
}
