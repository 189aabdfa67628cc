// Package trainingtest makes training directories for tests.
package trainingtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// Folder makes a training folder for a job of 12 steps on the tiny model of [modeltest.Folder],
// with half of the weights of its first block pruned and the second block quantized. change, if not
// nil, may modify the job.
func Folder(t testing.TB, change func(*jobs.Training)) string {
	t.Helper()
	folder := t.TempDir()
	text, config := filepath.Join(folder, "text.txt"), filepath.Join(folder, "levels")
	write(t, text, modeltest.Prose(40*16))
	var levels strings.Builder
	for _, m := range []string{"self_attn.q_proj", "self_attn.k_proj", "self_attn.v_proj", "self_attn.o_proj", "mlp.gate_proj", "mlp.up_proj", "mlp.down_proj"} {
		levels.WriteString("model.layers.0." + m + ": magnitude-0.50\nmodel.layers.1." + m + ": rtn-3b-g16\n")
	}
	write(t, config, []byte(levels.String()))
	job := jobs.Training{Model: modeltest.Folder(t), Config: config, Text: text, SeqLen: 16, Method: "spiel-ag", Density: 0.05, Steps: 12, Batch: 2, Accumulation: 2,
		LearningRate: 3e-3, ReselectionSteps: 4, SelectionAccumulationSteps: 2, Seed: 5}
	if change != nil {
		change(&job)
	}
	if err := job.Write(folder); err != nil {
		t.Fatal(err)
	}
	return folder
}

// Levels writes a config file that gives the MLP of block 0 a level, and returns its path.
func Levels(t testing.TB, level string) string {
	t.Helper()
	var b strings.Builder
	for _, m := range []string{"gate_proj", "up_proj", "down_proj"} {
		fmt.Fprintf(&b, "model.layers.0.mlp.%s: %s\n", m, level)
	}
	name := filepath.Join(t.TempDir(), "levels")
	write(t, name, []byte(b.String()))
	return name
}

// Job returns the job of a training folder.
func Job(t testing.TB, folder string) jobs.Training {
	t.Helper()
	j, err := jobs.ReadTraining(folder)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func write(t testing.TB, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(name, data, 0o644); err != nil {
		t.Fatal(err)
	}
}
