package evalworker

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/imatrix"
)

// TestExportExperts leaves experts out whose last matrices are zero, by a text and by an importance
// file, and checks what is refused.
func TestExportExperts(t *testing.T) {
	o := Options{Threads: 1, Evaluators: map[string]evaluator.Loader{llama.Name: llama.Loader(llama.Options{Folder: llamatest.Libraries(t)})}}
	dir := t.TempDir()
	source, text, out := filepath.Join(dir, "m.gguf"), filepath.Join(dir, "text"), filepath.Join(dir, "out.gguf")
	g := modeltest.Mixture()
	for i, x := range g.Tensors {
		if half := len(x.Data) / 2; strings.Contains(x.Name, "ffn_down_exps") {
			if strings.HasPrefix(x.Name, "blk.0.") {
				clear(g.Tensors[i].Data[:half])
			} else {
				clear(g.Tensors[i].Data[half:])
			}
		}
	}
	runtest.WriteFile(t, source, g.Bytes())
	runtest.WriteFile(t, text, modeltest.Prose(1000))
	measured := ImportanceInput{Model: source, Text: text, SeqLen: 32, Out: filepath.Join(dir, "i.gguf")}
	importanceOf(t, o, measured)
	older := measured
	older.Out = filepath.Join(dir, "i.dat")
	importanceOf(t, o, older)
	w := NewWorkbench(o)
	defer func() { _ = w.Close() }()
	byText := ExportInput{Model: source, Experts: 1, Text: text, SeqLen: 32, MaxWindows: 8, Format: FormatGGUF, Out: out, Force: true}
	byFile := byText
	byFile.Text, byFile.Imatrix = "", measured.Out
	for _, in := range []ExportInput{byText, byFile} {
		res, err := w.Export(t.Context(), in, runtest.Quiet)
		if err != nil || len(res.Notes) != 1 || !strings.Contains(res.Notes[0], "kept experts (1 of 2") {
			t.Fatalf("%+v, %v", res, err)
		}
		ck, err := model.OpenAny(out)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = ck.Close() }()
		for _, x := range ck.Parts()[0].Tensors {
			if strings.Contains(x.Name, "ffn_down_exps") && bytes.Count(x.Data, []byte{0}) > len(x.Data)/2 {
				t.Errorf("%s has the expert that adds nothing", x.Name)
			}
		}
	}
	f, err := imatrix.Parse(runtest.ReadFile(t, measured.Out))
	if err != nil {
		t.Fatal(err)
	}
	f.Entries = slices.DeleteFunc(f.Entries, func(e imatrix.Entry) bool { return strings.HasPrefix(e.Tensor, "blk.1.") })
	for _, e := range f.Entries {
		clear(e.Counts)
	}
	in := byFile
	in.Imatrix = filepath.Join(dir, "little.gguf")
	runtest.WriteFile(t, in.Imatrix, f.GGUF())
	if res, err := w.Export(t.Context(), in, runtest.Quiet); err != nil || len(res.Notes) != 3 || !strings.Contains(res.Notes[0], "blk.1.") || !strings.Contains(res.Notes[1], "1 of the 2 experts") {
		t.Errorf("%+v, %v", res, err)
	}
	dense := filepath.Join(dir, "dense.gguf")
	if _, err := w.Export(t.Context(), ExportInput{Model: jobs.Builtin, Format: FormatGGUF, Out: dense, SeqLen: 32, MaxWindows: 1}, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(in *ExportInput){
		"3 experts, but the model has 2": func(in *ExportInput) { in.Experts = 3 },
		"has no experts":                 func(in *ExportInput) { in.Model = dense },
		"the model has no experts":       func(in *ExportInput) { in.Model = modeltest.Folder(t) },
		"how many tokens reached":        func(in *ExportInput) { in.Imatrix = older.Out },
		"neither GGUF nor":               func(in *ExportInput) { in.Imatrix = text },
		"no such file":                   func(in *ExportInput) { in.Imatrix = filepath.Join(dir, "none") },
		"of type \"\"":                   func(in *ExportInput) { in.Imatrix = source },
		"is the source":                  func(in *ExportInput) { in.Out = source },
	} {
		in := byFile
		change(&in)
		if _, err := w.Export(t.Context(), in, runtest.Quiet); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 9 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
