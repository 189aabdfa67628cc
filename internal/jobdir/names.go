// Package jobdir is the one table of the names in a job's directory: what each holds, whether `jobs
// rm` keeps it, and whether it travels to other machines. A new file in the directory of a run, a
// training or a search for subnetworks needs a constant and a row here, and no other list.
//
// The contents of the files belong to the packages that write them.
package jobdir

import "strings"

// Kind is a kind of job, or a set of kinds.
type Kind uint8

// The kinds of jobs.
const (
	Run Kind = 1 << iota
	Training
	Subnets
	Examples // the names that a job of kind Subnets adds if it has examples

	anyJob = Run | Training | Subnets
)

// Names in the folder of every job.
const (
	ID      = "id"          // of the job and its workflow
	Store   = "store"       // the store that the job was started with
	Place   = "place.json"  // the server that it was started on
	Threads = "job.threads" // the last value of --threads

	// Files that say why the job is not running. They are empty, but Failed has the error.
	Interrupted = "interrupted"
	Cancelled   = "cancelled"
	Failed      = "failed"
	Killed      = "killed"
	Detached    = "detached" // the run goes on in its store
)

// Names in the folder of a run.
const (
	RunJob      = "job.yaml"          // the job with its defaults
	Limits      = "limits.json"       // budget and time, if they were changed
	Quick       = "quick"             // empty: the run stops at its first file
	Busy        = "job.lock"          // empty: locked while a command or a Go program works on the job
	Named       = "named-file"        // the path that --out gives for a copy of the run's GGUF file
	Journal     = "journal.json"      // how far the folder has come in its journal in the store
	Text        = "text.txt"          // the text of a job that names none
	TextParts   = Text + ".parts"     // the pieces of that text while the model writes it
	Task        = "task.jsonl"        // copy of --task
	Imatrix     = "imatrix"           // copy of --imatrix
	Prepared    = "prepared.json"     // digests of the inputs; a training has one too
	Space       = "space.json"        // units and their levels
	Overflows   = "overflows.json"    // the levels that llama.cpp cannot compute on this model's inputs
	Tokens      = "tokens"            // windows of each part of the text, 32-bit little-endian
	Memory      = "memory.json"       // how --memory is split between weights and cache
	Costs       = "costs.json"        // prices of the levels
	Schedule    = "schedule.json"     // what an evolutionary search does
	Speed       = "speed.json"        // measured times of the levels, if time is an objective
	Bank        = "bank"              // the levels, if the job names no folder for banks
	First       = "first.json"        // the mixes that the prices pick
	Log         = "log"               // a file for each step: trials and the optimiser's state
	Scores      = "scores"            // a file for each evaluation, named by its inputs' digest
	Refinings   = "refine.json"       // the mixes that are refined, on how much text, and the verdicts
	Refined     = "refined"           // a bank for each refined mix
	Refining    = "refining"          // text, gradients and hidden states, while a mix is refined
	Curve       = "curve.json"        // the candidates that `bench search` scores
	Final       = "final.json"        // the candidates to score on held-out text
	Left        = "left.json"         // baselines that there was no time for
	Heal        = "heal"              // a training folder for each healed point
	Evaluations = "evaluations.jsonl" // derived: a line for each evaluation
	Configs     = "configs"           // derived: the levels of each model of the front
	Front       = "front.json"        // derived: the result
	Report      = "report.html"       // derived: the result as a page
	Checks      = "checks.json"       // how the exported files answer, by the ids of their models
	Timings     = "timings.json"      // how fast they ran at the end of the run, by the same ids
	Vocabulary  = "pruning-loss.json" // what pruning the vocabulary costs
	Files       = "files.json"        // the model that each exported file was written from
)

// Names in the folder of a training.
const (
	TrainingJob = "finetune.yaml"     // the job with its defaults
	Checkpoint  = "checkpoint"        // the trainer's state, replaced regularly
	Delta       = "delta.safetensors" // the trained changes
	PEFT        = "peft"              // the same as a LoRA adapter
	Result      = "result.json"       // scores before and after; written last
	Healed      = "healed.json"       // the held-out score, if the training heals a run's point
	Compared    = "compared-"         // followed by N.json: that point's score after N steps

	BaseModel      = "base-model"          // the model that was trained, if its own path was given to another since
	TrainingConfig = "finetune-config.txt" // copy of --config, without which the delta cannot be used
	TrainingInputs = "finetune-inputs"     // copies of a small --text, and of the files of --subnets
)

// Names in the folder of a search for subnetworks: its job, and a folder or a file for each step.
const (
	SubnetsJob    = "nas.yaml"
	StepSorted    = "sorted"      // the model with the channels of its MLPs sorted by importance
	StepFirst     = "first"       // a run over the subnetworks of the sorted model
	StepTune      = "tune"        // the training of subnetworks of all sizes
	StepTuned     = "tuned"       // the trained model
	StepSearch    = "search"      // a run over the subnetworks of the trained model
	StepSubnet    = "subnet.gguf" // one subnetwork as a model of its own
	StepQuantized = "quantized"   // a run over that model's quantization
)

// Names in the directory of a search with examples. It also has a [Report].
const (
	Plan           = "plan.json"             // the stages, which are decided once
	Inputs         = "prepared"              // the job's copy of the examples, and what all stages start from
	Stages         = "stages"                // a directory for each stage
	TeacherAnswers = "teacher-answers.jsonl" // the examples with the teacher's answers
	Selected       = "selected.gguf"         // a copy of the selected file
	Accuracy       = "accuracy.json"         // derived: the result
	AccuracyPlot   = "accuracy.svg"          // derived: the result as a plot
)

// Trait is a property of a name.
type Trait uint8

// The traits.
const (
	Replaced Trait = 1 << iota // a job overwrites it, so a new job needs the name to be free
	Product                    // the user ran the job for it: `jobs rm` keeps it
	Travels                    // every step of a run on another machine needs it
	Early                      // written with the job, before any work
	Local                      // says something about this copy of a run alone, so its journal leaves it out
)

// entry is a row of the table.
type entry struct {
	name   string // or a pattern, as for [path.Match]
	in     Kind
	traits Trait
	files  string // of a folder: a regular expression for the job's files, at any depth
	job    Kind   // of a folder that holds another job
}

// Files in subfolders.
const (
	byDigest   = `[0-9a-f]{12,64}(-[a-z]+)?\.(json|part|answers|txt|bin|safetensors)`
	bankFiles  = `.+\.safetensors|[0-9]{6}|manifest\.json|\.lock`
	modelFiles = `README\.md|(adapter_|generation_)?config\.json|(adapter_)?model.*\.safetensors(\.index\.json)?|tokenizer.*|` +
		`(added_tokens|special_tokens_map|tekken|vocab)\.json|merges\.txt|chat_template\.(jinja|json)|\.paretopress\.json`
)

// table is in the order of removal. The files that make a folder a job's come last, so that a
// removal that was interrupted can be repeated.
var table = []entry{
	{name: Front, in: Run, traits: Replaced},
	{name: Report, in: Run | Examples, traits: Replaced},
	{name: Evaluations, in: Run, traits: Replaced},
	{name: Configs, in: Run, traits: Replaced, files: byDigest},
	{name: Files, in: Run, traits: Replaced},
	{name: Checks, in: Run, traits: Replaced},
	{name: Vocabulary, in: Run, traits: Replaced},
	{name: Timings, in: Run, traits: Replaced},
	{name: Heal + "/*", in: Run, job: Training},
	{name: Heal, in: Run, traits: Replaced, files: byDigest},
	{name: Final, in: Run, traits: Replaced},
	{name: Left, in: Run, traits: Replaced},
	{name: Curve, in: Run},
	{name: Refining, in: Run, traits: Replaced | Local, files: bankFiles + `|states(-[0-9]+)?|text\.txt|[0-9]{4}\.txt`},
	{name: Refined, in: Run, traits: Replaced | Local, files: bankFiles},
	{name: Refinings, in: Run, traits: Replaced | Travels},
	{name: Scores, in: Run, traits: Replaced, files: byDigest},
	{name: Log, in: Run, files: `[0-9]{6}\.json`},
	{name: First, in: Run},
	{name: Bank, in: Run, traits: Local, files: byDigest + `|[0-9]{6}|manifest\.json|lock`},
	{name: Speed, in: Run},
	{name: Schedule, in: Run},
	{name: Costs, in: Run},
	{name: Memory, in: Run, traits: Travels},
	{name: Overflows, in: Run, traits: Travels},
	{name: Tokens, in: Run, traits: Travels, files: `calibration|further|search|held-out`},
	{name: Space, in: Run, traits: Travels},
	{name: Task, in: Run, traits: Travels},
	{name: Imatrix, in: Run, traits: Travels},
	{name: Text, in: Run},
	{name: Quick, in: Run, traits: Local},
	{name: Named, in: Run, traits: Early | Replaced | Local},
	{name: Journal, in: Run, traits: Local},
	{name: Detached, in: Run, traits: Local},

	{name: Result, in: Training, traits: Replaced},
	{name: Delta, in: Training, traits: Replaced | Product},
	{name: PEFT, in: Training, traits: Replaced | Product, files: modelFiles},
	{name: TrainingConfig, in: Training, traits: Replaced | Product},
	{name: BaseModel, in: Training, traits: Product | Local, files: modelFiles},
	{name: BaseModel + ".gguf", in: Training, traits: Product | Local},
	{name: TrainingInputs, in: Training, traits: Replaced, files: `text(\.[^.]*)?|(prepared|space|costs)\.json`},
	{name: Checkpoint, in: Training, traits: Replaced},
	{name: Healed, in: Training},
	{name: Compared + "[0-9]*.json", in: Training},

	{name: Accuracy, in: Examples, traits: Replaced},
	{name: AccuracyPlot, in: Examples, traits: Replaced},
	{name: Selected, in: Examples, traits: Replaced | Product},
	{name: Selected + ".md", in: Examples, traits: Replaced | Product},
	{name: TeacherAnswers, in: Examples, traits: Replaced | Product},
	{name: Stages, in: Examples, traits: Replaced, files: `checkpoint|(model|quantized)\.gguf|(result|scores)\.json`},
	{name: Inputs, in: Examples, traits: Replaced, files: `base\.gguf|calibration\.jsonl|(examples|labelled|[0-9]+)\.json`},
	{name: Plan, in: Examples, traits: Replaced},

	{name: StepQuantized, in: Subnets, traits: Replaced, job: Run},
	{name: StepSubnet, in: Subnets, traits: Replaced},
	{name: StepSubnet + ".md", in: Subnets},
	{name: StepSearch, in: Subnets, traits: Replaced, job: Run},
	{name: StepTuned, in: Subnets, traits: Replaced, files: modelFiles},
	{name: StepTune, in: Subnets, traits: Replaced, job: Training},
	{name: StepFirst, in: Subnets, traits: Replaced, job: Run},
	{name: StepSorted, in: Subnets, traits: Replaced, files: modelFiles},
	{name: Text, in: Subnets, traits: Replaced},

	{name: TextParts, in: Run | Subnets, files: `[0-9]{4}\.txt`},
	{name: Prepared, in: Run | Training, traits: Travels},
	{name: Limits, in: anyJob},
	{name: Interrupted, in: anyJob, traits: Local},
	{name: Cancelled, in: anyJob, traits: Local},
	{name: Failed, in: anyJob, traits: Local},
	{name: Killed, in: anyJob, traits: Local},
	{name: Busy, in: anyJob, traits: Early | Local},
	{name: Store, in: anyJob, traits: Early | Local},
	{name: Threads, in: anyJob, traits: Early | Local},
	{name: Place, in: anyJob, traits: Early | Local},
	{name: ID, in: anyJob, traits: Early | Replaced},
	{name: RunJob, in: Run, traits: Early | Replaced | Travels},
	{name: TrainingJob, in: Training, traits: Early | Replaced},
	{name: SubnetsJob, in: Subnets, traits: Early | Replaced},
}

// Names returns the names in the folder of a job of this kind that have a trait.
func (k Kind) Names(t Trait) (names []string) {
	for _, e := range table {
		if e.in&k != 0 && e.traits&t != 0 {
			names = append(names, e.name)
		}
	}
	return names
}

// Without returns the names at the top of the folder of a job of this kind that lack a trait.
func (k Kind) Without(t Trait) (names []string) {
	for _, e := range table {
		if e.in&k != 0 && e.traits&t == 0 && !strings.ContainsAny(e.name, "/*") {
			names = append(names, e.name)
		}
	}
	return names
}
