package payload

import (
	"bytes"
	"encoding/json"
	"strings"
)

// Submission is an input of workflows.Compress that holds the whole job, for schedules and for
// programs that have no run folder. A worker with a store checks the job, fills in its defaults and
// makes a folder for it in the store; every start gets a new one.
//
// Other clients may send the same as JSON, with the job as an object or as a string of YAML, which
// includes what `paretopress run --dry-run` prints with and without --json. They may also send the
// job alone.
type Submission struct {
	// Job has the keys of docs/reference/commands.md, and size, bpw, quick and no-check, as in {"model":
	// "hf:owner/name", "size": "4.5GB"}. Paths are those of the workers.
	Job    map[string]any `json:"job"`
	Quick  bool           `json:"quick,omitempty"`  // end with the first file
	Team   string         `json:"team,omitempty"`   // see [Tuning]
	Weight float32        `json:"weight,omitempty"` // of the team
}

// UnmarshalJSON reads a RunInput, or any form of a [Submission].
func (in *RunInput) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte(`"`)) {
		return json.Unmarshal(data, &in.Job)
	}
	var has struct {
		Folder *string         `json:"folder"`
		Job    json.RawMessage `json:"job"`
	}
	if err := json.Unmarshal(data, &has); err != nil {
		return err
	}
	switch {
	case has.Job == nil && has.Folder == nil:
		in.Job = string(data)
		return nil
	case has.Job == nil:
		type fields RunInput // without this method
		return json.Unmarshal(data, (*fields)(in))
	}
	var beside struct {
		Job    json.RawMessage `json:"job"`
		Quick  bool            `json:"quick"`
		Team   string          `json:"team"`
		Weight float32         `json:"weight"`
		Tuning Tuning          `json:"tuning"`
	}
	d := json.NewDecoder(bytes.NewReader(data))
	if has.Folder == nil { // otherwise a program has written it, with more fields
		d.DisallowUnknownFields()
	}
	if err := d.Decode(&beside); err != nil {
		return err
	}
	in.Quick, in.Tuning = beside.Quick, beside.Tuning
	if beside.Team != "" {
		in.Tuning.Team, in.Tuning.Weight = beside.Team, beside.Weight
	}
	if json.Unmarshal(has.Job, &in.Job) != nil {
		in.Job = string(has.Job)
	}
	return nil
}

// IntakeInput is the input of activity workflows.ActivityIntake, which makes the folder of a
// [Submission] and returns the [RunInput] for it.
type IntakeInput struct {
	Run   RunInput `json:"run"`   // with Job
	ID    string   `json:"id"`    // of the workflow
	Start string   `json:"start"` // differs between two starts with one id
}

// HostedPrefix begins the name of a folder that lies in a store. Any worker that stays can keep a
// copy of it and be its home.
const HostedPrefix = "store:"

// Hosted reports whether a folder lies in a store.
func Hosted(folder string) bool { return strings.HasPrefix(folder, HostedPrefix) }
