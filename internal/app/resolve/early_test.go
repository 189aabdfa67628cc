package resolve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// settingsOf parses flags with values, such as "--seed 7 --heal best".
func settingsOf(flags string) (settings []Setting) {
	words := strings.Fields(flags)
	for i := 0; i < len(words); i += 2 {
		settings = append(settings, Setting{Key: strings.TrimPrefix(words[i], "--"), Value: words[i+1]})
	}
	return settings
}

func TestDryRunFindsWhatWouldEndARunLate(t *testing.T) {
	model, text := modeltest.Chat(t)
	pl := planner{t, model, t.TempDir()}
	teacher := fusedModel(t)
	t.Chdir(t.TempDir())
	require.NoError(t, os.Rename(teacher, "other"))
	for _, name := range []string{"file", "notes.gguf.md", "tuned-lora.gguf"} {
		require.NoError(t, os.WriteFile(name, []byte("mine"), 0o644))
	}
	plan := func(size, out, flags string) error {
		settings := append(settingsOf(flags+" --seq-len 64"), Setting{Key: "text", Value: text})
		_, err := pl.plan(size, catalog.Where{Out: out, Dry: true}, settings...)
		return err
	}
	const pruned = "--space sparsity --target sparsity=0.5 "
	for _, c := range []struct{ size, out, flags, want string }{
		{"40kB", "notes.gguf", "", "notes.gguf.md, where the model card belongs"},
		{"44kB", "tuned.gguf", "--heal best --heal-method lora", "tuned-lora.gguf, where the adapter belongs"},
		{"40kB", strings.Repeat("x", 249) + ".gguf", "", "--out: cannot create"},
		{"40kB", filepath.Join("file", "run"), "", "is a file"},
		{"40kB", "", "--bank file", "--bank: "},
		{"40kB", "", "--teacher other", "not versions of one model"},
		{"42kB", "", "--heal best --heal-method spiel-ag", "use scales or lora"},
		{"", "", "--space drop --objectives decode,kl --speed-command no-such-program", "install it"},
		{"", "", "--deployable transformers --types nf4,dense --heal best", "use --heal-method lora"},
		{"", "", "--space sparsity --heal size=1kB", "no model of at most 1kB"},
		{"", "", pruned + "--heal size=35kB", "no model of at most 35kB"},
		{"", "", pruned + "--heal best --heal-method scales", "quantizes none"},
		{"", "", pruned + "--heal best --heal-method lora --heal-rank 500", "--heal-rank"},
		{"", "", pruned + "--heal best --heal-density 0.000001", "--heal-density"},
	} {
		require.ErrorContains(t, plan(c.size, c.out, c.flags), c.want, "%+v", c)
	}
	require.NoError(t, plan("", "", pruned+"--heal size=50kB"))
}

func TestNASFindsWhatWouldEndItsLaterSteps(t *testing.T) {
	model, _ := modeltest.Chat(t)
	check := func(flags string) error {
		rs := planner{t, model, t.TempDir()}.resolver()
		defer rs.CloseModels()
		settings := append(settingsOf("--seq-len 64 "+flags), Setting{Key: "model", Value: model})
		r, err := NewRequest[jobs.Subnets](File{}, settings, nil)
		require.NoError(t, err)
		p, err := rs.PlanSubnets(t.Context(), r)
		require.NoError(t, err)
		return rs.CheckSubnets(t.Context(), p)
	}
	for flags, want := range map[string]string{
		"--objectives decode,kl --speed-command no-such-program": "install it",
		"--method scales": "nas trains before it quantizes",
		"--widths 50":     "--widths 50 gives",
		"--groups 1":      "--groups 1 gives",
	} {
		require.ErrorContains(t, check(flags), want, flags)
	}
	require.NoError(t, check("--widths 32"))
	require.NoError(t, check("--widths 50 --no-quantize true"))
}
