package cli

import (
	"slices"
	"strconv"
	"time"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// anyJob is one of the kinds of jobs.
type anyJob interface {
	jobs.Run | jobs.Training | jobs.Subnets
}

// request is what a user has asked for, before any default.
type request[J anyJob] struct {
	job   J        // zero but for the given settings
	given []string // their keys
	typed []string // those of them that are not from a file
	file  bool     // there is a file
	where
}

// newRequest returns the request of a file, which may be empty, and of typed settings, which win.
// others accepts the keys of the file that are the caller's business; it may be nil.
func newRequest[J anyJob](file jobFile, typed []setting, others func(key string) bool) (r request[J], err error) {
	r.file = file.name != ""
	if r.given, err = file.into(&r.job, others); err != nil {
		return r, err
	}
	r.typed, err = jobFile{settings: typed}.into(&r.job, nil)
	r.give(r.typed...)
	return r, err
}

// give notes that some settings are given.
func (r *request[J]) give(keys ...string) {
	for _, key := range keys {
		if !slices.Contains(r.given, key) {
			r.given = append(slices.Clip(r.given), key)
		}
	}
}

// types reports whether any of some settings is typed.
func (r request[J]) types(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(r.typed, key) })
}

// checked returns the job with ~ in its paths replaced by the home folder. It fails if a setting is
// given as 0 and cannot be that.
func (r request[J]) checked(home string) (job J, err error) {
	job = r.job
	for _, key := range r.given {
		field, _ := fieldOf(&job, key)
		if path, ok := field.Addr().Interface().(*string); ok {
			*path, err = atHome(key, *path, home)
		} else if field.IsZero() {
			err = fault.AsUsage(jobs.CheckZero(key))
		}
		if err != nil {
			return job, err
		}
	}
	return job, nil
}

// runRequest is the request for a run.
type runRequest struct {
	request[jobs.Run]
	size    string  // of a file, of several with commas, or a preset's name; in place of a target
	bpw     float64 // the same in bits a weight
	sizeKey string  // by which errors call size, if not "size"
	files   bool    // the run ends with files for llama.cpp unless something else is asked of it
	quick   *bool   // the run ends with its first answer; nil: only if it is resumed and began so
	force   bool    // a model is compressed even if it fits uncompressed
	away    bool    // workers that share only a store get the job, so this machine needs no weights
	named   string  // path for the GGUF file, if out was one; out is then empty or the run's folder
}

// isQuick reports whether the request says that the run ends with its first answer.
func (r runRequest) isQuick() bool { return r.quick != nil && *r.quick }

// namesJob reports whether the request says which job is meant.
func (r runRequest) namesJob() bool {
	return r.file || r.size != "" || r.bpw != 0 || r.types("model", "text", "held-out-text", "task", "target", "write")
}

// submission is a job as it is handed to workers. It has the settings of run that say what is to be
// done, and none that say where.
type submission struct {
	jobs.Run
	Size   string  `yaml:"size"`
	BPW    float64 `yaml:"bpw"`
	Quick  bool    `yaml:"quick"`
	Team   string  `yaml:"team"`
	Weight float32 `yaml:"weight"`
}

// parseSubmission parses a job in YAML or JSON, as run -f reads it and a dry run prints it. It
// leaves out what belongs to the machine that the job was printed on.
func parseSubmission(text string) (sub submission, r runRequest, err error) {
	file := jobFile{name: "the job"}
	if file.settings, err = parseSettings(file.name, []byte(text)); err == nil && len(file.settings) == 0 {
		err = fault.Usage("the job is not YAML or JSON with a value for each setting, such as {\"model\": \"builtin\", \"size\": \"2MB\"}")
	}
	if err != nil {
		return sub, r, err
	}
	file.settings = slices.DeleteFunc(file.settings, func(s setting) bool { return s.key == "bank" || s.key == "workers" })
	for i, s := range file.settings {
		if ns, err := strconv.ParseInt(s.value, 10, 64); s.key == "time" && err == nil { // as --dry-run --json has it
			if ns > 0 && ns < int64(time.Millisecond) {
				return sub, r, fault.Usage("the job: time: %s has no unit; want one like 2h", s.value)
			}
			file.settings[i].value = time.Duration(ns).String()
		}
	}
	sub.Weight = 1
	given, err := file.into(&sub, nil)
	given = slices.DeleteFunc(given, func(key string) bool { return !hasKey[jobs.Run](key) })
	return sub, runRequest{request: request[jobs.Run]{job: sub.Run, given: given, typed: given, file: true}, size: sub.Size, bpw: sub.BPW, quick: &sub.Quick, away: true}, err
}
