package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// TestExportConverted rounds a folder with experts and drops some, without llama.cpp.
func TestExportConverted(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	folder, config, out := modeltest.ConvertedFamilies()["qwen3_5_moe"].Folder(t), filepath.Join(dir, "levels"), filepath.Join(dir, "m.gguf")
	require.NoError(t, os.WriteFile(config, []byte("blk.1.ffn_up_exps.weight: q4_0\n"), 0o644))
	r := call(t, env, "export", "--model", folder, "--format", "gguf", "--config", config, "--out", out)
	require.Equal(t, exitOK, r.code, r.err)
	require.Contains(t, r.out+r.err, "convert_hf_to_gguf.py --mmproj")
	ck, err := model.OpenAny(out)
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	up, err := ck.Tensor("blk.1.ffn_up_exps.weight")
	require.NoError(t, err)
	require.Equal(t, "Q4_0", up.Type)
	require.NotEmpty(t, ck.Config().MTP())
	require.Equal(t, object(t, env, "model", "info", folder)["parameters"], object(t, env, "model", "info", out)["parameters"])
}

// TestPublishConverted publishes the folder of a model for pictures, with an mmproj file.
func TestPublishConverted(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	env["PARETOPRESS_LLAMA"] = llamatest.Libraries(t)
	write := func(name string, data []byte) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o644))
		return filepath.Join(dir, name)
	}
	projector := func(arch string, width uint32) string {
		var keys gguf.Metadata
		keys.Set("general.architecture", arch)
		keys.Set("clip.vision.projection_dim", width)
		return write("eyes.gguf", append(gguf.Header(keys, []gguf.Tensor{{Name: "v.w", Shape: []int{8}, Type: packed.F32}}), make([]byte, 32)...))
	}
	out := filepath.Join(dir, "out")
	command := []string{"publish", modeltest.ConvertedFamilies()["qwen3_5_moe"].Folder(t), "--out", out, "--sizes", "600kB", "--types", "q8_0,q4_0",
		"--text", write("text", modeltest.Prose(1024)), "--seq-len", "64", "--calibration-tokens", "256", "--context", "64"}
	require.Contains(t, call(t, env, append(command, "--mmproj", projector("llama", 64))...).err, "not an mmproj file")
	require.Contains(t, call(t, env, append(command, "--mmproj", projector("clip", 128))...).err, "hidden size 128")
	r := call(t, env, append(command, "--mmproj", projector("clip", 64))...)
	require.Equal(t, exitOK, r.code, r.err)
	require.Equal(t, exitNothingNew, call(t, env, command...).code, "the file stays without its flag")
	files, err := filepath.Glob(filepath.Join(out, "mmproj-*.gguf"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	readme, err := os.ReadFile(filepath.Join(out, "README.md"))
	require.NoError(t, err)
	require.Contains(t, string(readme), " --mmproj "+filepath.Base(files[0]))
}

// TestEvalReroutes checks that eval says how often a rounded mixture chooses other experts.
func TestEvalReroutes(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	config, text := filepath.Join(dir, "levels"), filepath.Join(dir, "text")
	require.NoError(t, os.WriteFile(config, []byte("blk.0.attn_v.weight: q4_0\nblk.0.attn_output.weight: q4_0\n"), 0o644))
	require.NoError(t, os.WriteFile(text, []byte(strings.Repeat("The quick brown fox jumps over 13 lazy dogs. ", 30)), 0o644))
	args := []string{"eval", "--model", modeltest.ConvertedFamilies()["gemma4_moe"].Folder(t), "--config", config, "--text", text, "--seq-len", "128"}
	share, _ := object(t, env, args...)["rerouted"].(float64)
	require.True(t, share > 0 && share < 0.5, share)
	require.Contains(t, call(t, env, args...).out, "a layer selects different experts for")
}

// TestConvertedSizes checks what a run of two sizes says of a model for pictures that has no chat
// template, and that each file gets a Modelfile.
func TestConvertedSizes(t *testing.T) {
	t.Parallel()
	env, dir := dataEnv(t), t.TempDir()
	text := filepath.Join(dir, "text")
	require.NoError(t, os.WriteFile(text, []byte(strings.Repeat("The quick brown fox jumps over 13 lazy dogs. ", 30)), 0o644))
	r := call(t, env, "run", "--model", modeltest.ConvertedFamilies()["gemma4"].Folder(t), "--size", "440kB,480kB", "--types", "q8_0,q4_0",
		"--text", text, "--seq-len", "32", "--quick", "--out", filepath.Join(dir, "run"))
	require.Equal(t, exitOK, r.code, r.err)
	require.Contains(t, r.err, "--mmproj")
	require.Contains(t, r.err, "will have no chat template")
	modelfiles, _ := filepath.Glob(filepath.Join(dir, "run", "*.Modelfile"))
	require.Len(t, modelfiles, 2)
}

// TestConvertedRefusals checks that what a mixture cannot have is refused by name, before any work.
func TestConvertedRefusals(t *testing.T) {
	t.Parallel()
	env, dir, all := dataEnv(t), t.TempDir(), modeltest.ConvertedFamilies()
	mixture, text, importance := all["qwen3_5_moe"].Folder(t), filepath.Join(dir, "text"), filepath.Join(dir, "i.gguf")
	require.NoError(t, os.WriteFile(text, []byte(strings.Repeat("The quick brown fox jumps over 13 lazy dogs. ", 100)), 0o644))
	object(t, env, "export", mixture, "--text", text, "--seq-len", "32", "--max-seqs", "2", "--imatrix", importance)
	for want, args := range map[string][]string{
		"use --heal-method scales":             {"run", "--model", mixture, "--bpw", "5", "--deployable", "vllm", "--heal", "best", "--heal-method", "lora"},
		"transformers cannot keep the experts": {"run", "--model", mixture, "--bpw", "5", "--deployable", "transformers"},
		"which has no experts":                 {"run", "--model", all["qwen3_5"].Folder(t), "--size", "Q4_K_M", "--imatrix", importance},
	} {
		r := call(t, env, append(args, "--text", text, "--seq-len", "32")...)
		require.NotEqual(t, exitOK, r.code)
		require.Contains(t, r.err, want)
	}
}
