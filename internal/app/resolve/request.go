package resolve

import (
	"slices"
	"strconv"
	"time"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Job is one of the kinds of jobs.
type Job interface {
	jobs.Run | jobs.Training | jobs.Subnets
}

// Request is what a user has asked for, before any default.
type Request[J Job] struct {
	Job   J        // zero but for the given settings
	given []string // their keys
	Typed []string // those of them that are not from a file
	File  bool     // there is a file
	catalog.Where
}

// NewRequest returns the request of a file, which may be empty, and of typed settings, which win.
// others accepts the keys of the file that are the caller's business; it may be nil.
func NewRequest[J Job](file File, typed []Setting, others func(key string) bool) (r Request[J], err error) {
	r.File = file.Name != ""
	if r.given, err = file.into(&r.Job, others); err != nil {
		return r, err
	}
	r.Typed, err = File{Settings: typed}.into(&r.Job, nil)
	r.Give(r.Typed...)
	return r, err
}

// Give notes that some settings are given.
func (r *Request[J]) Give(keys ...string) {
	for _, key := range keys {
		if !slices.Contains(r.given, key) {
			r.given = append(slices.Clip(r.given), key)
		}
	}
}

// types reports whether any of some settings is typed.
func (r Request[J]) types(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(r.Typed, key) })
}

// Checked returns the job with ~ in its paths replaced by the home folder. It fails if a setting is
// given as 0 and cannot be that.
func (r Request[J]) Checked(home string) (job J, err error) {
	job = r.Job
	for _, key := range r.given {
		field, _ := fieldOf(&job, key)
		if path, ok := field.Addr().Interface().(*string); ok {
			*path, err = AtHome(key, *path, home)
		} else if field.IsZero() {
			err = fault.AsUsage(jobs.CheckZero(key))
		}
		if err != nil {
			return job, err
		}
	}
	return job, nil
}

// RunRequest is the request for a run.
type RunRequest struct {
	Request[jobs.Run]
	Size    string  // of a file, of several with commas, or a preset's name; in place of a target
	BPW     float64 // the same in bits a weight
	SizeKey string  // by which errors call size, if not "size"
	Files   bool    // the run ends with files for llama.cpp unless something else is asked of it
	Quick   *bool   // the run ends with its first answer; nil: only if it is resumed and began so
	Force   bool    // a model is compressed even if it fits uncompressed
	NoCheck bool    // its files are not checked at its end, and timed only for a device
	Away    bool    // workers that share only a store get the job, so this machine needs no weights
	OwnOut  bool    // a resumed run does not inherit the GGUF path that an earlier request named
	named   string  // path for the GGUF file, if out was one; out is then empty or the run's folder

	// presets has the bytes that earlier releases gave each preset in Size, by its position there.
	presets map[int]int64
}

// IsQuick reports whether the request says that the run ends with its first answer.
func (r RunRequest) IsQuick() bool { return r.Quick != nil && *r.Quick }

// PlanOf returns the plan of the request's job for workers, who make its folder.
func (r RunRequest) PlanOf(id string, job jobs.Run) RunPlan {
	return RunPlan{Plan: Plan[jobs.Run]{catalog.Location{ID: id}, job}, Quick: r.IsQuick(), Check: !r.NoCheck}
}

// namesJob reports whether the request says which job is meant.
func (r RunRequest) namesJob() bool {
	return r.File || r.Size != "" || r.BPW != 0 || r.types("model", "text", "held-out-text", "task", "target", "write")
}

// submission is a job as it is handed to workers. It has the settings of run that say what is to be
// done, and none that say where.
type submission struct {
	jobs.Run
	Size    string  `yaml:"size"`
	BPW     float64 `yaml:"bpw"`
	Quick   bool    `yaml:"quick"`
	NoCheck bool    `yaml:"no-check"`
	Team    string  `yaml:"team"`
	Weight  float32 `yaml:"weight"`
}

// ParseSubmission parses a job in YAML or JSON, as run -f reads it and a dry run prints it. It
// leaves out what belongs to the machine that the job was printed on.
func ParseSubmission(text string) (sub submission, r RunRequest, err error) {
	file := File{Name: "the job"}
	if file.Settings, err = parseSettings(file.Name, []byte(text)); err == nil && len(file.Settings) == 0 {
		err = fault.Usage("the job is not YAML or JSON with a value for each setting, such as {\"model\": \"builtin\", \"size\": \"2MB\"}")
	}
	if err != nil {
		return sub, r, err
	}
	file.Settings = slices.DeleteFunc(file.Settings, func(s Setting) bool { return s.Key == "bank" || s.Key == "workers" })
	for i, s := range file.Settings {
		if ns, err := strconv.ParseInt(s.Value, 10, 64); (s.Key == "time" || s.Key == "fitness-limit") && err == nil { // as --dry-run --json has it
			if ns > 0 && ns < int64(time.Millisecond) {
				return sub, r, fault.Usage("the job: %s: %s has no unit; want one like 2h", s.Key, s.Value)
			}
			file.Settings[i].Value = time.Duration(ns).String()
		}
	}
	sub.Weight = 1
	given, err := file.into(&sub, nil)
	given = slices.DeleteFunc(given, func(key string) bool { return !HasKey[jobs.Run](key) })
	return sub, RunRequest{Request: Request[jobs.Run]{Job: sub.Run, given: given, Typed: given, File: true}, Size: sub.Size, BPW: sub.BPW, Quick: &sub.Quick, NoCheck: sub.NoCheck, Away: true}, err
}
