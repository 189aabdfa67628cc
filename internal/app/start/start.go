// Package start generates the commands that start a compressed model in its runtimes. They include
// every setting that the reported figures assume: the adapter, the context length, the KV cache
// type, the thread count, and the split between GPU and CPU. If a runtime lacks one of these
// settings, a note says so.
//
// Each command is a single program with arguments, so it works in POSIX shells, cmd.exe and
// PowerShell.
package start

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/jobs"
)

// Model is a file or a folder, and how it is meant to be run.
type Model struct {
	Path    string
	Adapter string      // path of a LoRA adapter that belongs to it; empty: none
	Cache   *jobs.Cache // nil: the runtime's default
	Split   string      // llama.cpp's flags that share it out between a card and the CPU
	Threads int         // that its speed is of; 0: the runtime's default
	Rotated bool        // only a recent llama.cpp runs it
	// Sampling has the settings in the file, by their names in generation_config.json.
	Sampling map[string]any
	Ollama   Ollama
}

// Lines are the commands that start a model, and what they cannot express.
type Lines struct {
	Commands []string
	Notes    []string
}

// Server returns the command that serves the model in a runtime of [jobs.Run.Deployable]. For
// transformers it is a line of Python.
func (m Model) Server(runtime string) string {
	var words []string
	add := func(given bool, format string, args ...any) {
		if given {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	path, flags := jobs.ShellWord(m.Path), ""
	if m.Cache != nil {
		flags = m.Cache.Flags()
	}
	switch runtime {
	case jobs.DeployableTransformers:
		add(m.Adapter == "", "transformers.pipeline(\"text-generation\", %q)", m.Path)
		add(m.Adapter != "", "p = transformers.pipeline(\"text-generation\", %q); p.model.load_adapter(%q)", m.Path, m.Adapter)
		add(true, " # in Python")
	case jobs.DeployableMLX:
		add(true, "mlx_lm.server --model %s", path)
		add(flags != "", "%s", flags)
	case jobs.DeployableVLLM:
		add(true, "vllm serve %s", path)
		add(m.Adapter != "", "--enable-lora --lora-modules %s", jobs.ShellWord(vllmAdapter+"="+m.Adapter))
		add(flags != "", "%s", flags)
	default:
		add(true, "llama-server -m %s", path)
		add(m.Adapter != "", "--lora %s", jobs.ShellWord(m.Adapter))
		add(flags != "", "%s", flags)
		add(m.Split != "", "%s", m.Split)
		add(m.Threads > 0, "-t %d", m.Threads)
	}
	return strings.Join(words, " ")
}

// vllmAdapter is the name under which vLLM serves a model with its adapter.
const vllmAdapter = "healed"

// All returns the commands of every runtime that loads the model. modelfile is the path of a file
// that holds [Model.Modelfile]; without one, Ollama is left out.
func (m Model) All(runtime, modelfile string) Lines {
	l := Lines{Commands: []string{m.Server(runtime)}}
	if runtime == jobs.DeployableVLLM && m.Adapter != "" {
		l.Notes = append(l.Notes, fmt.Sprintf("requests must ask for the model %q: "+
			"under the checkpoint's own name, vLLM serves it without the adapter", vllmAdapter))
	}
	if runtime == jobs.DeployableMLX {
		l.Commands = append(l.Commands, "mlx_lm.generate --prompt Hello --model "+jobs.ShellWord(m.Path)) // mlx_lm.chat needs a chat template
		if m.Cache != nil {
			l.Notes = append(l.Notes, fmt.Sprintf("mlx-lm does not limit the context length; "+
				"the memory estimate is valid for up to %d tokens", m.Cache.Context))
		}
	}
	if runtime != jobs.DeployableGGUF || m.Rotated {
		return l
	}
	if why := m.OllamaRefusal(); why != "" {
		l.Notes = append(l.Notes, "there is no command for Ollama, because "+why)
	} else if modelfile != "" {
		name := OllamaName(strings.TrimSuffix(filepath.Base(m.Path), ".gguf"))
		l.Commands = append(l.Commands, fmt.Sprintf("ollama create %s -f %s", name, jobs.ShellWord(modelfile)))
		l.Notes = append(l.Notes, m.OllamaNotes()...)
	}
	if m.Adapter != "" {
		l.Notes = append(l.Notes, "LM Studio cannot load adapters; use --heal-method scales to store the healing "+
			"in the model file itself")
		return l
	}
	l.Commands = append(l.Commands, "lms import --copy "+jobs.ShellWord(m.Path))
	if load := m.StudioLoad(); load != "" {
		l.Commands = append(l.Commands, load)
	}
	l.Notes = append(l.Notes, m.StudioNotes()...)
	return l
}

// OllamaRefusal says why Ollama cannot run the model, or is empty if it can.
func (m Model) OllamaRefusal() string {
	dropped := func(r rune) bool { return !strconv.IsPrint(r) } // by the parser of Modelfiles
	if name := filepath.Base(m.Path); m.Ollama.Refusal == "" && strings.ContainsFunc(name, dropped) {
		return fmt.Sprintf("a Modelfile cannot name the file %+q; use a name without unusual spaces or control characters", name)
	}
	return m.Ollama.Refusal
}

// Parameter is a setting of Ollama.
type Parameter struct {
	Name  string
	Value int
}

// OllamaParameters returns the settings that Ollama takes from a model. Without num_ctx it chooses
// a context by the size of the graphics card.
func (m Model) OllamaParameters() (all []Parameter) {
	add := func(name string, value int) {
		if value > 0 {
			all = append(all, Parameter{name, value})
		}
	}
	if m.Cache != nil {
		add("num_ctx", m.Cache.Context)
		add("num_batch", m.Cache.Batch)
	}
	var blocks int
	if _, err := fmt.Sscanf(m.Split, "-ngl %d", &blocks); err == nil && !m.splitsExperts() {
		add("num_gpu", blocks)
	}
	add("num_thread", m.Threads)
	return all
}

func (m Model) splitsExperts() bool { return strings.Contains(m.Split, "--n-cpu-moe") }

// ModelfileHead is the first line of every [Model.Modelfile].
const ModelfileHead = "# Written by paretopress.\n"

// ModelfileOf returns the path of the Modelfile that belongs to a GGUF file.
func ModelfileOf(path string) string { return strings.TrimSuffix(path, ".gguf") + ".Modelfile" }

// Modelfile returns the file from which Ollama creates the model. It must lie in the model's
// folder.
func (m Model) Modelfile() string {
	text := ModelfileHead + fmt.Sprintf("FROM \"./%s\"\n", filepath.Base(m.Path))
	if m.Adapter != "" {
		text += fmt.Sprintf("ADAPTER \"./%s\"\n", filepath.Base(m.Adapter))
	}
	if m.Ollama.Renderer != "" {
		text += "RENDERER " + m.Ollama.Renderer + "\n"
	}
	for _, p := range m.OllamaParameters() {
		text += fmt.Sprintf("PARAMETER %s %d\n", p.Name, p.Value)
	}
	for _, name := range slices.Sorted(maps.Keys(ollamaSampling)) {
		if value, ok := m.Sampling[name]; ok {
			text += fmt.Sprintf("PARAMETER %s %v\n", ollamaSampling[name], value)
		}
	}
	return text + modelfileEnd
}

// ollamaSampling has Ollama's names for the members of generation_config.json that it knows.
var ollamaSampling = map[string]string{
	"temperature": "temperature", "top_k": "top_k", "top_p": "top_p", "min_p": "min_p", "repetition_penalty": "repeat_penalty", "penalty_last_n": "repeat_last_n",
}

// modelfileEnd is the last line of every [Model.Modelfile].
const modelfileEnd = "# Lines below this one are kept.\n"

// ModelfileOver returns the Modelfile with the lines that a user has added to an old one. It
// reports false if the old one is the user's own, and so must stay.
func (m Model) ModelfileOver(old string) (text string, ours bool) {
	_, added, ours := strings.Cut(old, modelfileEnd)
	return m.Modelfile() + added, ours && strings.HasPrefix(old, ModelfileHead)
}

// quantizedCache reports whether keys or values have fewer than 16 bits.
func (m Model) quantizedCache() bool {
	return m.Cache != nil && (m.Cache.Keys != "f16" || m.Cache.Values != "f16")
}

// OllamaNotes says what a Modelfile cannot.
func (m Model) OllamaNotes() (notes []string) {
	if note := m.Ollama.VersionNote(); note != "" {
		notes = append(notes, note)
	} else if m.Adapter != "" {
		notes = append(notes, "before version 0.30, Ollama cannot load adapters for Qwen3, Gemma and other newer models")
	}
	switch c := m.Cache; {
	case !m.quantizedCache():
	case c.Keys == c.Values && (c.Keys == "q8_0" || c.Keys == "q4_0"):
		notes = append(notes, fmt.Sprintf("Ollama's server needs OLLAMA_FLASH_ATTENTION=1 and "+
			"OLLAMA_KV_CACHE_TYPE=%s in its environment, or the KV cache takes more memory than planned", c.Keys))
	default:
		notes = append(notes, fmt.Sprintf("Ollama does not support a KV cache with keys in %s and values in %s, "+
			"so the memory estimate does not apply to it", c.Keys, c.Values))
	}
	if m.splitsExperts() {
		notes = append(notes, "Ollama has no setting to keep experts on the CPU, so the speed estimate does not apply to it")
	}
	return notes
}

// StudioLoad returns the command by which LM Studio loads a model with its context, "" if it has
// none. LM Studio names the models that it imports, so the command asks which one is meant.
func (m Model) StudioLoad() string {
	if m.Cache == nil {
		return ""
	}
	return fmt.Sprintf("lms load --context-length %d", m.Cache.Context)
}

// StudioNotes says what LM Studio takes only in a model's settings.
func (m Model) StudioNotes() []string {
	var settings []string
	if m.quantizedCache() {
		settings = append(settings, fmt.Sprintf("flash attention, keys in %s and values in %s", m.Cache.Keys, m.Cache.Values))
	}
	if m.Cache != nil && m.Cache.Batch > 0 {
		settings = append(settings, fmt.Sprintf("batches of %d tokens", m.Cache.Batch))
	}
	if m.Split != "" {
		settings = append(settings, "GPU offload equivalent to "+m.Split)
	}
	if settings == nil {
		return nil
	}
	return []string{"in LM Studio, choose these load settings for the model: " + strings.Join(settings, "; ")}
}
