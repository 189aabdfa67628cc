package payload

import (
	"fmt"
	"time"
)

// SubnetsInput is the input of workflows.Subnets. The job itself is in the folder's nas.yaml, which
// the activities read; fields that repeat the job here are only displayed.
type SubnetsInput struct {
	Folder     string `json:"folder"` // absolute path of the job's folder, the same on every worker
	ID         string `json:"id"`     // the job's id, which is the workflow's id
	Model      string `json:"model"`  // short name of the model
	Seed       uint64 `json:"seed"`
	Tuning     Tuning `json:"tuning,omitzero"`
	Attributes bool   `json:"attributes,omitempty"` // see [RunInput]
	// Examples is set for a job with examples. Its steps depend on the results so far, and the
	// workflow takes the updates itself.
	Examples bool `json:"examples,omitempty"`
}

// SubnetsResult is the result of workflows.Subnets.
type SubnetsResult struct {
	Folder  string `json:"folder"`
	Stopped string `json:"stopped,omitempty"` // name of the step that the user stopped, after which no other began
}

// PrepareSubnetsInput is the input of activity workflows.ActivityPrepareSubnets, which makes a
// folder for each run and each training of the job, and finds out which steps are done.
type PrepareSubnetsInput struct {
	Folder string `json:"folder"`
	ID     string `json:"id"`
}

// PrepareSubnetsResult is the result of workflows.ActivityPrepareSubnets.
type PrepareSubnetsResult struct {
	Steps []SubnetsStep `json:"steps"`
	// Parts are unfinished parts of the first step that is not done. They can run in parallel.
	Parts []SubnetsPart `json:"parts,omitempty"`
	// Needs is what a worker must have for these parts.
	Needs Needs `json:"needs,omitzero"`
	// Files are the GGUF files that have been scored so far.
	Files []ScoredFile `json:"files,omitempty"`
}

// SubnetsPart is the input of activity workflows.ActivityRunPart, which lets the teacher answer some
// prompts, trains a stage or scores a file.
type SubnetsPart struct {
	Folder string `json:"folder"` // the job's directory
	Name   string `json:"name"`
	Shared string `json:"shared,omitempty"` // the digest of its inputs in the store, if there is one
	Among  int    `json:"among"`            // the number of parts that were started together
}

// ScoredFile is a GGUF file of a job with examples. Its accuracies are between 0 and 1.
type ScoredFile struct {
	Path       string  `json:"path"`
	Bytes      int64   `json:"bytes"`
	Validation float64 `json:"validation"`
	Test       float64 `json:"test"`
}

// String describes the file for people.
func (f ScoredFile) String() string {
	return fmt.Sprintf("%s (%.2f MB) scores %.1f %% on the validation examples and %.1f %% on the test examples",
		f.Path, float64(f.Bytes)/1e6, 100*f.Validation, 100*f.Test)
}

// SubnetsStep is a step of a search for subnetworks: a run, a training, a round of parts for the
// worker pool or, if it is none of these, a model that activity workflows.ActivityMakeModel writes.
type SubnetsStep struct {
	Name     string         `json:"name"` // of its folder or file below the job's
	Does     string         `json:"does"` // for people
	Done     bool           `json:"done,omitempty"`
	Run      *RunInput      `json:"run,omitempty"`
	Training *FinetuneInput `json:"training,omitempty"`
	// Begun is set in a status for the steps that this execution has worked on. A step that is done
	// and not begun had its result in the folder already.
	Begun bool `json:"begun,omitempty"`
	// Execution is Temporal's run id of the workflow that this execution has begun for the step.
	Execution string `json:"execution,omitempty"`
	// Parts is the number of its parts, of which PartsDone have their results.
	Parts     int `json:"parts,omitempty"`
	PartsDone int `json:"parts_done,omitempty"`
	// Takes estimates its time on the machine that started the job. It is 0 if it is not known.
	Takes time.Duration `json:"takes,omitempty"`
}

// Flow returns the id of the workflow that carries out the step, or "" if it is an activity.
func (s SubnetsStep) Flow() string {
	switch {
	case s.Run != nil:
		return s.Run.ID
	case s.Training != nil:
		return s.Training.ID
	}
	return ""
}

// MakeModelInput is the input of activity workflows.ActivityMakeModel, which writes the model of a
// step.
type MakeModelInput struct {
	Folder string `json:"folder"` // of the job
	Step   string `json:"step"`   // its name
}

// MakeModelResult is the result of workflows.ActivityMakeModel.
type MakeModelResult struct {
	Path string `json:"path"`
}

// Subnets is the progress of a search for subnetworks.
type Subnets struct {
	Steps []SubnetsStep `json:"steps,omitempty"` // in their order; empty until they are known
	At    int           `json:"at"`              // index of the step at work
	// Current is the status of the workflow that carries out the step at work, filled in by
	// workflows.GetStatus. It is nil if there is none.
	Current *Status `json:"current,omitempty"`
	// Examples is as in [SubnetsInput], and Files is as in [PrepareSubnetsResult].
	Examples bool         `json:"examples,omitempty"`
	Files    []ScoredFile `json:"files,omitempty"`
}

// Flow returns the id of the workflow at work, or "" if there is none.
func (s Subnets) Flow() string {
	if s.At < len(s.Steps) {
		return s.Steps[s.At].Flow()
	}
	return ""
}
