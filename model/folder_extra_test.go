package model

import (
	"errors"
	"path"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/safetensors"
)

func TestExtraTensors(t *testing.T) {
	gemma := func(testing.TB) string { return folderOf(t, modeltest.Families()["gemma3"]) }
	const layer = "model.layers.0."
	for _, folder := range []func(testing.TB) string{modeltest.Folder, modeltest.ConvertedFamilies()["qwen3_5"].Folder, gemma} {
		want := mustOpenAny(t, folder(t))
		for _, name := range []string{
			layer + "self_attn.k_scale", layer + "self_attn.v_proj.v_scale", layer + "self_attn.rotary_emb.cos_cached",
			"model.probe.layers.7.weight",
		} {
			dir := folder(t)
			rewrite(t, dir, with(name, "F32", 1))
			got := mustOpenAny(t, dir)
			wantSameTensors(t, got, want)
			wantOneWarning(t, got, path.Ext(name))
		}
		for _, name := range []string{layer + "mlp.up_proj.svdquant_lora_a", layer + "sub_norm.weight", "model.norm.bias"} {
			dir := folder(t)
			rewrite(t, dir, with(name, "F32", 1))
			if _, err := OpenAny(dir); !errors.Is(err, ErrUnsupported) {
				t.Errorf("%s: got %v, want ErrUnsupported", name, err)
			}
		}
	}
}

// The tensors of Gemma 3 are renamed, and all parts of a quantized module must follow.
func TestQuantizedModulesOfGemma3(t *testing.T) {
	const module = "model.layers.0.mlp.up_proj"
	for _, method := range []string{bitsandbytes, methodGPTQ} {
		m := modeltest.Families()["gemma3"]
		m.Config = map[string]any{"quantization_config": map[string]any{"quant_method": method, "load_in_4bit": true}}
		dir := folderOf(t, m)
		rewrite(t, dir, func(all []safetensors.Tensor) []safetensors.Tensor {
			i := slices.IndexFunc(all, func(t safetensors.Tensor) bool { return t.Name == module+".weight" })
			rows, cols := all[i].Shape[0], all[i].Shape[1]
			parts, _ := bnbTensors(module+".weight", "nf4", rows, cols, true)
			if method == methodGPTQ {
				parts = with(module+".qweight", "I32", cols/8, rows)(nil)
				parts = with(module+".scales", "F16", 1, rows)(parts)
				parts = with(module+".bias", "F16", rows)(parts)
			}
			return slices.Replace(all, i, i+1, parts...)
		})
		if got := mustOpen(t, dir).Warnings(); len(got) > 0 {
			t.Errorf("%s: got warnings %q, want none", method, got)
		}
	}
}
