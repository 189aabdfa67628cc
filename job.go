package paretopress

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Runtime is the program that will load the compressed model. It determines the output format.
type Runtime string

// The supported runtimes.
const (
	RuntimeGGUF         Runtime = jobs.DeployableGGUF         // a GGUF file for llama.cpp or Ollama
	RuntimeMLX          Runtime = jobs.DeployableMLX          // an MLX model for Apple silicon
	RuntimeVLLM         Runtime = jobs.DeployableVLLM         // a Hugging Face checkpoint for vLLM
	RuntimeTransformers Runtime = jobs.DeployableTransformers // a checkpoint for transformers
)

// Job says which model to compress and how far. A zero field has the command's default.
type Job struct {
	// Model is the path of a Hugging Face checkpoint or a GGUF file, or hf:owner/name for a model on
	// the Hugging Face Hub. If it is empty, the call logs a warning and uses "builtin", a toy model.
	Model string
	// Size is the maximum file size, such as "4.5GB", or the name of a preset whose size to match,
	// such as "Q4_K_M". Separate several sizes with commas, or use Sizes. Without a size or Memory,
	// the job searches for the whole Pareto front of size and quality.
	Size string
	// Text names the files with calibration and evaluation data, separated by commas. They should
	// resemble what the model will read. The default is a general text that is built in.
	Text string
	// Quick stops the job once it has written its initial files, without refining or measuring them.
	Quick bool
	// Time limits how long the job improves its files. It counts from when the initial files exist.
	Time time.Duration
	// NoCheck skips the last step, which measures the speed of the GGUF files and compares their
	// answers with the original's. A Quick job always skips it.
	NoCheck bool
	// Force compresses the model even if it already fits into Size or Memory.
	Force bool
	// Settings holds any other key of a job file, with its value written as for the flag of the same
	// name: {"calibration-tokens": "32k", "target": "bpw=4"}. A field of Job that is not zero
	// overrides the corresponding key. Where a job runs is set in [Options], not here.
	Settings map[string]string

	// Sizes lists maximum file sizes in bytes, in addition to Size. The job writes one file for each.
	Sizes []int64
	// Texts lists files in addition to Text. Their names must not contain commas.
	Texts []string
	// Runtime selects the output format. The default is GGUF, or MLX if Size is an MLX preset.
	Runtime Runtime
	// Memory is the number of bytes that the model may use when it runs, including its KV cache and
	// buffers. Set either Memory or a size. [Options.MaxMemory] limits the compression itself.
	Memory int64
	// ContextLength is the number of tokens whose KV cache must fit into Memory. The default is 8192,
	// or the model's maximum if that is less. It requires Memory.
	ContextLength int
	// Seed determines all random choices. A job with a different seed is a separate run.
	Seed uint64
	// Languages prunes the vocabulary to the scripts of these languages, such as "en" and "de". Other
	// languages then need more tokens and get worse.
	Languages []string
	// VocabularyFrom prunes the vocabulary to the tokens that these text files or directories need,
	// with a margin. Their names must not contain commas.
	VocabularyFrom []string
}

// typedSettings returns the fields that are not zero, by their keys in a job file.
func (j Job) typedSettings() map[string]string {
	var sizes []string
	for _, size := range j.Sizes {
		sizes = append(sizes, sizeText(size))
	}
	settings := map[string]string{
		"model": j.Model, "deployable": string(j.Runtime),
		"size": commaList(j.Size, sizes), "text": commaList(j.Text, j.Texts),
		"languages": commaList("", j.Languages), "vocabulary-from": commaList("", j.VocabularyFrom),
	}
	if j.Time != 0 {
		settings["time"] = j.Time.String()
	}
	if j.Memory != 0 {
		settings["memory"] = sizeText(j.Memory)
	}
	if j.ContextLength != 0 {
		settings["context"] = strconv.Itoa(j.ContextLength)
	}
	if j.Seed != 0 {
		settings["seed"] = strconv.FormatUint(j.Seed, 10)
	}
	maps.DeleteFunc(settings, func(_, value string) bool { return value == "" })
	return settings
}

func commaList(first string, more []string) string {
	if first != "" {
		more = append([]string{first}, more...)
	}
	return strings.Join(more, ",")
}

// sizeText writes a size exactly, in the largest possible unit, since it ends up in file names.
func sizeText(bytes int64) string {
	units := []struct {
		name  string
		bytes int64
	}{{"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"kB", 1e3}}
	for _, unit := range units {
		if bytes%unit.bytes == 0 {
			return fmt.Sprintf("%d%s", bytes/unit.bytes, unit.name)
		}
	}
	return fmt.Sprintf("%dB", bytes)
}

// request returns the job as the command would have it with --resume.
func (j Job) request(out string) (r resolve.RunRequest, err error) {
	settings := map[string]string{"model": jobs.Builtin}
	maps.Copy(settings, j.Settings)
	maps.Copy(settings, j.typedSettings())
	size := settings["size"]
	delete(settings, "size")
	var typed []resolve.Setting
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		typed = append(typed, resolve.Setting{Key: key, Value: settings[key]})
	}
	r = resolve.RunRequest{Size: size, Files: true, OwnOut: true, Quick: &j.Quick, Force: j.Force, NoCheck: j.NoCheck}
	r.Request, err = resolve.NewRequest[jobs.Run](resolve.File{}, typed, nil)
	r.Out, r.Resume = out, true
	return r, err
}
