package evalworker

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
)

// TestExport exports a configuration of the builtin model and checks the content of the file.
func TestExport(t *testing.T) {
	dir := t.TempDir()
	config, out, types := filepath.Join(dir, "c.txt"), filepath.Join(dir, "new", "m.gguf"), filepath.Join(dir, "types.txt")
	runtest.WriteFile(t, config, []byte("model.layers.0.mlp.up_proj: q8_0\nmodel.layers.1.mlp.down_proj: q4_0\nmodel.layers.2.self_attn: drop\nmodel.layers.3.self_attn: drop\nmodel.layers.3.mlp: drop\n"))
	w := NewWorkbench(Options{Threads: 1})
	defer w.Close()
	in := ExportInput{Model: jobs.Builtin, Config: config, Format: FormatGGUF, Out: out, TensorTypes: types, SeqLen: 64, MaxWindows: 2, Command: "paretopress export -x"}
	res, err := w.Export(context.Background(), in, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	c := res.NLLCheck
	if info, err := os.Stat(out); err != nil || info.Size() != res.Bytes || res.Path != out {
		t.Errorf("%+v, %v", res, err)
	}
	if c.Tokens != 2*63 || c.Windows[1] != 1 || c.Tolerance != writer.SameTolerance || !(c.Evaluated > 0) || math.Abs(c.Exported-c.Evaluated) > 1e-6*c.Evaluated {
		t.Errorf("%+v", c)
	}
	ck, err := model.Open(out)
	if err != nil {
		t.Fatal(err)
	}
	defer ck.Close()
	base, err := model.Open(jobs.Builtin)
	if err != nil {
		t.Fatal(err)
	}
	defer base.Close()
	got := ck.Config()
	if got.Layers != base.Config().Layers-1 || got.Has(2, 0) || !got.Has(2, 1) || !got.Has(1, 0) {
		t.Errorf("%+v", got)
	}
	if x, err := ck.Tensor("model.layers.1.mlp.down_proj.weight"); err != nil || x.Type != "Q4_0" {
		t.Errorf("%s, %v", x.Type, err)
	}
	card := string(runtest.ReadFile(t, res.Card))
	digest, err := base.Digest()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{digest, "architecture deci", "paretopress export -x", "Dropped: `model.layers.2.self_attn`, `model.layers.3.self_attn`, `model.layers.3.mlp`.", "| model.layers.0.mlp.up_proj | q8_0 | q8_0 |"} {
		if !strings.Contains(card, want) {
			t.Errorf("the card does not say %q:\n%s", want, card)
		}
	}
	if list := string(runtest.ReadFile(t, types)); !strings.Contains(list, "^blk\\.0\\.ffn_up\\.weight$=q8_0\n") {
		t.Errorf("types %s", list)
	}
	left, err := os.ReadDir(filepath.Dir(out))
	if err != nil || len(left) != 2 {
		t.Errorf("%v, %v", left, err)
	}

	// The file can be opened like any other model. An existing file is replaced only with Force.
	in = ExportInput{Model: out, Format: FormatGGUF, Out: out, SeqLen: 64, MaxWindows: 1}
	if _, err := w.Export(context.Background(), in, runtest.Quiet); err == nil || !containsAll(err.Error(), out, "--force") {
		t.Errorf("onto the file: %v", err)
	}
	in.Out = filepath.Join(dir, "again.gguf")
	again, err := w.Export(context.Background(), in, runtest.Quiet)
	if err != nil || string(runtest.ReadFile(t, in.Out)) != string(runtest.ReadFile(t, out)) {
		t.Errorf("again: %+v, %v", again, err)
	}
	runtest.WriteFile(t, in.Out, []byte("old"))
	in.Force = true
	if _, err := w.Export(context.Background(), in, runtest.Quiet); err != nil || string(runtest.ReadFile(t, in.Out)) != string(runtest.ReadFile(t, out)) {
		t.Errorf("replaced: %v", err)
	}
}

// TestExportRun exports points of a run, and checks that levels that no type stores are refused.
func TestExportRun(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	runtest.Run(t, folder, Options{Threads: 1})
	front := runtest.DecodeFront(t, folder)
	w := NewWorkbench(Options{Threads: 1})
	defer w.Close()
	dir := t.TempDir()
	in := ExportInput{Folder: folder, Point: "best", Format: FormatGGUF, Out: filepath.Join(dir, "m.gguf"), MaxWindows: 3}
	if _, err := w.Export(context.Background(), in, runtest.Quiet); err == nil || !containsAll(err.Error(), "-g16", "nearest") {
		t.Errorf("groups: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	in.Simulated = true
	res, err := w.Export(context.Background(), in, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	point, err := front.Find("best")
	if err != nil {
		t.Fatal(err)
	}
	if len(res.Rounded) == 0 || res.NLLCheck.Tolerance != writer.RoundedTolerance || len(res.NLLCheck.Windows) != 3 {
		t.Errorf("%+v", res)
	}
	card := string(runtest.ReadFile(t, res.Card))
	for _, want := range []string{front.Model, front.HeldOutText, "| search seed | 3 |", "this point, " + point.ID, "| dense |"} {
		if !strings.Contains(card, want) {
			t.Errorf("the card does not say %q:\n%s", want, card)
		}
	}
	in.Point, in.Out = "zzz", filepath.Join(dir, "n.gguf")
	if _, err := w.Export(context.Background(), in, runtest.Quiet); err == nil || !containsAll(err.Error(), "zzz") {
		t.Errorf("no point: %v", err)
	}
	in.Point, in.Format = point.ID[:6], FormatHuggingFace
	res, err = w.Export(context.Background(), in, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	ck, err := model.Open(res.Path)
	if err != nil {
		t.Fatal(err)
	}
	defer ck.Close()
	if card := string(runtest.ReadFile(t, filepath.Join(res.Path, "README.md"))); !strings.Contains(card, point.ID) || res.NLLCheck.Relative > res.NLLCheck.Tolerance {
		t.Errorf("%+v\n%s", res, card)
	}
	in.Runtime, in.Out = "abacus", filepath.Join(dir, "other")
	if _, err := w.Export(context.Background(), in, runtest.Quiet); err == nil || !containsAll(err.Error(), "abacus") {
		t.Errorf("unknown runtime: %v", err)
	}
}

// TestFind finds points of a front by id.
func TestFind(t *testing.T) {
	at := func(id string, kl float64) Compressed {
		return Compressed{ID: id, Config: id, HeldOut: &Measured{Scores: objective.Scores[objective.Mean]{KL: objective.Mean{Value: kl}}}}
	}
	f := Front{
		Points:    []Point{{Compressed: at("abc1", 3), Answer: true}, {Compressed: at("abd2", 2), Answer: true}, {Compressed: at("f003", 1)}},
		Baselines: []Baseline{{Compressed: at("f003", 1)}, {Compressed: at("e123", 5)}},
	}
	for id, want := range map[string]string{"best": "abd2", "abc1": "abc1", "abc": "abc1", "e": "e123", "f": "f003"} {
		if got, err := f.Find(id); err != nil || got.ID != want {
			t.Errorf("%s is %s, %v, want %s", id, got.ID, err, want)
		}
	}
	for i := range f.Points {
		f.Points[i].Bytes = int64(3000 + 1000*i)
	}
	for id, want := range map[string]string{"size=3kB": "abc1", "size=4999": "abd2", "size=1MB": "f003"} {
		if got, err := f.Find(id); err != nil || got.ID != want {
			t.Errorf("%s is %s, %v, want %s", id, got.ID, err, want)
		}
	}
	for id, want := range map[string]string{"ab": "2 points", "x": `"x"`, "": `""`, "size=2kB": "the smallest has 3000"} {
		if _, err := f.Find(id); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want it to say %s", id, err, want)
		}
	}
	if _, err := (Front{}).Find("best"); err == nil {
		t.Error("an empty front has a best point")
	}
}

// TestExportSmolLM2 exports a real model with mixed levels, and checks that its other tensors and
// metadata do not change.
func TestExportSmolLM2(t *testing.T) {
	model := os.Getenv("PARETOPRESS_SMOLLM2")
	if model == "" {
		t.Skip("PARETOPRESS_SMOLLM2 does not name the .gguf file")
	}
	dir := os.Getenv("PARETOPRESS_GGUF_OUT") // see export's tests
	if dir == "" {
		dir = t.TempDir()
	}
	w := NewWorkbench(Options{})
	defer w.Close()
	for name, test := range map[string]struct {
		config   string
		relative float64 // maximum relative difference of the file's NLL
		bytes    int64   // maximum size of the file
	}{
		"smollm2.gguf": {"model.layers.0.mlp.up_proj: q8_0\nmodel.layers.1.mlp.down_proj: q3_K\nmodel.layers.2.self_attn.q_proj: iq4_nl\n" +
			"model.layers.3.self_attn: drop\nmodel.layers.0.self_attn: drop\nmodel.layers.29.mlp: drop\nmodel.layers.20.self_attn: drop\nmodel.layers.20.mlp: drop\n", 1e-9, 100e6},
		// Dense columns are the original weights in 16 bits. Columns of a ggml type are as they
		// were evaluated.
		"smollm2-widths.gguf": {"model.layers.5.mlp: width-1280\nmodel.layers.7.mlp: width-1024\nmodel.layers.7.mlp.down_proj: q6_K\nmodel.layers.12.mlp: width-800\n" +
			"model.layers.12.mlp.down_proj: q8_0\nmodel.layers.12.mlp.up_proj: q5_0\nmodel.layers.21.mlp: width-1500\nmodel.layers.3.self_attn: drop\nmodel.layers.1.self_attn.v_proj: q8_0\n", writer.RoundedTolerance, 99e6},
	} {
		in := ExportInput{Model: model, Config: filepath.Join(t.TempDir(), "c.txt"), Format: FormatGGUF, Out: filepath.Join(dir, name), SeqLen: 64, MaxWindows: 1}
		runtest.WriteFile(t, in.Config, []byte(test.config))
		res, err := w.Export(context.Background(), in, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		if res.NLLCheck.Relative > test.relative || res.Bytes > test.bytes || res.Format != FormatGGUF {
			t.Errorf("%+v", res)
		}
		t.Logf("%s: %d bytes, NLL %v, of the candidate %v", name, res.Bytes, res.NLLCheck.Exported, res.NLLCheck.Evaluated)
		carried(t, model, in.Out)
	}
}

// carried checks that a file of architecture deci has the metadata of the original Llama model,
// except for the keys that must differ.
func carried(t *testing.T, tiny, file string) {
	t.Helper()
	got, err := model.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Close()
	base, err := model.Open(tiny)
	if err != nil {
		t.Fatal(err)
	}
	defer base.Close()
	have := map[string]string{}
	for _, k := range got.Metadata() {
		have[k.Key] = string(k.Value)
	}
	for _, k := range base.Metadata() {
		key, own := strings.CutPrefix(k.Key, "llama.")
		if own {
			key = "deci." + key
		}
		switch key {
		case "general.architecture", "general.file_type", "deci.block_count", "deci.attention.head_count", "deci.attention.head_count_kv", "deci.feed_forward_length":
			continue
		}
		if !own {
			key = k.Key
		}
		if have[key] != string(k.Value) {
			t.Errorf("%s is not what it was", k.Key)
		}
	}
}

// TestExportLists exports levels for other programs and checks what these will read.
func TestExportLists(t *testing.T) {
	dir, model := t.TempDir(), modeltest.Folder(t)
	w := NewWorkbench(Options{Threads: 1})
	defer w.Close()
	text := filepath.Join(dir, "text")
	runtest.WriteFile(t, text, modeltest.Prose(40*16))
	for name, test := range map[string]struct {
		format, config string
		want           []string // in the file, or in the error where refused
		refused        bool
	}{
		"recipe":          {FormatRecipe, "model.layers.0.mlp.up_proj: rtn-4b-g32", []string{"QuantizationModifier", "num_bits: 4"}, false},
		"recipe, no bank": {FormatRecipe, "model.layers.0.mlp.up_proj: gptq-4b-g32", []string{"GPTQModifier", "num_bits: 4"}, false},
		"recipe of ggml":  {FormatRecipe, "model.layers.0.mlp.up_proj: q8_0", []string{"model.layers.0.mlp.up_proj"}, true},
		"evopress levels": {FormatEvoPress, allModules("rtn-4b-g32"), []string{"model.layers.1.self_attn.o_proj: 4\n"}, false},
		"evopress drops":  {FormatEvoPress, "model.layers.0.self_attn: drop", []string{"attn\nnone\n"}, false},
		"both":            {FormatEvoPress, "model.layers.0.self_attn: drop\nmodel.layers.1.mlp.up_proj: rtn-4b-g32", []string{"model.layers.1.mlp.up_proj"}, true},
	} {
		config, out := filepath.Join(dir, name+".config"), filepath.Join(dir, name+".out")
		runtest.WriteFile(t, config, []byte(test.config))
		in := ExportInput{Model: model, Config: config, Text: text, Format: test.format, Out: out, SeqLen: 16, MaxWindows: 1}
		res, err := w.Export(context.Background(), in, runtest.Quiet)
		if test.refused {
			if err == nil || !containsAll(err.Error(), test.want...) {
				t.Errorf("%s: error %v, want one with %q", name, err, test.want)
			}
			if _, err := os.Stat(out); err == nil {
				t.Errorf("%s: refused, and there is a file", name)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := string(runtest.ReadFile(t, out)); !containsAll(got, test.want...) || res.Bytes != int64(len(got)) || res.NLLCheck != nil {
			t.Errorf("%s: %+v\n%s", name, res, got)
		}
		if _, err := w.Export(context.Background(), in, runtest.Quiet); err == nil || !containsAll(err.Error(), "--force") {
			t.Errorf("%s, onto the file: %v", name, err)
		}
	}
}

// allModules returns a config that gives every module of the tiny model the same level.
func allModules(level string) string {
	var b strings.Builder
	for l := range 2 {
		for _, m := range []string{"self_attn.q_proj", "self_attn.k_proj", "self_attn.v_proj", "self_attn.o_proj", "mlp.gate_proj", "mlp.up_proj", "mlp.down_proj"} {
			fmt.Fprintf(&b, "model.layers.%d.%s: %s\n", l, m, level)
		}
	}
	return b.String()
}

// TestExportSplit writes a model in parts, twice, since with Force they take the place of the
// first.
func TestExportSplit(t *testing.T) {
	out := filepath.Join(t.TempDir(), "m.gguf")
	w := NewWorkbench(Options{Threads: 1})
	defer func() { _ = w.Close() }()
	in := ExportInput{Model: jobs.Builtin, Format: FormatGGUF, Out: out, Split: 4_000_000, SeqLen: 64, MaxWindows: 1}
	for _, in.Force = range []bool{false, true} {
		res, err := w.Export(context.Background(), in, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		files, _ := filepath.Glob(filepath.Join(filepath.Dir(out), "*"))
		if len(res.Parts) != 2 || res.Path != res.Parts[0] || len(files) != 3 {
			t.Errorf("%+v beside %q", res, files)
		}
	}
}

// TestExportInNoisyNumerics exports a model whose final hidden state has a large offset, as GPT-2's
// has. In bfloat16 the rounding of its positions to 16 bits then moves the NLL by more than the
// tolerance, which must not cost a correct file.
func TestExportInNoisyNumerics(t *testing.T) {
	m, dir := modeltest.Families()["gpt2"], t.TempDir()
	m.Vocab = 256
	m.Fill()
	embeddings := m.Weights["token_embd.weight"]
	for i := 0; i < len(embeddings); i += 2 { // exact in 16 bits, and blind to the offset
		embeddings[i] = float32(math.Round(float64(embeddings[i])*32) / 32)
		embeddings[i+1] = -embeddings[i]
	}
	for i := range m.Weights["output_norm.bias"] {
		m.Weights["output_norm.bias"][i] = 256
	}
	m.Write(t, dir)
	runtest.WriteFile(t, filepath.Join(dir, "tokenizer.json"), modeltest.ByteTokenizer())
	w := NewWorkbench(Options{Threads: 1})
	defer func() { _ = w.Close() }()
	again := 0
	for length := 8; length <= 64; length += 8 {
		in := ExportInput{Model: dir, Format: FormatGGUF, Out: filepath.Join(t.TempDir(), "m.gguf"), SeqLen: length, MaxWindows: 1, Numerics: jobs.NumericsFast}
		res, err := w.Export(context.Background(), in, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		if res.NLLCheck.Numerics == jobs.NumericsExact {
			again++
		}
	}
	if t.Logf("%d of 8 were compared again", again); again == 0 {
		t.Error("the model does not show the noise")
	}
}
