package llama

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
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
	if err := m.check(windows); err != nil {
		return nil, err
	}
	for _, path := range paths {
		if err := m.checkFileAt(path); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	out := make([]evaluator.Outcome, len(paths))
	longest := slices.MaxFunc(windows, func(a, b []int32) int { return len(a) - len(b) })
	for chunk := range slices.Chunk(windows, max(1, int(m.load.Teachers/m.TeacherBytes(len(longest)+1)))) {
		if _, err := m.Teach(ctx, chunk, nil, func(int) { computed(-1) }); err != nil {
			return nil, err
		}
		if err := m.scoreEach(ctx, paths, chunk, out, computed); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// scoreEach adds the scores on windows that the model was taught on to each file's outcome.
func (m *Model) scoreEach(ctx context.Context, paths []string, windows [][]int32, out []evaluator.Outcome, computed func(file int)) error {
	defer m.child.Close() // The next call starts another child, with the model.
	for i, path := range paths {
		if out[i].Err != nil {
			continue
		}
		err := m.scoreAsRun(ctx, path, windows, &out[i], func() { computed(i) })
		if errors.Is(err, fault.ErrNotFinite) {
			out[i] = evaluator.Outcome{Err: err}
		} else if err != nil {
			return fmt.Errorf("%s: %w", path, err)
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
func (m *Model) scoreAsRun(ctx context.Context, path string, windows [][]int32, out *evaluator.Outcome, computed func()) error {
	a := llama.LoadArgs{Path: path, Threads: worthHaving(m.load.Threads, m.checkpoint), AsRun: true, FreeCoresOnly: true}
	if m.device.GPU {
		a.Device, a.Blocks = m.device.Name, m.place.blocks
	}
	if err := m.child.Call(ctx, llama.MethodLoad, a, new([]llama.Weight)); err != nil {
		return err
	}
	for _, w := range windows {
		var s llama.Scored
		if err := m.child.Call(ctx, llama.MethodScore, llama.ScoreArgs{Key: evaluator.WindowKey(w), Window: w}, &s); err != nil {
			return err
		}
		if err := add(out, s, 1); err != nil {
			return err
		}
		computed()
	}
	return nil
}
