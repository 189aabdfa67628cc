package start

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// written writes a tiny model of a family with a chat template as a GGUF file, and reads it.
func written(t *testing.T, family, template string) Model {
	t.Helper()
	folder := modeltest.ConvertedFamilies()[family].Folder(t)
	if template != "" {
		require.NoError(t, os.WriteFile(filepath.Join(folder, "chat_template.jinja"), []byte(template), 0o644))
	}
	ck, err := model.Open(folder)
	require.NoError(t, err)
	defer func() { require.NoError(t, ck.Close()) }()
	m := Model{Path: filepath.Join(t.TempDir(), "small.gguf")}
	_, err = export.GGUF(m.Path, ck, nil, export.GGUFOptions{})
	require.NoError(t, err)
	require.NoError(t, m.ReadFile())
	require.Equal(t, m.Ollama, OllamaFor(ck), "the checkpoint and its GGUF file")
	return m
}

func requireNoOllama(t *testing.T, m Model, why string) {
	t.Helper()
	l := m.All(jobs.DeployableGGUF, ModelfileOf(m.Path))
	require.NotContains(t, strings.Join(l.Commands, "\n"), "ollama")
	require.Contains(t, strings.Join(l.Notes, "\n"), why)
}

func TestModelfileNamesTheTemplateOfGemma4(t *testing.T) {
	const turns = `{{ '<|turn>model\n' }}{{ '<|channel>thought\n' + thought + '\n<channel|>' }}`
	for _, c := range []struct{ family, template, want string }{
		{"gemma4", turns, "gemma4-small"},
		{"gemma4", turns + `{{ '<|channel>thought\n<channel|>' }}`, "gemma4-large"},
		{"gemma4", "", "gemma4-small"},
		{"gemma4_moe", "", "gemma4-large"},
	} {
		require.Contains(t, written(t, c.family, c.template).Modelfile(), "\nRENDERER "+c.want+"\n", "%+v", c)
	}
	require.NotContains(t, written(t, "phi4", turns).Modelfile(), "RENDERER")
}

func TestNoOllamaForGemma4WithItsOwnTemplate(t *testing.T) {
	requireNoOllama(t, written(t, "gemma4", `{{ messages[0].content }}<|answer|>`), "replace this model's chat template")
}

func TestNoOllamaForTypesThatItRefuses(t *testing.T) {
	for _, kind := range []packed.GGMLType{packed.TQ1_0, packed.TQ2_0, 42, packed.F8E4M3, packed.IQ1S} {
		var meta gguf.Metadata
		meta.Set("general.architecture", "other")
		tensor := gguf.Tensor{Name: "blk.0.ffn_up.weight", Shape: []int{2, 256}, Type: kind}
		tensors := []gguf.Tensor{{Name: "token_embd.weight", Shape: []int{2, 256}, Type: packed.F16}, tensor}
		m := Model{Path: filepath.Join(t.TempDir(), "m.gguf")}
		data := append(gguf.Header(meta, tensors), make([]byte, 1024+gguf.Padded(tensor.Bytes()))...)
		require.NoError(t, os.WriteFile(m.Path, data, 0o644))
		require.NoError(t, m.ReadFile())
		if kind == packed.IQ1S {
			require.Contains(t, m.All(jobs.DeployableGGUF, "m.Modelfile").Commands, "ollama create m -f m.Modelfile")
		} else {
			requireNoOllama(t, m, "cannot import tensors of type "+kind.String())
		}
	}
}

func TestNoOllamaForANameThatAModelfileCannotHold(t *testing.T) {
	requireNoOllama(t, Model{Path: "my\u3000model.gguf"}, `"my\u3000model.gguf"`)
}

func TestNoteOnTheVersionOfOllama(t *testing.T) {
	require.Equal(t, []string{"this architecture needs Ollama 0.30 or later"}, written(t, "qwen3_vl", "").OllamaNotes())
}
