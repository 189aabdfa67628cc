package payload

// FinetuneInput is the input of workflows.Finetune. The job itself is in the folder's
// finetune.yaml, which the activities read; fields that repeat the job here are only displayed.
type FinetuneInput struct {
	Folder     string   `json:"folder"` // absolute path of the training folder, the same on every worker
	ID         string   `json:"id"`     // the training's id, which is the workflow's id
	Model      string   `json:"model"`  // short name of the model
	Method     string   `json:"method"`
	Objective  string   `json:"objective"`
	Steps      int      `json:"steps"` // at which the training ends, the job's or fewer
	Tuning     Tuning   `json:"tuning,omitzero"`
	Attributes bool     `json:"attributes,omitempty"` // see [RunInput]
	Training   Training `json:"training,omitzero"`    // progress, when continued as new or controlled by a run
}

// Training is the progress of a training: the state that it carries over continue-as-new, and what
// a status shows. Weights and random state are in its folder.
type Training struct {
	Prepared *PrepareFinetuneResult `json:"prepared,omitempty"`
	Step     int                    `json:"step"`              // after the last finished activity
	Steps    int                    `json:"steps"`             // in the whole training
	Loss     float64                `json:"loss,omitempty"`    // of the last step
	Shared   string                 `json:"shared,omitempty"`  // see [ShareTrainingResult]
	Trained  int                    `json:"trained,omitempty"` // steps done by this workflow, over all its runs
	Tokens   int64                  `json:"tokens,omitempty"`  // trained on in these steps
	Seconds  float64                `json:"seconds,omitempty"` // spent on these steps
	Finished *FinishFinetuneResult  `json:"finished,omitempty"`
	Control  Control                `json:"control"` // what the user asked of this training
	Parent   Control                `json:"parent"`  // what the user asked of the run that it belongs to
}

// Remaining estimates how many seconds the remaining steps will take from the speed of the finished
// ones. It is 0 if none is finished.
func (t Training) Remaining() float64 {
	if t.Trained == 0 || t.Step >= t.Steps {
		return 0
	}
	return t.Seconds / float64(t.Trained) * float64(t.Steps-t.Step)
}

// Learnt returns how many tokens the steps so far have learnt from, and how many the whole training
// will. most is the maximum of the latter, for trainings that do not say it themselves.
func (t Training) Learnt(most int64) (tokens, all int64) {
	if t.Prepared != nil && t.Prepared.Tokens > 0 {
		most = t.Prepared.Tokens
	}
	return most * int64(t.Step) / int64(max(t.Steps, 1)), most
}

// ShareTrainingInput is the input of activity workflows.ActivityShareTraining, which puts what a
// training needs into the store.
type ShareTrainingInput struct {
	Folder string `json:"folder"`
}

// ShareTrainingResult is the result of workflows.ActivityShareTraining.
type ShareTrainingResult struct {
	// Shared is the digest of an object that describes the training, for workers without its
	// folder.
	Shared string `json:"shared"`
}

// CollectTrainingInput is the input of activity workflows.ActivityCollectTraining, which copies
// what other machines have made of a training into its folder. It has the same result as
// workflows.ActivityFinishFinetune, with the paths of the folder.
type CollectTrainingInput struct {
	Folder string `json:"folder"`
	Shared string `json:"shared"`
}

// PrepareFinetuneInput is the input of activity workflows.ActivityPrepareFinetune, which opens
// the model and the text of a training folder, measures the model before the training and writes
// prepared.json.
type PrepareFinetuneInput struct {
	Folder string `json:"folder"`
	Shared string `json:"shared,omitempty"` // see [ShareTrainingResult]; empty: the worker has the folder
}

// PrepareFinetuneResult is the result of workflows.ActivityPrepareFinetune.
type PrepareFinetuneResult struct {
	ModelDigest string      `json:"model_digest"`
	Model       string      `json:"model"`            // "SmolLM2-135M-Instruct llama 134.5 M parameters"
	Trainable   int64       `json:"trainable"`        // parameters
	Targets     int         `json:"targets"`          // tensors
	Examples    int         `json:"examples"`         // windows or instructions to learn from
	Tokens      int64       `json:"tokens,omitempty"` // of the whole training; for instructions an estimate from their mean length
	Cut         int         `json:"cut,omitempty"`
	Step        int         `json:"step"`           // that the last checkpoint has
	Stops       []int       `json:"stops"`          // steps after which an activity ends, ascending, the last step included
	Before      HeldOutLoss `json:"before"`         // on held-out data
	Bytes       int64       `json:"bytes"`          // of the model as it is stored before
	Note        string      `json:"note,omitempty"` // for display
}

// HeldOutLoss is how a model does on held-out data, in nats a token.
type HeldOutLoss struct {
	NLL      float64 `json:"nll"`
	NLLError float64 `json:"nll_stderr,omitempty"`
	KL       float64 `json:"kl"` // of the dense model to it
	KLError  float64 `json:"kl_stderr,omitempty"`
	Windows  int     `json:"windows"`
}

// TrainInput is the input of activity workflows.ActivityTrain, which trains from the last
// checkpoint of a training folder up to a step.
type TrainInput struct {
	Folder string `json:"folder"`
	To     int    `json:"to"`
	Shared string `json:"shared,omitempty"` // see [PrepareFinetuneInput]
}

// TrainResult is the result of workflows.ActivityTrain.
type TrainResult struct {
	Step    int     `json:"step"`
	Loss    float64 `json:"loss,omitempty"` // of the last step
	Tokens  int64   `json:"tokens"`         // learnt from by this activity
	Seconds float64 `json:"seconds"`
}

// FinishFinetuneInput is the input of activity workflows.ActivityFinishFinetune, which measures
// the trained model, and writes delta.safetensors and result.json into the folder.
type FinishFinetuneInput struct {
	Folder string `json:"folder"`
	// Interim is set if the training may go on later. The model is not measured then.
	Interim bool   `json:"interim,omitempty"`
	Shared  string `json:"shared,omitempty"` // see [PrepareFinetuneInput]
}

// FinishFinetuneResult is the result of workflows.ActivityFinishFinetune, and the content of
// result.json.
type FinishFinetuneResult struct {
	Delta      string      `json:"delta"`             // path of delta.safetensors
	PEFT       string      `json:"peft,omitempty"`    // folder of the adapter for Hugging Face PEFT; empty if PEFT has no format for it
	DeltaBytes int64       `json:"delta_bytes"`       // of its values, indices and factors
	Beside     int64       `json:"beside"`            // part of Bytes that cannot be merged
	Regrown    int64       `json:"regrown,omitempty"` // of Bytes, what weights take that were pruned before
	Bytes      int64       `json:"bytes"`             // of the model as it is stored after: what else is merged takes none
	Trainable  int64       `json:"trainable"`
	Steps      int         `json:"steps"`
	Tokens     int64       `json:"tokens"`            // learnt from in all
	Seconds    float64     `json:"seconds,omitempty"` // that the steps took, over all interruptions; 0 if not known
	Loss       float64     `json:"loss,omitempty"`    // of the last step
	Before     HeldOutLoss `json:"before"`
	After      HeldOutLoss `json:"after,omitzero"` // zero for an interim result
}
