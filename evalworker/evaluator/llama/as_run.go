package llama

import (
	"context"
	"errors"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// ScoreFile scores another GGUF file of the model as llama.cpp runs it, beside the predictions of
// the model as it is held here: products with packed weights round the activations, and keys and
// values are kept in 16 bits. [Model.Score] has neither.
func (m *Model) ScoreFile(ctx context.Context, path string, windows [][]int32, progress func(done int)) (out evaluator.Outcome, err error) {
	if err := m.check(windows); err != nil {
		return out, err
	}
	if err := m.checkFileAt(path); err != nil {
		return out, err
	}
	longest := slices.MaxFunc(windows, func(a, b []int32) int { return len(a) - len(b) })
	done := 0
	for chunk := range slices.Chunk(windows, max(1, int(m.load.Teachers/m.TeacherBytes(len(longest)+1)))) {
		t := &teacher{words: m.config.Vocab}
		for _, w := range chunk {
			if err := m.teach(ctx, t, w); err != nil {
				return out, err
			}
		}
		if err := m.scoreAsRun(ctx, path, chunk, &out); err != nil {
			return out, err
		}
		done += len(chunk)
		progress(done)
	}
	return out, nil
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
func (m *Model) scoreAsRun(ctx context.Context, path string, windows [][]int32, out *evaluator.Outcome) error {
	defer m.child.Close() // the next call starts another, with the model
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
	}
	return nil
}
