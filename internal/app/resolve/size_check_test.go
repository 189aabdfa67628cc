package resolve

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// dryRun returns what a dry run says about a model at the size that its files have, plus some bytes.
func dryRun(t *testing.T, dir, text string, more int64) SizeCheck {
	ck, err := model.Open(dir)
	require.NoError(t, err)
	defer func() { require.NoError(t, ck.Close()) }()
	size := fmt.Sprintf("%dB", ck.FileBytes()+more)
	p, err := planner{t, dir, t.TempDir()}.plan(size, catalog.Where{Dry: true}, settingsOf("--seq-len 64 --text "+text)...)
	require.NoError(t, err)
	return CheckSizes(p.Job, ck, p.Searched.Space)
}

func TestDryRunNamesWhatGGUFCannotExpress(t *testing.T) {
	dir, text := modeltest.Chat(t)
	const config = `{"added_tokens_decoder":{"36":{"content":"$","lstrip":true,"special":true}}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tokenizer_config.json"), []byte(config), 0o644))
	require.Contains(t, strings.Join(dryRun(t, dir, text, -1).Remarks, "\n"), `white space beside the added tokens "$"`)
}

func TestQuantizedCheckpointFitsOnlyIfItsExportDoes(t *testing.T) {
	dir, text := modeltest.Chat(t)
	modeltest.Quantize(t, dir, "gptq", `_proj`, nil)
	require.NoError(t, dryRun(t, dir, text, 100).Pointless)
	require.ErrorIs(t, dryRun(t, dir, text, 100_000).Pointless, errPointless)
}
