package model

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/safetensors"
)

// rewrite changes the tensors in a folder's model.safetensors.
func rewrite(t *testing.T, dir string, change func([]safetensors.Tensor) []safetensors.Tensor) {
	t.Helper()
	_, tensors, err := safetensors.Parse(readFile(t, dir, "model.safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	var entries []safetensors.Entry
	var data []byte
	for _, tensor := range change(tensors) {
		entries, data = append(entries, tensor.Entry), append(data, tensor.Data...)
	}
	writeFile(t, dir, "model.safetensors", append(safetensors.Header(nil, entries, 0, 8), data...))
}

// renaming returns a change for rewrite that replaces the first old in each name; "" is its start.
func renaming(old, new string) func([]safetensors.Tensor) []safetensors.Tensor {
	return func(tensors []safetensors.Tensor) []safetensors.Tensor {
		for i := range tensors {
			tensors[i].Name = strings.Replace(tensors[i].Name, old, new, 1)
		}
		return tensors
	}
}

// with returns a change for rewrite that adds or replaces a tensor, which holds zeros.
func with(name, kind string, shape ...int) func([]safetensors.Tensor) []safetensors.Tensor {
	return func(tensors []safetensors.Tensor) []safetensors.Tensor {
		entry := safetensors.Entry{Name: name, Type: kind, Shape: shape}
		tensors = slices.DeleteFunc(tensors, func(t safetensors.Tensor) bool { return t.Name == name })
		return append(tensors, safetensors.Tensor{Entry: entry, Data: make([]byte, entry.Bytes())})
	}
}

// mustOpen opens a model until the test ends.
func mustOpen(t *testing.T, path string) *Checkpoint {
	t.Helper()
	ck, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	return ck
}

// TestWrappedNames checks that what training leaves in a folder does not change the model.
func TestWrappedNames(t *testing.T) {
	for _, family := range []string{"llama", "gpt2"} {
		want := mustOpen(t, folderOf(t, modeltest.Families()[family]))
		for name, change := range map[string]func([]safetensors.Tensor) []safetensors.Tensor{
			"torch.compile":   renaming("", "_orig_mod."),
			"DDP and compile": renaming("", "module._orig_mod."),
			"compiled blocks": renaming(".1.", ".1._orig_mod."),
			"FSDP":            renaming(".1.", ".1._fsdp_wrapped_module._checkpoint_wrapped_module."),
			"PEFT, merged":    renaming("", "base_model.model."),
			"Lightning":       renaming("", "model."),
			"any container":   renaming("", "policy.llm."),
		} {
			dir := folderOf(t, modeltest.Families()[family])
			rewrite(t, dir, change)
			got := mustOpen(t, dir)
			if !slices.Equal(got.Names(), want.Names()) || got.Warnings() != nil {
				t.Fatalf("%s, %s: tensors %v, warnings %q", family, name, got.Names(), got.Warnings())
			}
			for _, tensor := range want.Names() {
				if !got.tensors[tensor].equal(want.tensors[tensor]) {
					t.Errorf("%s, %s: %s differs", family, name, tensor)
				}
			}
		}
	}
}

// TestWarnings checks that no adapter, and no generation_config.json, is left out without a word.
func TestWarnings(t *testing.T) {
	const lora = "model.layers.0.self_attn.v_proj.lora_A.default.weight"
	for want, files := range map[string][]string{
		"(adapter_model.safetensors) is left out":         {"adapter_config.json", "adapter_model.safetensors"},
		"(adapter_config.json) is left out":               {"adapter_config.json"},
		"(adapter/adapter_model.safetensors) is left out": {"adapter/adapter_config.json", "adapter/adapter_model.safetensors"},
		"generation_config.json cannot be read":           {"generation_config.json"},
		"(tensor " + lora + ") is left out":               nil,
	} {
		dir := folderOf(t, small())
		if err := os.Mkdir(filepath.Join(dir, "adapter"), 0o755); err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			writeFile(t, dir, name, []byte("{"))
		}
		if files == nil {
			rewrite(t, dir, with(lora, "F32", 2, 4))
		}
		got := mustOpen(t, dir).Warnings()
		if len(got) != 1 || !strings.Contains(got[0], want) || strings.Contains(got[0], "adapter") != strings.Contains(got[0], "merge_and_unload") {
			t.Errorf("%q, want one warning with %q and the way on", got, want)
		}
	}
}

// refused checks that an error is one line of a known kind with the cause and then one next step.
func refused(t *testing.T, err error, cause, next string) {
	t.Helper()
	if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrUnsupported) {
		t.Errorf("%v, want a refusal for %q", err, cause)
		return
	}
	_, after, found := strings.Cut(err.Error(), cause)
	steps := 0
	for e := err; errors.As(e, new(advised)); steps++ {
		var a advised
		errors.As(e, &a)
		e = a.error
	}
	if !found || !strings.Contains(after, next) || steps != 1 || strings.Contains(err.Error(), "\n") {
		t.Errorf("%v, with %d next steps; want %q and then %q", err, steps, cause, next)
	}
}

// TestRefusedFolders checks that refusals name the cause and the next step.
func TestRefusedFolders(t *testing.T) {
	const v = "model.layers.0.self_attn.v_proj"
	tensors := func(changes ...func([]safetensors.Tensor) []safetensors.Tensor) func(string) {
		return func(dir string) {
			for _, change := range changes {
				rewrite(t, dir, change)
			}
		}
	}
	config := func(members string) func(string) { // of two equal members, the later one counts
		return func(dir string) {
			text := bytes.TrimSuffix(bytes.TrimSpace(readFile(t, dir, "config.json")), []byte("}"))
			writeFile(t, dir, "config.json", append(text, ","+members+"}"...))
		}
	}
	link := func(name string) func(string) {
		return func(dir string) {
			_ = os.Remove(filepath.Join(dir, name)) // it may not exist
			if err := os.Symlink("../../blobs/4b98", filepath.Join(dir, name)); err != nil {
				t.Skip(err)
			}
		}
	}
	for _, test := range []struct {
		change      func(dir string)
		cause, next string
	}{
		{tensors(renaming("v_proj.", "v_proj.base_layer.")), "LoRA adapter that is not merged", "merge_and_unload"},
		{tensors(with(v+".weight", "U32", 2, 1), with(v+".scales", "F16", 2, 1)), "MLX", "--dequantize"},
		{tensors(renaming("v_proj.weight", "v_proj.qweight")), "GPTQ or AWQ", "quantized from"},
		{tensors(with(v+".weight", "U8", 4, 1)), "is of type U8", "quantized from"},
		{tensors(with(v+".weight", "F32", 0)), "has shape [0]", "FSDP"},
		{tensors(with("_orig_mod.model.norm.weight", "F32", 1)), "occurs twice", "save it again"},
		{tensors(renaming("lm_head.", "v_head.")), "lm_head.weight is missing", "tie_word_embeddings"},
		{config(`"num_hidden_layers":1`), "num_hidden_layers is 1, the file has 3 layers", "set it to 3"},
		{config(`"num_hidden_layers":4`), "num_hidden_layers is 4, the file has 3 layers", "set it to 3"},
		{config(`"vocab_size":7`), "embed_tokens.weight has shape", "set vocab_size to"},
		{config(`"intermediate_size":7`), "gate_proj.weight has shape", "config.json describes another model"},
		{config(`"model_type":"olmo"`), `architecture "olmo"`, "python convert_hf_to_gguf.py "},
		{config(`"architectures":["LlamaEagle"]`), `class "LlamaEagle"`, "AutoModelForCausalLM"},
		{link("model.safetensors"), "model.safetensors is a broken symbolic link", "cp -rL"},
		{link("config.json"), "config.json is a broken symbolic link", "cp -rL"},
		{link("chat_template.jinja"), "chat_template.jinja is a broken symbolic link", "cp -rL"},
		{func(dir string) { writeFile(t, dir, "tokenizer.json", []byte("{")) }, "tokenizer.json", "intact tokenizer files"},
	} {
		dir := folderOf(t, modeltest.Families()["llama"])
		test.change(dir)
		ck, err := Open(dir)
		if err == nil {
			_, err = ck.Vocabulary()
			_ = ck.Close()
		}
		refused(t, err, test.cause, test.next)
	}
	// The hub's client judges a model by config.json alone.
	refused(t, CheckConfig([]byte(`{`+llamaJSON+`,"quantization_config":{"group_size":32,"bits":4,"mode":"ternary"}}`)), "MLX", "--dequantize")
	refused(t, CheckConfig([]byte(`{"model_type":"olmo"}`)), `architecture "olmo"`, "convert_hf_to_gguf.py")
}

// TestRefusedFiles does the same for files.
func TestRefusedFiles(t *testing.T) {
	g := modeltest.NewGGUF(modeltest.Families()["llama"])
	whole := g.Bytes()
	first, second := whole[:len(whole)/2], whole[len(whole)/2:]
	g.Set("tokenizer.ggml.model", "gpt2")
	g.Set("tokenizer.ggml.tokens", []string{"a", "b"})
	t.Chdir(t.TempDir())
	for _, test := range []struct {
		name        string
		data        []byte
		cause, next string
	}{
		{"m.gguf.part1of2", first, "part 1 of 2", "join them first, cat m.gguf.part* > m.gguf"},
		{"my m.gguf.part2of2", second, "part 2 of 2", `cat "my m.gguf".part* > "my m.gguf"`},
		{"m.gguf.part1of12", first, "part 1 of 12", "cat m.gguf.part{1..12}of12 > m.gguf"},
		{"m.gguf-split-b", second, "pieces", "cat m.gguf-split-* > m.gguf"},
		{"short.gguf", first, "truncated", "download the file again"},
		{"no-merges.gguf", g.Bytes(), "there is no tokenizer.ggml.merges", "convert the model again"},
		{"model.safetensors", safetensorsFile("{}", nil), "but safetensors", "give the directory, ."},
		{"pytorch_model.bin", []byte("PK\x03\x04"), "PyTorch", "save_pretrained"},
		{"page.gguf", []byte("<!DOCTYPE html>"), "a web page", "hf:owner/name"},
	} {
		writeFile(t, ".", test.name, test.data)
		ck, err := OpenAny(test.name)
		if err == nil {
			_, err = ck.Tokenizer()
			_ = ck.Close()
		}
		refused(t, err, test.cause, test.next)
	}
	writeFile(t, ".", "joined.gguf.part1of2", whole) // the others were appended to it
	mustOpen(t, "joined.gguf.part1of2")
}
