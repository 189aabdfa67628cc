package llama

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

// ScoreFile scores another GGUF file of the model as llama.cpp runs it, beside the predictions of
// the model as it is held here: products with packed weights round the activations, and keys and
// values are kept in 16 bits. [Model.Score] has neither.
func (m *Model) ScoreFile(ctx context.Context, path string, windows [][]int32, progress func(done int)) (out evaluator.Outcome, err error) {
	done := 0
	all, err := m.ScoreFiles(ctx, []string{path}, windows, func(file int) {
		if file == 0 {
			done++
			progress(done)
		}
	})
	if err != nil {
		return out, err
	}
	return all[0], all[0].Err
}

// ScoreFiles is like [Model.ScoreFile] for several files, and computes the model's own predictions
// once. If a file's output is not finite, its outcome has an error. After each window, it calls
// computed with the index of the file, or with -1 for the model itself.
func (m *Model) ScoreFiles(ctx context.Context, paths []string, windows [][]int32, computed func(file int)) ([]evaluator.Outcome, error) {
	files := make([]File, len(paths))
	for i, path := range paths {
		files[i].Path = path
	}
	return m.CompareFiles(ctx, files, windows, nil, computed)
}

// File is a GGUF file that is compared with the model.
type File struct {
	Path string
	// Match pairs its tokens with the model's, and the predictions are normalized over the paired
	// ones. If it is nil, the rows of the two heads are paired in order.
	Match *pairing.Match
}

// CompareFiles is like [Model.ScoreFiles] for files whose vocabularies may differ from the model's.
// The windows are in the model's ids, and have only tokens that every file has. counted says for
// each token of each window whether it is scored. If it is nil, all are, and the outcomes also have
// the scores of single positions.
func (m *Model) CompareFiles(ctx context.Context, files []File, windows [][]int32, counted [][]bool,
	computed func(file int)) ([]evaluator.Outcome, error) {
	if err := m.check(windows); err != nil {
		return nil, err
	}
	for _, f := range files {
		if err := m.checkFileAt(f.Path); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	out := make([]evaluator.Outcome, len(files))
	longest := slices.MaxFunc(windows, func(a, b []int32) int { return len(a) - len(b) })
	atOnce := max(1, int(m.load.Teachers/m.TeacherBytes(len(longest)+1)))
	for from := 0; from < len(windows); from += atOnce {
		to := min(from+atOnce, len(windows))
		part := textPart{windows: windows[from:to]}
		if counted != nil {
			part.counted = counted[from:to]
		}
		if _, err := m.Teach(ctx, part.windows, nil, func(int) { computed(-1) }); err != nil {
			return nil, err
		}
		if err := m.scoreEach(ctx, files, part, out, computed); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// textPart has some of the windows of [Model.CompareFiles].
type textPart struct {
	windows [][]int32
	counted [][]bool
}

// scoreEach adds the scores on windows that the model was taught on to each file's outcome.
func (m *Model) scoreEach(ctx context.Context, files []File, part textPart, out []evaluator.Outcome,
	computed func(file int)) error {
	defer m.child.Close() // The next call starts another child, with the model.
	for i, f := range files {
		if out[i].Err != nil {
			continue
		}
		err := m.scoreAsRun(ctx, f, part, &out[i], func() { computed(i) })
		if errors.Is(err, fault.ErrNotFinite) {
			out[i] = evaluator.Outcome{Err: err}
		} else if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	return nil
}

// checkFileAt is checkFile for the GGUF file at a path. If only llama.cpp can open the file, it is
// left to llama.cpp.
func (m *Model) checkFileAt(path string) error {
	ck, err := model.OpenAny(path)
	if err != nil {
		return nil
	}
	return errors.Join(checkFile(m.child.Library, ck), ck.Close())
}

// scoreAsRun loads a file in place of the model and scores it on windows that the model was taught
// on.
func (m *Model) scoreAsRun(ctx context.Context, f File, part textPart, out *evaluator.Outcome, computed func()) error {
	a := llama.LoadArgs{Path: f.Path, Threads: worthHaving(m.load.Threads, m.checkpoint), AsRun: true, FreeCoresOnly: true}
	if m.device.GPU {
		a.Device, a.Blocks = m.device.Name, m.place.blocks
	}
	if err := m.child.Call(ctx, llama.MethodLoad, a, new([]llama.Weight)); err != nil {
		return err
	}
	pairs := pairsOf(f.Match)
	for i, w := range part.windows {
		args := llama.ScoreArgs{Key: evaluator.WindowKey(w), Window: pairs.toFile(w)}
		args.Rows, args.TaughtRows = pairs.file, pairs.original
		var s llama.Scored
		if err := m.child.Call(ctx, llama.MethodScore, args, &s); err != nil {
			return err
		}
		if part.counted != nil {
			s.NLL, s.KL = onlyCounted(s.NLL, part.counted[i]), onlyCounted(s.KL, part.counted[i])
		}
		if err := add(out, s, 1); err != nil {
			return err
		}
		computed()
	}
	if part.counted != nil {
		out.KL, out.SameTop = nil, nil // The child counts the top tokens of whole windows.
	}
	return nil
}

// onlyCounted returns the scores of the counted tokens. scores has none for a window's first token.
func onlyCounted(scores []float64, counted []bool) (some []float64) {
	for i, score := range scores {
		if counted[i+1] {
			some = append(some, score)
		}
	}
	return some
}
