package jobs

import (
	"slices"

	"github.com/paretopress/paretopress/internal/jobdir"
)

// Input is a setting of a job that names files to read. Its row in [Run.Inputs] gets its path made
// absolute, its content pinned and compared when the run is resumed, and its files sent to other
// machines.
type Input struct {
	Key    string // in the job's file
	What   string // what messages call it
	Kind   InputKind
	Path   *string
	Digest *string // set if the content has changed since an earlier run of the same job
	Copy   string  // of a [FileInput]: name of the copy that the run's folder keeps
}

// InputKind says what the path of an input may be.
type InputKind int

// The kinds of inputs.
const (
	ModelInput InputKind = iota // a folder, a GGUF file, a model of the hub or the builtin one
	TextInput                   // files, folders and patterns; see [Texts]
	FileInput                   // one small file
)

// Inputs returns the inputs that a run can have, with pointers into the job.
func (j *Run) Inputs() []Input {
	return []Input{
		{"model", "the model", ModelInput, &j.Model, &j.ModelDigest, ""},
		{"teacher", "the teacher", ModelInput, &j.Teacher, &j.TeacherDigest, ""},
		{"text", "the text", TextInput, &j.Text, &j.TextDigest, ""},
		{"held-out-text", "the held-out text", TextInput, &j.HeldOutText, &j.HeldOutTextDigest, ""},
		{"task", "the task", FileInput, &j.Task, &j.TaskDigest, jobdir.Task},
		{"imatrix", "the importance matrix", FileInput, &j.Imatrix, &j.ImatrixDigest, jobdir.Imatrix},
	}
}

// InputKeys returns the keys of the inputs of the given kinds.
func InputKeys(kinds ...InputKind) (keys []string) {
	for _, in := range new(Run).Inputs() {
		if slices.Contains(kinds, in.Kind) {
			keys = append(keys, in.Key)
		}
	}
	return keys
}
