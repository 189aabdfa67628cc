package modeltest

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
)

// Drafting returns the GGUF file of a tiny model with a head for multi-token prediction:
// llama.cpp's qwen35 with a recurrent block, a block with attention, and the head as block 2.
// Matrices are in bfloat16, all else is in float32; its tokens are the bytes.
//
// The blocks add little to the embeddings, and the head passes on the embedding of the token that
// it is given. So the head often agrees with the model, although nothing was trained.
func Drafting() *GGUF {
	const vocab, width, heads, head, state = 256, 256, 2, 128, 128
	g := &GGUF{Version: 3, align: 32}
	g.Set("general.architecture", "qwen35")
	g.Set("general.name", "Tiny")
	for _, k := range []struct {
		key string
		n   uint32
	}{
		{"block_count", 3}, {"nextn_predict_layers", 1}, {"full_attention_interval", 2}, {"context_length", 512},
		{"embedding_length", width}, {"feed_forward_length", width}, {"vocab_size", vocab},
		{"attention.head_count", heads}, {"attention.head_count_kv", heads}, {"attention.key_length", head}, {"attention.value_length", head},
		{"ssm.inner_size", heads * state}, {"ssm.conv_kernel", 4}, {"ssm.state_size", state}, {"ssm.time_step_rank", heads}, {"ssm.group_count", heads},
	} {
		g.Set("qwen35."+k.key, k.n)
	}
	g.Set("qwen35.attention.layer_norm_rms_epsilon", float32(1e-6))
	g.Set("qwen35.rope.dimension_sections", []int32{head / 4, head / 8, head / 8, 0})
	g.Set("general.quantization_version", uint32(2))
	g.Set("general.file_type", uint32(32)) // mostly bfloat16
	g.setByteTokenizer()

	rng := rand.New(rand.NewPCG(17, 19))
	// add adds a tensor of normal numbers around mean(index); a matrix has outputs of about a size.
	add := func(name string, size float64, mean func(i int) float64, shape ...int) {
		t, n := Tensor{Name: name, Offset: -1}, 1
		for _, d := range shape {
			t.Dims, n = append([]uint64{uint64(d)}, t.Dims...), n*d
		}
		plain := len(shape) == 1 || strings.Contains(name, "conv")
		if !plain {
			t.Kind = 30 // bf16
		}
		for i := range n {
			x := float32(mean(i) + size*rng.NormFloat64()/math.Sqrt(float64(shape[len(shape)-1])))
			if plain {
				t.Data = binary.LittleEndian.AppendUint32(t.Data, math.Float32bits(x))
			} else {
				t.Data = binary.LittleEndian.AppendUint16(t.Data, uint16(math.Float32bits(x)>>16))
			}
		}
		g.Tensors = append(g.Tensors, t)
	}
	matrix := func(name string, size float64, rows, cols int) {
		add(name+".weight", size, func(int) float64 { return 0 }, rows, cols)
	}
	vector := func(name string, value float64, n int) { add(name, 0, func(int) float64 { return value }, n) }
	matrix("token_embd", 16, vocab, width)
	matrix("output", 6, vocab, width)
	clear(g.Tensor("output.weight").Data[2*128*width:]) // so it writes ASCII, which is valid UTF-8
	vector("output_norm.weight", 1, width)
	for b := range 3 {
		p := fmt.Sprintf("blk.%d.", b)
		vector(p+"attn_norm.weight", 1, width)
		vector(p+"post_attention_norm.weight", 1, width)
		if b == 0 {
			matrix(p+"attn_qkv", 1, 3*heads*state, width)
			matrix(p+"attn_gate", 1, heads*state, width)
			matrix(p+"ssm_conv1d", 1, 3*heads*state, 4)
			matrix(p+"ssm_alpha", 1, heads, width)
			matrix(p+"ssm_beta", 1, heads, width)
			matrix(p+"ssm_out", 0.1, width, heads*state)
			vector(p+"ssm_dt.bias", 0, heads)
			vector(p+"ssm_a", -1, heads)
			vector(p+"ssm_norm.weight", 1, state)
		} else {
			matrix(p+"attn_q", 1, 2*heads*head, width) // with a gate
			matrix(p+"attn_k", 1, heads*head, width)
			matrix(p+"attn_v", 1, heads*head, width)
			matrix(p+"attn_output", 0.1, width, heads*head)
			vector(p+"attn_q_norm.weight", 1, head)
			vector(p+"attn_k_norm.weight", 1, head)
		}
		matrix(p+"ffn_gate", 1, width, width)
		matrix(p+"ffn_up", 1, width, width)
		matrix(p+"ffn_down", 0.1, width, width)
	}
	add("blk.2.nextn.eh_proj.weight", 0.05, func(i int) float64 {
		if i/(2*width) == i%(2*width) {
			return 1
		}
		return 0
	}, width, 2*width)
	for _, norm := range []string{"enorm", "hnorm", "shared_head_norm"} {
		vector("blk.2.nextn."+norm+".weight", 1, width)
	}
	return g
}
