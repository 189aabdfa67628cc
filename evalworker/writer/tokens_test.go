package writer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Phi-4's special tokens swallow the white space on both sides, which GGUF cannot express.
func TestFileIsKeptIfGGUFCannotExpressAToken(t *testing.T) {
	m := modeltest.Families()["llama-tied"]
	dir := t.TempDir()
	m.Write(t, dir)
	const config = `{"added_tokens_decoder":{"256":{"content":"<|im_start|>","lstrip":true,"rstrip":true,"special":true}}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tokenizer_config.json"), []byte(config), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tokenizer.json"), modeltest.ByteTokenizer(), 0o644))

	in := Input{Format: FormatGGUF, Out: filepath.Join(t.TempDir(), "m.gguf")}
	res, err := Write(t.Context(), subject(t, dir, ""), in, func(payload.Progress) {})
	require.NoError(t, err)
	require.FileExists(t, in.Out)
	require.Contains(t, strings.Join(res.Notes, "\n"), `white space beside the added tokens "<|im_start|>"`)
}
