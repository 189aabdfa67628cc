package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// features are the columns of the table of families, each with a command that needs the feature.
var features = []struct{ name, command string }{
	{"GGUF", "export --format gguf"},
	{"MLX", "export --format mlx"},
	{"Hugging Face checkpoint", "export --format hf"},
	{"vLLM", "run --dry-run --deployable vllm"},
	{"Layer dropping", "run --dry-run --space drop"},
	{"Width search", "run --dry-run --space width"},
	{"Fine-tuning", "finetune --dry-run"},
}

// TestFamilyTable takes a tiny model of every family through all formats, tries every feature on it,
// and checks that the manual says what happened. With -rewrite it updates the manual.
func TestFamilyTable(t *testing.T) {
	modeltest.Slow(t)
	env, text := dataEnv(t), proseFile(t)
	table := "| `model_type` |"
	for _, f := range features {
		table += " " + f.name + " |"
	}
	table += "\n|" + strings.Repeat("---|", len(features)+1) + "\n"
	for _, family := range slices.Sorted(slices.Values(model.Families())) {
		checkpoint := tinyModelOf(t, family)
		checkRoundTrip(t, family, checkpoint, text)
		table += fmt.Sprintf("| `%s` |", family)
		for _, f := range features {
			r := call(t, env, append(strings.Fields(f.command), "--model", checkpoint, "--text", text,
				"--seq-len", "16", "--out", filepath.Join(t.TempDir(), "out"))...)
			if r.code == 0 {
				table += " yes |"
				continue
			}
			require.Contains(t, r.err, "architecture", "%s, %s: the refusal is not about the family", family, f.name)
			table += " no |"
		}
		table += "\n"
	}

	const marker = "<!-- TestFamilyTable generates this table. -->\n\n"
	path := filepath.Join("..", "..", "..", "docs", "reference", "families.md")
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	before, rest, _ := strings.Cut(string(page), marker)
	_, after, _ := strings.Cut(rest, "\n\n")
	want := before + marker + table + "\n" + after
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
		return
	}
	require.Equal(t, want, string(page), "run this test with -rewrite")
}

// checkRoundTrip converts a checkpoint from each format into the next. Every result must have the
// NLL of the first, apart from the rounding to 16 bits.
func checkRoundTrip(t *testing.T, family, source, text string) {
	t.Helper()
	env, scoring := dataEnv(t), []string{"--text", text, "--seq-len", "16", "--max-seqs", "2"}
	nll := func(path string) float64 {
		r := call(t, env, append([]string{"eval", "--model", path, "--numerics", "exact", "--json"}, scoring...)...)
		require.Zero(t, r.code, "%s: %s", family, r.err)
		var score struct{ NLL float64 }
		require.NoError(t, json.Unmarshal([]byte(r.out), &score))
		return score.NLL
	}
	want := nll(source)
	for _, format := range []string{"gguf", "hf", "mlx", "gguf"} {
		out := filepath.Join(t.TempDir(), "model."+format)
		r := call(t, env, append([]string{"export", "--model", source, "--format", format, "--out", out}, scoring...)...)
		require.Zero(t, r.code, "%s to %s: %s", family, format, r.err)
		require.InEpsilon(t, want, nll(out), 2e-3, "%s to %s", family, format)
		source = out
	}
}

func tinyModelOf(t *testing.T, family string) string {
	t.Helper()
	if converted, ok := modeltest.ConvertedFamilies()[family]; ok {
		return converted.Folder(t)
	}
	m, ok := modeltest.Families()[strings.TrimSuffix(family, "_text")]
	require.True(t, ok, "package modeltest has no model of the family %s", family)
	m.Layers, m.Hidden, m.Heads, m.KVHeads, m.HeadDim, m.FFN, m.Vocab = 2, 128, 4, 4, 32, 512, 256
	if family == "mistral" {
		m.Window = 0 // Mistral's current models have no sliding window.
	}
	m.Fill()
	dir := t.TempDir()
	m.Write(t, dir)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tokenizer.json"), modeltest.ByteTokenizer(), 0o644))
	return dir
}
