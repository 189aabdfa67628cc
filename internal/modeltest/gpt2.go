package modeltest

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// gpt2 sets the weights of a model of architecture gpt2, under ggml's names.
func (t *Model) gpt2(add func(name string, mean, deviation float64, shape ...int)) {
	in, out := math.Sqrt(1/float64(t.Hidden)), math.Sqrt(1/float64(t.FFN))
	norm := func(name string) {
		add(name+".weight", 1, 0.2, t.Hidden)
		add(name+".bias", 0, 0.2, t.Hidden)
	}
	linear := func(name string, deviation float64, rows, cols int) {
		add(name+".weight", 0, deviation, rows, cols)
		add(name+".bias", 0, 0.3, rows)
	}
	add("token_embd.weight", 0, 1, t.Vocab, t.Hidden)
	add("position_embd.weight", 0, 0.5, t.positions(), t.Hidden)
	for l := range t.Layers {
		p := fmt.Sprintf("blk.%d.", l)
		norm(p + "attn_norm")
		linear(p+"attn_qkv", 1.5*in, 3*t.Hidden, t.Hidden)
		linear(p+"attn_output", in, t.Hidden, t.Hidden)
		norm(p + "ffn_norm")
		linear(p+"ffn_up", in, t.FFN, t.Hidden)
		linear(p+"ffn_down", 2*out, t.Hidden, t.FFN)
	}
	norm("output_norm")
}

// gpt2Config returns the members of config.json that differ from Llama's.
func (t *Model) gpt2Config() map[string]any {
	return map[string]any{
		"architectures": []string{"GPT2LMHeadModel"}, "model_type": "gpt2", "activation_function": "gelu_new",
		"n_layer": t.Layers, "n_embd": t.Hidden, "n_head": t.Heads, "n_inner": t.FFN, "vocab_size": t.Vocab,
		"n_positions": t.positions(), "layer_norm_epsilon": t.NormEps,
	}
}

// gpt2Names are the names in Hugging Face folders.
var gpt2Names = strings.NewReplacer(
	"blk.", "transformer.h.", "attn_norm", "ln_1", "attn_qkv", "attn.c_attn", "attn_output", "attn.c_proj",
	"ffn_norm", "ln_2", "ffn_up", "mlp.c_fc", "ffn_down", "mlp.c_proj",
	"token_embd", "transformer.wte", "position_embd", "transformer.wpe", "output_norm", "transformer.ln_f",
)

// stored returns a weight as a Hugging Face folder has it: GPT-2's matrices are transposed.
func (t *Model) stored(name string) (as string, w []float32, shape []int) {
	w, shape = t.Weights[name], t.Shapes[name]
	switch t.Arch {
	case "gpt2":
	case "gemma3_text": // whose stored norms are smaller by 1
		if strings.HasSuffix(name, "_norm.weight") {
			w = slices.Clone(w)
			for i := range w {
				w[i]--
			}
		}
		return gemma3Names.Replace(name), w, shape
	default:
		return name, w, shape
	}
	if len(shape) == 2 && strings.HasPrefix(name, "blk.") {
		rows, cols := shape[0], shape[1]
		w, shape = slices.Clone(w), []int{cols, rows}
		for i := range w {
			w[i] = t.Weights[name][i%rows*cols+i/rows]
		}
	}
	return gpt2Names.Replace(name), w, shape
}
