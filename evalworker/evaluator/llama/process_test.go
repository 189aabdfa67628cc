package llama

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/model"
)

// TestChildIsReplaced checks that scores do not depend on the life of a child, nor on how many
// predictions of the dense model it can keep.
func TestChildIsReplaced(t *testing.T) {
	ck, err := model.Open(folder(t, "llama"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	windows := text(30, 30, 30)
	var want []evaluator.Outcome
	for _, memory := range []int64{1 << 20, 530 * 4 * 45} { // for all windows, for one
		e, err := Loader(Options{Folder: llamatest.Libraries(t)})(ck, evaluator.LoadOptions{Threads: 1, Teachers: memory})
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		teacher, err := e.Teach(t.Context(), windows, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		variants := []model.Variant{{"model.layers.1.mlp": {Name: "drop"}}, nil}
		for range 2 {
			got, err := e.Score(t.Context(), windows, teacher, variants, nil)
			if err != nil {
				t.Fatal(err)
			}
			if want == nil {
				want = got
			}
			for i, o := range got {
				if o.Err != nil || !slices.Equal(o.Windows, want[i].Windows) || (o.Windows[2].KL == 0) != (i == 1) {
					t.Errorf("%d bytes: candidate %d scores %+v, want %+v", memory, i, o, want[i])
				}
			}
			e.(*Model).child.Close()
		}
	}
}

// TestGenerate checks that the most probable text is that of the engine.
func TestGenerate(t *testing.T) {
	p, dir := pool(t), folder(t, "qwen2")
	var texts [2][][]int32
	for i, name := range []string{evaluator.Engine, Name} {
		s := acquire(t, p, evaluator.Key{Ref: dir, Evaluator: name})
		var err error
		texts[i], err = s.Generate(t.Context(), []int32{65, 97, 32}, 12, func(_ int, _ []int32, logits []float32) int32 {
			return int32(slices.Index(logits, slices.Max(logits)))
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, want := range texts[0] {
		if !slices.Equal(texts[1][i], want) {
			t.Errorf("text %v, want %v", texts[1][i], want)
		}
	}
}

// TestRefused checks what this evaluator says of what it cannot do.
func TestRefused(t *testing.T) {
	p, dir := pool(t), folder(t, "llama")
	s := acquire(t, p, evaluator.Key{Ref: dir, Evaluator: Name})
	_, gradient := s.Gradient(t.Context(), text(10), nil, evaluator.Loss{}, nil, nil)
	_, unknown := s.Score(t.Context(), text(10), nil, []model.Variant{{"model.layers.9.mlp": {Name: "drop"}}}, nil)
	_, long := s.Score(t.Context(), text(600), nil, []model.Variant{nil}, nil)
	_, teacher := p.Acquire(t.Context(), evaluator.Key{Ref: dir, Evaluator: Name, Teacher: dir})
	_, name := p.Acquire(t.Context(), evaluator.Key{Ref: dir, Evaluator: "other"})
	ck, err := model.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	_, device := Loader(Options{Folder: llamatest.Libraries(t), Device: "CUDA7"})(ck, evaluator.LoadOptions{Threads: 1})
	_, folder := Loader(Options{Folder: t.TempDir(), Getenv: os.Getenv})(ck, evaluator.LoadOptions{Threads: 1})
	for want, err := range map[string]error{
		"computes no gradients": gradient, `no linear module or sub-block "model.layers.9.mlp"`: unknown, "the model has 512 positions": long,
		"only evaluator engine": teacher, `no evaluator "other"`: name, "no device CUDA7": device, "--llama: ": folder,
	} {
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	if !errors.Is(gradient, fault.ErrJob) || !errors.Is(device, fault.ErrJob) {
		t.Error("a retry might mend what it cannot")
	}
}
