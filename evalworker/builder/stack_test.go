package builder

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// TestSquaresOfStack: where the mean squares of inputs are given, each part of a matrix is rounded by
// its own, and levels that need more are refused.
func TestSquaresOfStack(t *testing.T) {
	ck, err := model.Open(modeltest.Folder(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	store, err := bank.Create(filepath.Join(t.TempDir(), "bank"), bank.Header{Model: "m"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	module := ck.Config().Modules()[0]
	squares := [][]float64{slices.Repeat([]float64{1}, module.Cols), slices.Repeat([]float64{1}, module.Cols)}
	for j := range module.Cols {
		squares[1][j] += float64(100 * (j % 3))
	}
	b := &Builder{Bank: store, Checkpoint: ck, Threads: 2, Squares: func(string) [][]float64 { return squares }}
	build := func(name string) error {
		l, err := level.Parse(name)
		if err != nil {
			t.Fatal(err)
		}
		return b.Block(t.Context(), map[string][]level.Level{module.Name: {l}}, []evaluator.Gram{{Modules: []string{module.Name}}}, func(string) {})
	}
	if err := build("gptq-q4_0"); err == nil {
		t.Error("error feedback was built without Gram matrices")
	}
	if err := build("imatrix-q4_0"); err != nil {
		t.Fatal(err)
	}
	stored, err := store.Weights(module.Name, "imatrix-q4_0")
	if err != nil {
		t.Fatal(err)
	}
	dense, err := model.Dense(ck, module.Name)
	if err != nil {
		t.Fatal(err)
	}
	got, w, half := model.Decode(stored).Data, model.Decode(dense).Data, module.Rows/2*module.Cols
	l, _ := level.Parse("imatrix-q4_0")
	var whole [2][]float32 // by the squares of one part alone
	for i := range whole {
		p, err := l.Build(w, module.Rows, module.Cols, obs.OfSquares(squares[i]))
		if err != nil {
			t.Fatal(err)
		}
		whole[i] = model.Decode(p.(model.Weights)).Data
	}
	if slices.Equal(whole[0][half:], whole[1][half:]) {
		t.Fatal("the squares make no difference")
	}
	if !slices.Equal(got[:half], whole[0][:half]) || !slices.Equal(got[half:], whole[1][half:]) {
		t.Error("a part is not rounded by its own squares")
	}
}
