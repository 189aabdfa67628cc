package start

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
)

// Whatever a figure assumed is in each runtime's command, in its Modelfile, or in a note.
func TestAssumptions(t *testing.T) {
	m := Model{Path: "out/A+B-4GB.gguf", Cache: &jobs.Cache{Context: 32768, Keys: "q8_0", Values: "q8_0", Batch: 128}, Split: "-ngl 20", Threads: 6}
	l := m.All(jobs.DeployableGGUF, ModelfileOf(m.Path))
	require.Equal(t, []string{
		"llama-server -m out/A+B-4GB.gguf -c 32768 -ub 128 -fa on -ctk q8_0 -ctv q8_0 -ngl 20 -t 6",
		"ollama create a-b-4gb -f out/A+B-4GB.Modelfile",
		"lms import --copy out/A+B-4GB.gguf",
		"lms load --context-length 32768",
	}, l.Commands)
	require.Equal(t, ModelfileHead+"FROM \"./A+B-4GB.gguf\"\nPARAMETER num_ctx 32768\nPARAMETER num_batch 128\nPARAMETER num_gpu 20\nPARAMETER num_thread 6\n"+modelfileEnd, m.Modelfile())
	require.Len(t, l.Notes, 2)
	require.Contains(t, l.Notes[0], "OLLAMA_KV_CACHE_TYPE=q8_0")
	require.Contains(t, l.Notes[1], "keys in q8_0 and values in q8_0; batches of 128 tokens; GPU offload equivalent to -ngl 20")

	m.Cache.Values, m.Split = "q5_1", "-ngl 33 --n-cpu-moe 4"
	require.NotContains(t, m.Modelfile(), "num_gpu")
	require.Regexp(t, "does not support a KV cache with keys in q8_0 and values in q5_1.* experts", strings.Join(m.OllamaNotes(), " "))

	require.Empty(t, Model{Path: "m.gguf"}.All(jobs.DeployableGGUF, "m.Modelfile").Notes)
}

func TestAdapter(t *testing.T) {
	m := Model{Path: "m.gguf", Adapter: "m-lora.gguf"}
	l := m.All(jobs.DeployableGGUF, "m.Modelfile")
	require.Equal(t, []string{"llama-server -m m.gguf --lora m-lora.gguf", "ollama create m -f m.Modelfile"}, l.Commands)
	require.Contains(t, l.Notes[1], "LM Studio")
	require.Contains(t, m.Modelfile(), "ADAPTER \"./m-lora.gguf\"\n")

	m = Model{Path: "m", Adapter: "m/adapter"}
	require.Equal(t, "vllm serve m --enable-lora --lora-modules healed=m/adapter", m.Server(jobs.DeployableVLLM))
	require.Contains(t, m.Server(jobs.DeployableTransformers), `load_adapter("m/adapter")`)
}

func TestOllamaName(t *testing.T) {
	require.Equal(t, strings.Repeat("a", 76)+"-4gb", OllamaName(strings.Repeat("A", 100)+"-4GB"))
	require.Regexp(t, `^model-[0-9a-f]{6}-4gb$`, OllamaName("模型-4GB"))
	require.NotEqual(t, OllamaName("江河-4GB"), OllamaName("模型-4GB"))
	require.Len(t, OllamaName("模型"+strings.Repeat("a", 100)), 80)
}

func TestHubName(t *testing.T) {
	require.Equal(t, "Grosse-Modele-R-GGUF", HubName("Größe-Modèle-R+-GGUF"))
	require.Equal(t, strings.Repeat("a", 91)+"-GGUF", HubName(strings.Repeat("a", 96)+"-GGUF"))
}

func TestModelfileKeepsAddedLines(t *testing.T) {
	m := Model{Path: "m.gguf", Sampling: map[string]any{"temperature": float32(0.6), "mirostat": int32(2)}}
	old := Model{Path: "m.gguf", Threads: 3}.Modelfile() + "SYSTEM mine\n"
	text, ours := m.ModelfileOver(old)
	if want := ModelfileHead + "FROM \"./m.gguf\"\nPARAMETER temperature 0.6\n" + modelfileEnd + "SYSTEM mine\n"; text != want || !ours {
		t.Errorf("%t: %q", ours, text)
	}
	if _, ours := m.ModelfileOver("FROM other\n"); ours {
		t.Error("a user's own file would be replaced")
	}
}
