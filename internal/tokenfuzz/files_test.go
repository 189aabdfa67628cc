package tokenfuzz

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// write writes the checkpoint into a new directory. It also returns a digest of the tokenizer's
// files, by which recorded answers are known to belong to them.
func (c *checkpoint) write(t *testing.T) (dir, digest string) {
	t.Helper()
	dir = c.writeWeights(t)
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		var data []byte
		switch content := c.files[name].(type) {
		case []byte:
			data = content
		case string:
			data = []byte(content)
		default:
			var err error
			data, err = json.Marshal(content)
			require.NoError(t, err)
		}
		sum.Write(data)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o644))
	}
	return dir, hex.EncodeToString(sum.Sum(nil)[:4])
}

var converted = modeltest.ConvertedFamilies()

// writeWeights writes config.json and the weights of a model of the checkpoint's family.
func (c *checkpoint) writeWeights(t *testing.T) string {
	t.Helper()
	template, ok := converted[c.family]
	if !ok {
		m := modeltest.Model{
			Arch: c.family, Layers: 1, Hidden: 32, Heads: 1, KVHeads: 1, HeadDim: 32, FFN: 32, Vocab: c.rows, NormEps: 1e-5,
			Theta: 1e4, Tied: true, QKVBias: c.family == "qwen2", QKNorm: c.family == "qwen3" || c.family == "gemma3",
		}
		if c.family == "gemma3" {
			m.Arch, m.Window = "gemma3_text", 37
		}
		m.Fill()
		dir := t.TempDir()
		m.Write(t, dir)
		return dir
	}
	m := modeltest.Converted{Config: c.resized(template.Config), Shapes: maps.Clone(template.Shapes)}
	for name, shape := range m.Shapes {
		if strings.Contains(name, "embed_tokens") || strings.Contains(name, "lm_head") {
			m.Shapes[name] = []int{c.rows, shape[1]}
		}
	}
	dir := m.Folder(t)
	require.NoError(t, os.Remove(filepath.Join(dir, jsonFile)))
	return dir
}

// resized returns a config.json for the checkpoint's number of rows, without any token's id.
func (c *checkpoint) resized(config object) object {
	config = maps.Clone(config)
	for key, value := range config {
		switch {
		case strings.HasPrefix(key, "vocab_size"):
			config[key] = c.rows
		case slices.Contains([]string{"bos_token_id", "eos_token_id", "pad_token_id"}, key):
			config[key] = nil
		case key == "final_logit_softcapping" || key == "attention_dropout": // transformers refuses integers here.
			config[key] = 0.5
		case key == "text_config" || key == "vision_config":
			config[key] = c.resized(value.(object))
		}
	}
	return config
}
