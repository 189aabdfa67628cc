package score

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// FilesInput says what [Files] compares.
type FilesInput struct {
	// Input names the original as Teacher, and has the text and the settings. Its fields Model,
	// Task, Config, Bank and Delta must be empty.
	Input
	Models []string // GGUF files, MLX models or checkpoints, named as for a job
	Tasks  []task.Task
	Warn   func(text string) // receives warnings before the work begins; may be nil

	noText bool
}

// File holds the scores of a model as it is stored.
type File struct {
	Result                  // on the text; the original has only FileBytes
	Answers    [][]int      // the index of the chosen answer, by task and question
	AnsweredBy string       // the runtime that computed the answers; empty for the engine
	PerWindow  rundir.Score // for paired differences; with Vocabulary, the windows are the file's own
	// TextDigest identifies the windows. Only files with the same digest have paired differences.
	TextDigest string
	Err        error // If it is set, it matches [fault.ErrNotFinite], and no score is valid.

	ref        string
	checkpoint *model.Checkpoint
	match      *pairing.Match // with the original; the original is paired with itself
}

// pruned reports whether the file is a version of the original with a pruned vocabulary.
func (f *File) pruned() bool { return f.match.Kept != nil }

func (f *File) name() string { return filepath.Base(f.ref) }

// comparison is the state of a call of [Files].
type comparison struct {
	FilesInput
	host     *host.Host
	original *File
	files    []*File
	report   payload.Reporter
}

// Files compares stored models with their original on a text and on tasks, and returns their scores
// in the order of in.Models. The original is computed once, and again on the text for each file
// whose vocabulary has other rows. Tokens are paired as package pairing describes, and every score
// is normalized over the tokens that a file shares with the original. A file of another model gives
// an error that matches [fault.ErrJob] before anything is computed.
func Files(ctx context.Context, h *host.Host, in FilesInput, report payload.Reporter) (original *File, files []*File, err error) {
	var all []*File
	for _, ref := range append([]string{in.Teacher}, in.Models...) {
		path, err := h.Pool.Locate(ctx, ref, nil)
		if err != nil {
			return nil, nil, err
		}
		ck, err := model.OpenAny(path)
		if err != nil {
			return nil, nil, fault.Mark(fault.ErrJob, err)
		}
		defer func() { _ = ck.Close() }() // opened for reading only
		size := Result{Bytes: ck.FileBytes(), FileBytes: ck.FileBytes()}
		all = append(all, &File{Result: size, ref: ref, checkpoint: ck})
	}
	c := comparison{FilesInput: in, host: h, original: all[0], files: all[1:], report: report}
	for _, step := range []func(context.Context) error{c.check, c.scoreText, c.answerTasks} {
		if err := step(ctx); err != nil {
			return nil, nil, err
		}
	}
	return c.original, c.files, nil
}

// oneFile is [Files] for the model and the task of an input.
func oneFile(ctx context.Context, h *host.Host, in Input, report payload.Reporter) (Result, error) {
	var notes []string
	one := FilesInput{Input: in, Models: []string{in.Model}, noText: in.Text == "" && in.Task != ""}
	one.Model, one.Task = "", ""
	one.Warn = func(text string) { notes = append(notes, text) }
	if in.Task != "" {
		questions, _, err := task.Read(in.Task)
		if err != nil {
			return Result{}, err
		}
		one.Tasks = []task.Task{questions}
	}
	original, files, err := Files(ctx, h, one, report)
	if err != nil {
		return Result{}, err
	}
	f := files[0]
	if f.Err != nil {
		return Result{}, fmt.Errorf("%s: %w", f.ref, f.Err)
	}
	f.Note, f.Evaluator = strings.Join(notes, "; "), cmp.Or(f.Evaluator, f.AnsweredBy)
	if in.Task != "" {
		f.setTask(one.Tasks[0], original.Answers[0], f.Answers[0])
	}
	return f.Result, nil
}

func (c *comparison) warn(format string, args ...any) {
	if c.Warn != nil {
		c.Warn(fmt.Sprintf(format, args...))
	}
}

// needsLlama reports whether the engine lacks support for one of the models.
func (c *comparison) needsLlama() bool {
	unsupported := func(f *File) bool { return !evaluator.InEngine(f.checkpoint.Config()) }
	return unsupported(c.original) || slices.ContainsFunc(c.files, unsupported)
}

func (c *comparison) usesLlama() bool { return c.Evaluator == llama.Name || c.needsLlama() }

// key returns the key of a model in the host's pool.
func (in Input) key(ref, evaluatorName string) evaluator.Key {
	numerics := evaluator.MustParseNumerics(cmp.Or(in.Numerics, jobs.NumericsExact))
	return evaluator.Key{Ref: ref, Numerics: numerics, Evaluator: evaluatorName}
}

// record keeps an error about numbers that are not finite in the file's result, so that the other
// files are still scored. It returns any other error with the file's name.
func (f *File) record(err error) error {
	if errors.Is(err, fault.ErrNotFinite) {
		f.Err = err
	} else if err != nil {
		return fmt.Errorf("%s: %w", f.ref, err)
	}
	return nil
}

// check refuses files that cannot be compared with the original.
func (c *comparison) check(context.Context) error {
	original := c.original.checkpoint
	c.original.match = pairing.Own(original)
	for _, f := range c.files {
		if c.usesLlama() && f.checkpoint.GGUFPath() == "" {
			advice := "leave out --evaluator llama"
			if c.needsLlama() {
				advice = "the built-in engine does not support all of these models, so compare only GGUF files"
			}
			return fault.Job("%s is not a GGUF file, so llama.cpp cannot run it; %s", f.ref, advice)
		}
		if err := c.pair(f); err != nil {
			return fault.Job("%s cannot be compared with %s: %w; name only files that were made from this original",
				f.ref, c.Teacher, err)
		}
	}
	if c.usesLlama() && (c.ExactInputs || c.CacheKeys+c.CacheValues != "") {
		c.warn("--exact-inputs, --cache-keys and --cache-values have no effect when llama.cpp runs the files")
	}
	for _, f := range c.files {
		if err := f.record(f.checkpoint.CheckUsed()); err != nil {
			return err
		}
	}
	return original.CheckUsed()
}

// pair pairs a file's tokens with the original's, and returns an error if it is of another model.
// The engine also compares models whose layers were pruned.
func (c *comparison) pair(f *File) (err error) {
	original, file := c.original.checkpoint, f.checkpoint
	if f.match, err = pairing.Compare(original, file); err != nil {
		return err
	}
	f.Tokenizer = f.match.Report()
	if f.Tokenizer.TokenizesDifferently() && c.unpruned == "" { // The call that made the copy has warned.
		c.warn("%s %s", f.name(), tokenizesDifferently)
	}
	foreign := foreignMatrix(original, file)
	if c.usesLlama() && foreign != "" {
		return fmt.Errorf("the original has no matrix like %s: they are not versions of one model", foreign)
	}
	reshaped := foreign != "" || original.Config().Layers != file.Config().Layers
	if reshaped && len(c.files) > 1 && !c.HasText() {
		c.warn("%s has different layers than the original, so it is either pruned or another model", f.ref)
	}
	return nil
}

// foreignMatrix returns the name of a matrix of a file that its original does not have, or "". The
// file may have other tokens, fewer experts, other joined matrices, or an additional MTP head.
func foreignMatrix(original, file *model.Checkpoint) string {
	shapes := map[string][2]int{} // by GGUF name, since only one of the two may be a listed model
	for _, m := range original.Config().Matrices() {
		shapes[m.Tensor] = [2]int{m.Rows, m.Cols}
	}
	optional := file.OptionalTensors()
	for _, m := range file.Config().Matrices() {
		if file.Config().HasTokenRows(m.Name) {
			m.Rows = shapes[m.Tensor][0]
		}
		if optional[m.Name] || shapes[m.Tensor] == [2]int{m.Rows, m.Cols} {
			continue
		}
		if _, err := original.Counterpart(file, m.Name); err != nil {
			return m.Name
		}
	}
	return ""
}
