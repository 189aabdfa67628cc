package payload

// SubnetsInput is the input of workflows.Subnets. The job itself is in the folder's nas.yaml, which
// the activities read; fields that repeat the job here are only displayed.
type SubnetsInput struct {
	Folder     string `json:"folder"` // absolute path of the job's folder, the same on every worker
	ID         string `json:"id"`     // the job's id, which is the workflow's id
	Model      string `json:"model"`  // short name of the model
	Seed       uint64 `json:"seed"`
	Tuning     Tuning `json:"tuning,omitzero"`
	Attributes bool   `json:"attributes,omitempty"` // see [RunInput]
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
}

// SubnetsStep is a step of a search for subnetworks: a run, a training or, if both are nil, a model
// that activity workflows.ActivityMakeModel writes.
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
}

// Flow returns the id of the workflow at work, or "" if there is none.
func (s Subnets) Flow() string {
	if s.At < len(s.Steps) {
		return s.Steps[s.At].Flow()
	}
	return ""
}
