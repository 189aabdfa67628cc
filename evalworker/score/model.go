package score

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Input says what [Model] scores.
type Input struct {
	Model      string // as for a job
	Teacher    string // model that KL divergences are measured from; empty: Model
	Text       string // file, of which only the answers count if it has instructions; empty: the builtin model's text, or none if there is a task
	Task       string // file of multiple-choice questions, see [task.Parse]; empty: none
	Config     string // file of levels, see [level.ParseConfig]; empty: the dense model
	Bank       string // folder of a bank, for levels that need calibration
	Delta      string // file of a fine-tuning delta for these levels; empty: none
	SeqLen     int    // tokens per window
	Part       string // of the text: all, or held-out, the windows that runs and trainings do not use; empty: all
	MaxWindows int    // maximum number of windows to use; 0: all
	Numerics   string // exact or fast; empty: exact
	// CacheKeys and CacheValues are types in which a runtime keeps the context, see
	// [level.ParseCacheType]; both empty: as the model's folder says, if it does, or not rounded;
	// one of them: f16.
	CacheKeys, CacheValues string

	Evaluator string // engine or another of evalworker.Options; empty: the engine if it knows the model

	// ExactInputs has the weights judged alone. Otherwise a GGUF file that is compared with a
	// teacher has the inputs of its matrices rounded as llama.cpp rounds them on a CPU, and a point
	// of a run as the run had them.
	ExactInputs bool

	// Continuous joins the entries of instruction data and scores all tokens, as a run does, so that
	// the held-out windows are those of a run. Otherwise each entry is a window.
	Continuous bool

	// SavedScores is a directory that keeps the task scores of stored models that are compared with a
	// teacher, so that a repeated call computes only what is missing. If it is empty, none are kept.
	SavedScores string

	// Set for a point of a run, see [OfRun]: the run's text, and the size and bits a weight as the
	// run counts them.
	own        corpus.Windows
	asBytes    bool // the run asks questions as [corpus.AsBytes] says
	asLlamaCpp bool // it rounds inputs: see [rundir.Prepared.AsLlamaCpp]
	bytes      int64
	bits       float64

	unpruned string // the model of which Teacher, or else Model, is a copy with a pruned vocabulary
}

// Result holds the scores of one model on a text and a task.
type Result struct {
	Windows  int                 // of the text
	Tokens   int64               // scored positions
	NLL      objective.Mean      // nats per token
	KL       *objective.Mean     // KL divergence from the teacher, nats per token; nil for the dense model itself
	PerToken *objective.PerToken // with KL
	Seconds  float64             // time of its evaluation on the text, without loading and without the evaluation of the dense model
	Task     *front.TaskScore    // nil without a task
	Dense    *front.TaskScore    // of the dense model, or of a stored model's teacher; nil without a task or if that is the model
	Flips    *task.Flips         // with Dense
	Bytes    int64               // stored bytes of the whole model, including a delta
	Bits     float64             // stored bits of the linear modules per weight

	Note      string // what a person should know about the text; empty: nothing
	FileBytes int64  // size of the files that hold the model's weights
	Evaluator string // what computed, if not the engine, with its version and device

	RoundedInputs bool // the engine has rounded inputs as llama.cpp does, see [Input.ExactInputs]

	Vocabulary *evaluator.VocabularyLoss // nil unless the model has only some of the original's tokens
	// Tokenizer says how the model's vocabulary and tokenizer differ from its teacher's, or is nil.
	Tokenizer *pairing.Report
}

// Closeness returns the KL divergence, which must be set, in words. They also account for a pruned
// vocabulary and for a different tokenizer.
func (r Result) Closeness() string {
	words := r.Tokenizer.Closeness(r.Vocabulary.Plus(r.KL.Value))
	if words != r.Tokenizer.Closeness(r.KL.Value) {
		words += ", counting the removed tokens"
	}
	return words
}

// setText sets the scores on the text, with those beside a teacher if kl is set.
func (r *Result) setText(s rundir.Score, kl bool) {
	means := s.Means()
	r.Windows, r.Tokens, r.NLL, r.Seconds = len(s.Tokens), s.Total(), means.NLL, s.Seconds
	if kl {
		r.KL, r.PerToken = &means.KL, s.Positions.Summary()
	}
}

// setTask grades a model's answers and compares them with the original's.
func (r *Result) setTask(questions task.Task, original, answers []int) {
	r.Task, r.Dense = Grade(questions, answers, original), Grade(questions, original, original)
	r.Flips = new(questions.Flips(original, answers))
}

// Model scores one model on a whole text, on a task or on both, without a run folder.
func Model(ctx context.Context, h *host.Host, in Input, report payload.Reporter) (Result, error) {
	var out Result
	if in.Teacher != "" {
		if in.Config+in.Delta+in.Bank == "" {
			return oneFile(ctx, h, in, report)
		}
		again := func(h *host.Host, in Input) (Result, error) { return Model(ctx, h, in, report) }
		if out, err := acrossVocabularies(ctx, h, in, again); !errors.Is(err, errSameVocabulary) {
			return out, err
		}
		if in.Evaluator == llama.Name {
			return out, fault.Mark(fault.ErrJob, fault.Setting("teacher", "llama.cpp compares only stored files: "+
				"export the model first, instead of using --config or --delta"))
		}
	}
	key := in.key(in.Model, in.Evaluator)
	key.Teacher, key.Fold = in.Teacher, evaluator.FoldOf(in.Bank)
	key.SharedTokens = in.Teacher != "" && in.bytes == 0 // A point of a run is measured as the run did.
	s, err := h.Acquire(ctx, key)
	if err != nil {
		return out, err
	}
	defer h.Pool.Release(s)
	var windows corpus.Windows
	if in.Text != "" || in.Task == "" {
		if key.SharedTokens {
			windows, err = in.besideTeacher(ctx, h, &out)
		} else {
			windows, out.Note, err = in.windows(s.Checkpoint)
		}
		if err != nil {
			return out, err
		}
	}
	var questions task.Task
	if in.Task != "" {
		if questions, _, err = task.Read(in.Task); err != nil {
			return out, err
		}
	}
	var levels level.Assignment
	var b *bank.Bank
	if in.Bank != "" {
		if b, err = s.OpenBank(in.Bank); err != nil {
			return out, err
		}
		defer func() { _ = b.Close() }() // opened for reading only
		h.Exchange(b)
	}
	if in.Config != "" {
		if levels, err = s.ReadLevels(in.Config, b); err != nil {
			return out, err
		}
	}
	if out.Bytes, out.Bits, err = levels.Bytes(s.Config()); err != nil {
		return out, err
	}
	plain, err := s.Variant(levels, b)
	if err != nil {
		return out, err
	}
	delta, err := training.ReadDelta(in.Delta, s)
	if err != nil {
		return out, err
	}
	candidate, more, err := delta.Apply(s, plain)
	if err != nil {
		return out, err
	}
	if candidate, out.RoundedInputs, err = in.asRun(ctx, s, candidate, levels); err != nil {
		return out, err
	}
	out.Bytes += more.Regrown + more.Beside
	out.FileBytes = s.Checkpoint.FileBytes()
	out.Evaluator = s.Computes()
	if in.bytes > 0 {
		out.Bytes, out.Bits = in.bytes, in.bits
	}
	if windows.Len() > 0 {
		kl := in.Config != "" || delta != nil || in.Teacher != "" || in.CacheKeys+in.CacheValues != ""
		score, err := Windows(ctx, h, s, windows, candidate, kl, report)
		if err != nil {
			return out, err
		}
		out.setText(score, kl)
		if out.Vocabulary, err = in.vocabularyLoss(ctx, h, windows); err != nil {
			return out, err
		}
	}
	if len(questions) > 0 {
		reading := corpus.Latest
		if in.asBytes {
			reading = corpus.AsBytes
		}
		given, err := answers(ctx, s, questions, reading, []model.Variant{nil, candidate}, report)
		if err != nil {
			return out, err
		}
		if given[0] == nil || given[1] == nil {
			return out, fault.NotFinite("--task: the model's output is not finite")
		}
		out.setTask(questions, given[0], given[1])
		if in.Config == "" && delta == nil {
			out.Dense, out.Flips = nil, nil
		}
	}
	return out, nil
}

// asRun adds the quantization of activations and of the KV cache to a variant. rounded reports
// whether activations are quantized as llama.cpp does it.
func (in Input) asRun(ctx context.Context, s *evaluator.Slot, v model.Variant, levels level.Assignment) (_ model.Variant, rounded bool, err error) {
	if v, err = s.AsRun(v); err != nil {
		return nil, false, err
	}
	if !in.ExactInputs && (in.asLlamaCpp || in.comparesFile(s)) {
		if v, err = s.AsLlamaCpp(v, levels); err != nil {
			return nil, false, err
		}
		rounded = slices.ContainsFunc(slices.Collect(maps.Values(v)), func(r model.Replacement) bool { return r.Inputs != nil })
	}
	v, err = in.cached(ctx, s, v)
	return v, rounded, err
}

// windows returns the windows of the text to score the model on, and what a person should know
// about them.
func (in Input) windows(ck *model.Checkpoint) (w corpus.Windows, note string, err error) {
	if in.own.Len() > 0 {
		return in.own, "", nil
	}
	limit := in.MaxWindows
	if in.Part == jobs.PartHeldOut {
		limit *= 4
	}
	text, err := corpus.ReadFirst(in.Text, in.SeqLen*limit)
	if err != nil {
		return w, "", err
	}
	cut := windowsOf
	if in.Continuous {
		cut = corpus.Source.Cut
	}
	if w, err = cut(text, ck, in.SeqLen, limit); err != nil {
		return w, "", err
	}
	if in.Part == jobs.PartHeldOut {
		w = w.HeldOut()
		if w.Len() == 0 {
			return w, "", fault.Job("--part %s: text %s gives less than 4 windows, and every fourth is held out", in.Part, text.Name)
		}
	}
	note, err = text.JoinedPlainly(ck)
	return w, note, err
}

// HasText reports whether a run gave the input its text; see [OfRun].
func (in Input) HasText() bool { return in.own.Len() > 0 }

// comparesFile reports whether the input is a GGUF file as it stands beside its teacher, and not
// measured in the way of some run.
func (in Input) comparesFile(s *evaluator.Slot) bool {
	return s.Checkpoint.GGUFPath() != "" && in.Teacher != "" && in.Config == "" && in.own.Len() == 0
}
