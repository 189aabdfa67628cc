package evalworker

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// TestExportListed exports a GGUF file of an unknown family with types for some of its matrices,
// and checks what is refused.
func TestExportListed(t *testing.T) {
	dir := t.TempDir()
	source, config, out, types := filepath.Join(dir, "m.gguf"), filepath.Join(dir, "c.txt"), filepath.Join(dir, "out.gguf"), filepath.Join(dir, "types.txt")
	runtest.WriteFile(t, source, modeltest.Mixture().Bytes())
	runtest.WriteFile(t, config, []byte("blk.0.ffn_down_exps.weight: q4_K\n"))
	w := NewWorkbench(Options{Threads: 1})
	defer func() { _ = w.Close() }()
	in := ExportInput{Model: source, Config: config, Format: FormatGGUF, Out: out, TensorTypes: types}
	res, err := w.Export(context.Background(), in, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(out); err != nil || info.Size() != res.Bytes || res.NLLCheck != nil || len(res.Notes) != 1 {
		t.Errorf("%+v, %v", res, err)
	}
	if card := string(runtest.ReadFile(t, res.Card)); !strings.Contains(card, "| blk.0.ffn_down_exps.weight | q4_K | q4_K | 73728 |") || !strings.Contains(card, "was not evaluated") {
		t.Errorf("card %s", card)
	}
	if list := string(runtest.ReadFile(t, types)); !strings.Contains(list, `^blk\.0\.ffn_down_exps\.weight$=q4_K`) {
		t.Errorf("types %s", list)
	}
	ck, err := model.OpenAny(out)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	for name, want := range map[string]string{"blk.0.ffn_down_exps.weight": "Q4_K", "blk.1.ffn_down_exps.weight": "BF16"} {
		if x, err := ck.Tensor(name); err != nil || x.Type != want {
			t.Errorf("%s is %s, %v", name, x.Type, err)
		}
	}
	for want, change := range map[string]func(*ExportInput){
		"exists already":               func(in *ExportInput) { in.Force = false },
		"can only be exported as GGUF": func(in *ExportInput) { in.Format, in.Out = FormatHuggingFace, filepath.Join(dir, "hf") },
		"without --bank":               func(in *ExportInput) { in.Bank = dir },
		"is the source":                func(in *ExportInput) { in.Out = source },
		"token_embd.weight is missing": func(in *ExportInput) { in.Model = source + ".none"; runtest.WriteFile(t, in.Model, headOnly()) },
	} {
		in := in
		in.Force = true
		change(&in)
		if _, err := w.Export(context.Background(), in, runtest.Quiet); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// headOnly returns a file of an unknown family without a matrix.
func headOnly() []byte {
	g := modeltest.Mixture()
	g.Tensors = nil
	return g.Bytes()
}
