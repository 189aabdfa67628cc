package collection

import (
	"runtime"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/objective"
)

// largeModel returns the manifest of a model whose sizes need different cards.
func largeModel() Manifest {
	m := Manifest{Recipe: testRecipe, Repo: "me/n-GGUF", Context: Context{Tokens: 8192, Bytes: 1.5e9, Flags: "-c 8192"}}
	m.Origin = export.Origin{BaseModel: "o/n", License: "apache-2.0", Tags: []string{"transformers", "chat"}}
	for _, f := range []struct {
		size string
		gb   float64
		kl   float64
	}{{"Q2_K", 7, 0.2}, {"Q3_K_M", 9, 0.05}, {"Q4_K_M", 11, 0.012}, {"Q6_K", 15, 0.002}, {"Q8_0", 20, 0.0004}} {
		bytes := int64(f.gb * 1e9)
		m.Files = append(m.Files, File{Size: f.size, Bytes: bytes, Parts: []Part{{"n-" + f.size + ".gguf", bytes, "digest-" + f.size}}, Bits: f.gb / 2,
			Types: map[string]int64{"q4_K": 300, "q6_K": 699, "q8_0": 1}, KL: objective.Mean{Value: f.kl, Error: f.kl / 10}, SameTop: 1 - f.kl, Tokens: 10220, Window: 512})
	}
	return m
}

func checkPage(t *testing.T, m Manifest, parts ...string) {
	t.Helper()
	page := string(m.readme())
	for _, part := range append(parts, "!%!") { // a part with ! before it must be absent
		if text, absent := strings.CutPrefix(part, "!"); strings.Contains(page, text) == absent {
			t.Errorf("want %q in\n%s", part, page)
		}
	}
}

func TestReadme(t *testing.T) {
	checkPage(t, largeModel(),
		"---\nbase_model: o/n\nbase_model_relation: quantized\nlicense: apache-2.0\n", "- gguf\n    - chat\n---\n", "!transformers",
		"named Q4_K_M has the size of llama.cpp's preset Q4_K_M, but its own combination of quantization types",
		"| 8 GB | none fits | 8.50 GB or more |", // the file alone would
		"| 12 GB | **[Q3_K_M](n-Q3_K_M.gguf)** | 10.50 GB |", "| 16 GB | **[Q4_K_M]",
		"| 24 GB | **[Q6_K]", // Q8_0 fits too, and is no better
		"1.50 GB for a context of 8,192 tokens",
		"| [Q4_K_M](n-Q4_K_M.gguf) | 11.00 GB | 5.50 | 0.0120 ± 0.0012 | 98.8 % | "+objective.Closeness(0.012)+" |",
		"](sizes.png)", "lms load --context-length 8192", "8192 tokens from the file `params`", "llama-server -hf me/n-GGUF:Q3_K_M -c 8192", "ollama run hf.co/me/n-GGUF:Q3_K_M", "lms get https://huggingface.co/me/n-GGUF@Q3_K_M",
		"| Q2_K | `q6_K` 70 %, `q4_K` 30 %, `q8_0` \\<1 % |", "paretopress publish hf:o/n@aaaa", "| 7,000,000,000 | `digest-Q2_K` |",
		"!Answers compared with the original", "!gguf-split", "!same weights")

	m := largeModel()
	m.Files[4].KL = m.Files[3].KL
	checkPage(t, m, "**Q8_0 has the same weights as Q6_K**")
}

func TestReadmeOfPartsSearchesAndAnswers(t *testing.T) {
	m := largeModel()
	m.Files, m.Settings = m.Files[1:3], map[string]string{"text": "my text.txt"}
	text := "'my text.txt'"
	if runtime.GOOS == "windows" {
		text = `"my text.txt"`
	}
	m.Files[0].Parts = []Part{{Name: "n-Q3_K_M-00001-of-00002.gguf"}, {Name: "n-Q3_K_M-00002-of-00002.gguf"}}
	m.Files[0].Search, m.Files[1].Answers, m.Files[1].Tokens = "--time 2h", "ends with <eos>", 20440
	checkPage(t, m, "| 16 or 24 GB |", "9.00 GB in 2 parts", "--merge n-Q3_K_M-00001-of-00002.gguf n-Q3_K_M.gguf", "!ollama run hf.co", "FROM \"./n-Q3_K_M.gguf\"\nPARAMETER num_ctx 8192\n", "!&&",
		"- **Q4_K_M**: ends with \\<eos>", "10,220 to 20,440 tokens", "--sizes Q3_K_M --text "+text+" --time 2h --out", "--sizes Q4_K_M --text "+text+" --out")
	m.Repo = ""
	checkPage(t, m, "llama-server -m n-Q3_K_M-00001-of-00002.gguf -c 8192", "lms import --copy n-Q3_K_M.gguf", "!me/n-GGUF")
}

func TestReadmeLeavesOutWhatOllamaCannotRun(t *testing.T) {
	m := largeModel()
	m.Files[0].Types = map[string]int64{"tq2_0": 1}
	checkPage(t, m, "Q2_K does not work with Ollama", "ollama run hf.co/me/n-GGUF:Q3_K_M")
	m.Files[1].Types = m.Files[0].Types
	checkPage(t, m, "Q3_K_M does not work with Ollama", "!ollama run", "!`params`")

	m = largeModel()
	m.Ollama.Refusal = "it would fail"
	checkPage(t, m, "quantized for llama.cpp and LM Studio", "with Ollama, because it would fail.", "!ollama run")
}

func TestReadmeNamesOllamasRenderer(t *testing.T) {
	m := largeModel()
	m.Repo, m.Ollama.Renderer = "", "gemma4-large"
	checkPage(t, m, "\nRENDERER gemma4-large\n")
}
