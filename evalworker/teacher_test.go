package evalworker

import (
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// TestTeacher runs the search of a model that has changed with the original as its teacher: the
// dense model then has a divergence itself, that of the change.
func TestTeacher(t *testing.T) {
	original := modeltest.Folder(t)
	ck, err := model.Open(original)
	if err != nil {
		t.Fatal(err)
	}
	defer ck.Close()
	changed := filepath.Join(t.TempDir(), "changed")
	const unit = "model.layers.0.mlp.down_proj"
	dense, err := model.Dense(ck, unit)
	if err != nil {
		t.Fatal(err)
	}
	weights := model.Decode(dense)
	clear(weights.Data[:len(weights.Data)/2])
	if _, err := export.HuggingFace(changed, ck, model.Variant{unit: {Name: "half", Weights: weights}}, export.HFOptions{Format: export.FormatDense}); err != nil {
		t.Fatal(err)
	}
	folder := runtest.NewFolder(t, changed, func(j *jobs.Run) { j.Teacher = original })
	runtest.Run(t, folder, Options{})
	front := runtest.DecodeFront(t, folder)
	if front.Dense.KL.Value < 1e-3 {
		t.Errorf("the dense model has a divergence of %v from its teacher", front.Dense.KL.Value)
	}
	same := runtest.NewFolder(t, changed, func(j *jobs.Run) { j.Teacher = changed })
	runtest.Run(t, same, Options{})
	alone := runtest.NewFolder(t, changed, nil)
	runtest.Run(t, alone, Options{})
	if a, b := runtest.DecodeFront(t, same).Points[0], runtest.DecodeFront(t, alone).Points[0]; a.ID != b.ID || math.Abs(a.HeldOut.KL.Value-b.HeldOut.KL.Value) > 0 {
		t.Errorf("with itself as the teacher: %+v, without: %+v", a, b)
	}
	wrong := runtest.NewFolder(t, changed, func(j *jobs.Run) { j.Teacher = jobs.Builtin })
	if _, err := RunLocal(t.Context(), wrong, 0, Options{}, nil); err == nil || !strings.Contains(err.Error(), "--teacher: the original's head is") {
		t.Errorf("another model is accepted as a teacher: %v", err)
	}
	other := modeltest.Version{SentencePiece: true}.Folder(t)
	wrong = runtest.NewFolder(t, changed, func(j *jobs.Run) { j.Teacher = other })
	if _, err := RunLocal(t.Context(), wrong, 0, Options{}, nil); err == nil || !strings.Contains(err.Error(), "--teacher: it has a different vocabulary") {
		t.Errorf("a model with other tokens is accepted as a teacher: %v", err)
	}
}
