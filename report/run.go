package report

import "github.com/paretopress/paretopress/objective"

// Run is what a report shows of a run. As JSON it is the data of the HTML report.
type Run struct {
	// Fitness is what the search went by, if not KL. OriginalNumbers are as Model.Numbers.
	Fitness         objective.Fitness `json:"fitness,omitempty"`
	OriginalNumbers objective.Numbers `json:"original_numbers,omitempty"`

	ID         string  `json:"id"`                    // names the run on the command line
	Model      string  `json:"model"`                 // name of the model
	Target     string  `json:"target"`                // of the search; empty: the whole front
	Method     string  `json:"method"`                // of the search
	Variant    bool    `json:"variant,omitempty"`     // the search departs from the paper of its method
	Seed       uint64  `json:"seed"`                  // of the search
	Tokens     int64   `json:"tokens"`                // that the search has spent on candidates
	Partial    bool    `json:"partial"`               // the run had not finished
	PresetsOf  string  `json:"presets_of,omitempty"`  // runtime whose presets are among the models; empty: llama.cpp
	DenseBytes int64   `json:"dense_bytes"`           // size of the model with 16 bits per weight
	DenseName  string  `json:"dense_name,omitempty"`  // of that model, such as subnetwork; empty: it is the original
	DenseSpeed float64 `json:"dense_speed,omitempty"` // its generated tokens a second; 0: not known
	Device     string  `json:"device,omitempty"`      // that the speeds are forecast for
	Quantized  bool    `json:"quantized"`             // the search chose numbers of bits
	Sparse     bool    `json:"sparse,omitempty"`      // the search chose sparsities
	Units      []Unit  `json:"units"`                 // in forward order of the model
	Models     []Model `json:"models"`                // points of the front, then healed ones, then baselines
	Trials     []Trial `json:"trials"`                // evaluations of the search, in its order
	Best       string  `json:"best"`                  // id of the model that the run ends with, the last of several; empty: none yet
	Files      []File  `json:"files"`                 // that the run writes, from the smallest to the largest
	Command    string  `json:"command"`               // repeats the run
	Export     string  `json:"export"`                // writes the model with the id POINT to a file
	// Original has the scores of the uncompressed model on held-out text; nil if there are none.
	Original *objective.Scores[objective.Mean] `json:"original,omitempty"`
	// Starts are the ways to run the answer within the memory that the job gives, if it does.
	Starts []Start `json:"starts,omitempty"`
	// Inputs are names and values, such as digests, of what the results depend on.
	Inputs [][2]string `json:"inputs"`
	// Vocabulary is a paragraph on what the run has pruned from the vocabulary.
	Vocabulary string `json:"vocabulary,omitempty"`
	// Compared has the run's files and other files side by side. It is nil unless they were compared.
	Compared *Files `json:"-"`
}

// File is a file or folder that a run writes, with the model in it.
type File struct {
	Path  string `json:"path"`            // below the run folder
	ID    string `json:"id"`              // of the model
	Check *Check `json:"check,omitempty"` // nil: its answers were not checked
	// Timing is nil unless the file was timed.
	Timing *Timing `json:"timing,omitempty"`
}

// Timing says how fast llama.cpp has run a file.
type Timing struct {
	Speed  float64 `json:"tokens_per_s"`   // generated at the start of a text
	Device string  `json:"device"`         // with its number of threads
	Busy   bool    `json:"busy,omitempty"` // other work disturbed the measurement
}

// Where names the device, as in "on Apple M2 with 4 threads", and says if it was busy.
func (t Timing) Where() string {
	if t.Busy {
		return "on " + t.Device + " while the machine was busy"
	}
	return "on " + t.Device
}

// Check says how a file answers beside the original.
type Check struct {
	Passed  bool        `json:"passed"`
	Verdict string      `json:"verdict"` // follows the file's name in a sentence
	Runtime string      `json:"runtime"` // that computed the answers
	Lines   [][2]string `json:"lines"`   // the details, each a label and a sentence
}

// Start is a command that runs a model, and what it is for.
type Start struct {
	About   string `json:"about"`
	Command string `json:"command"`
}

// Unit is a part of a model that is compressed on its own.
type Unit struct {
	Name   string  `json:"name"` // model.layers.0.mlp.down_proj
	Levels []Level `json:"levels"`
}

// Level is a way to store a unit.
type Level struct {
	Name string `json:"name"`
	// Kept is the number of stored bits per weight in a quantized run, and otherwise the share of the
	// unit that is kept, from 0 to 1.
	Kept float64 `json:"kept"`
	// Cost is the estimated KL divergence that the level causes alone, in nats per token; nil if the
	// search made no estimates.
	Cost *float64 `json:"cost,omitempty"`
}

// Model is a compressed model with its mean scores, in nats per token.
type Model struct {
	ID       string   `json:"id"`
	Name     string   `json:"name,omitempty"`     // of a file that is not the run's, see [Run.AddOther]
	Kinds    []string `json:"kinds,omitempty"`    // of a baseline; nil for others
	Presets  []string `json:"presets,omitempty"`  // of the runtime with the same types; they are among Kinds too
	Parent   string   `json:"parent,omitempty"`   // id of the point that was healed, for a healed one
	Answer   bool     `json:"answer,omitempty"`   // the run ends with it: in a file or, without files, as an answer of the search
	Bytes    int64    `json:"bytes"`              // stored size of the whole model
	Bits     float64  `json:"bits"`               // stored bits per weight of the units
	Sparsity float64  `json:"sparsity,omitempty"` // share of zeros in the units of a sparse run, 0 to 1
	Speed    float64  `json:"speed,omitempty"`    // generated tokens a second; 0: not known
	Searched bool     `json:"searched,omitempty"` // scored on the text of the search, not on held-out text
	Uniform  string   `json:"uniform,omitempty"`  // id of the uniform baseline of the same size
	Worth    string   `json:"worth,omitempty"`    // compares the model with baselines, in sentences
	// Closeness is the KL divergence in words, see [objective.Closeness].
	Closeness string `json:"closeness,omitempty"`
	// TokenizerDifferences has a sentence for each way in which the tokenizer of a file that is not
	// the run's differs from the original's. It is nil if the file tokenizes plain text alike.
	TokenizerDifferences []string `json:"tokenizer_differences,omitempty"`
	// Levels has the index of each unit's level, or -1 for a unit in a sub-block that was dropped. It is
	// nil for a model that was measured as a file.
	Levels []int `json:"levels"`

	Numbers objective.Numbers `json:"numbers,omitempty"` // of a task or a command, where Scores are from

	objective.Scores[objective.Mean]
	*objective.PerToken // on held-out text
}

// Trial is an evaluation of the search.
type Trial struct {
	Step  int     `json:"step"`
	ID    string  `json:"id"`    // of the candidate, as in Model
	Bytes int64   `json:"bytes"` // as in Model
	Bits  float64 `json:"bits"`  // as in Model
	Spent int64   `json:"spent"` // tokens of all trials up to this one
	// Selection is nil unless it was read from the log, which only tables need.
	Selection *Selection         `json:"-"`
	Numbers   *objective.Numbers `json:"-"` // as in Model, or nil
	// Scores are means on the windows of this trial, in nats per token; nil if it failed.
	objective.Scores[*float64]
}

// Selection is what a search made of a trial.
type Selection struct {
	Generation int // that the trial belongs to, from 0
	// Survivor says that the candidate went on to the next stage of its generation, or was an answer
	// of the search after its step.
	Survivor bool
}
