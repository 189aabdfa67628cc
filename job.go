package paretopress

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/resolve"
)

// Job says what to compress, and how far. What it leaves zero has the default of the command.
type Job struct {
	// Model is a Hugging Face folder, a GGUF file, hf:owner/name or, by default, "builtin".
	Model string
	// Size is the most that the file may take, such as 4.5GB, or the size of one of llama.cpp's
	// presets, such as Q4_K_M. Several sizes have commas between them. Without any, the job finds
	// the whole front.
	Size string
	// Text names files with text like what the model will read, with commas between them. By
	// default it is the text that comes with this module.
	Text string
	// Quick ends the job with its first files, which are neither refined nor measured.
	Quick bool
	// Time is how long the first files may be made better.
	Time time.Duration
	// NoCheck leaves out the last step of a job that is not Quick, which times its GGUF files and
	// checks their answers.
	NoCheck bool
	// Force compresses a model even if it fits into Size as it is.
	Force bool
	// Settings has any other key of a run's job.yaml, with its value as the flag of that name takes
	// it: {"deployable": "vllm", "calibration-tokens": "32k", "target": "bpw=4"}. Flags that say
	// where a job runs, such as --store and --threads, are no such keys: see [Options]. The fields
	// above win over keys of the same names.
	Settings map[string]string
}

// request returns the job as the command has it, given with --resume.
func (j Job) request(out string) (r resolve.RunRequest, err error) {
	settings := map[string]string{"model": jobs.Builtin}
	maps.Copy(settings, j.Settings)
	settings["model"] = cmp.Or(j.Model, settings["model"])
	if j.Text != "" {
		settings["text"] = j.Text
	}
	if j.Time != 0 {
		settings["time"] = j.Time.String()
	}
	size := cmp.Or(j.Size, settings["size"])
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
