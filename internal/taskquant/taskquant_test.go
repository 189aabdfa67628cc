package taskquant_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/taskquant"
)

// counting has so many examples. Each begins with token 1, and has an answer of two tokens.
type counting int

func (c counting) Sizes() (int, int) { return int(c), 0 }

func (counting) Training(i int, _ *rand.Rand) ([]int32, int) {
	tokens := []int32{1}
	for k := range 3 + i%7 {
		tokens = append(tokens, int32(10+i+k))
	}
	return append(tokens, 200, 2), len(tokens)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRunCalibratesOnAnswers(t *testing.T) {
	const size = 32_000
	model, _ := modeltest.Chat(t)
	dir, calibration := t.TempDir(), filepath.Join(t.TempDir(), "calibration.jsonl")
	must(t, taskquant.WriteCalibration(calibration, counting(25)))
	job, err := taskquant.Run(model, calibration, size)
	must(t, err)
	must(t, job.Write(dir))
	bench := evalworker.NewWorkbench(evalworker.Options{Threads: 1})
	defer func() { must(t, bench.Close()) }()
	in := evalworker.RunInput(dir, "", job)
	in.Quick = true
	_, err = bench.Run(t.Context(), in, nil)
	must(t, err)

	file, err := os.Stat(filepath.Join(dir, job.Files()[0].Name))
	must(t, err)
	if file.Size() > size {
		t.Errorf("got %d bytes, want at most %d", file.Size(), size)
	}
	run, err := rundir.Open(dir)
	must(t, err)
	windows, err := run.Windows(rundir.PartCalibration)
	must(t, err)
	answers := windows.Answers()
	if len(answers) < 16 {
		t.Fatalf("got %d answers, want at least 16", len(answers))
	}
	for i, tokens := range windows.Tokens {
		from, to := answers[i][0], answers[i][1]
		if tokens[0] != 1 || tokens[from] != 200 || to != from+2 {
			t.Errorf("got the window %v with the answer %v, want an example at its start", tokens, answers[i])
		}
	}
}
