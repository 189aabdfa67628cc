package export

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

var rewriteGolden = flag.Bool("rewrite", false, "write testdata/golden.json again")

// TestGolden pins the unit names and the exported bytes of each family. Stored runs refer to the
// units, and their sizes count the bytes, so a digest may only change to correct a wrong result.
func TestGolden(t *testing.T) {
	got := map[string]map[string]string{}
	for name, m := range modeltest.Families() {
		dir := t.TempDir()
		m.Write(t, dir)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "tokenizer.json"), modeltest.ByteTokenizer(), 0o644))
		got[name] = outputDigests(t, dir)
	}
	for name, c := range modeltest.ConvertedFamilies() {
		got[name] = outputDigests(t, c.Folder(t))
	}
	path := filepath.Join("testdata", "golden.json")
	if *rewriteGolden {
		data, err := json.MarshalIndent(got, "", " ")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, append(data, '\n'), 0o644))
	}
	var want map[string]map[string]string
	require.NoError(t, json.Unmarshal(contentOf(t, path), &want))
	for family, outputs := range want {
		for output, digest := range outputs {
			assert.Equal(t, digest, got[family][output], "%s: %s", family, output)
		}
	}
}

// outputDigests exports a checkpoint, and then its GGUF file, in every format that accepts it.
func outputDigests(t *testing.T, source string) map[string]string {
	digests := map[string]string{}
	for _, from := range []string{"checkpoint", "gguf"} {
		add := func(output string, data []byte) {
			digests[from+" to "+output] = fmt.Sprintf("%.8x", sha256.Sum256(data))
		}
		ck, err := model.OpenAny(source)
		require.NoError(t, err)
		var units []byte
		for _, m := range ck.Config().Matrices() {
			units = fmt.Appendln(units, m.Name, m.Tensor, m.Block, m.Rows, m.Cols, m.Count)
		}
		for _, m := range ck.Config().Modules() {
			units = fmt.Appendln(units, m.Name)
		}
		add("units", units)

		out := t.TempDir()
		source = filepath.Join(out, "model.gguf")
		_, err = GGUF(source, ck, nil, GGUFOptions{})
		require.NoError(t, err)
		add("gguf", contentOf(t, source))

		_, hfErr := HuggingFace(filepath.Join(out, "hf"), ck, nil, HFOptions{})
		_, mlxErr := MLX(filepath.Join(out, "mlx"), ck, nil, MLXOptions{})
		for format, err := range map[string]error{"hf": hfErr, "mlx": mlxErr} {
			if err != nil {
				t.Logf("%s, %s to %s: %v", ck.Config().Arch, from, format, err)
				continue
			}
			var config map[string]any // The order of its keys does not matter.
			require.NoError(t, json.Unmarshal(contentOf(t, filepath.Join(out, format, "config.json")), &config))
			t.Logf("%s, %s to %s: %v", ck.Config().Arch, from, format, config)
			add(format+" config", fmt.Append(nil, config))
			add(format+" weights", contentOf(t, filepath.Join(out, format, "model.safetensors")))
		}
		require.NoError(t, ck.Close())
	}
	return digests
}

func contentOf(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return data
}
