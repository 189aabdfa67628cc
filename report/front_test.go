package report

import (
	"bytes"
	"image/png"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/paretopress/paretopress/objective"
)

// TestNothingMeasured checks what is said of a run that has stopped at its first file.
func TestNothingMeasured(t *testing.T) {
	run := example()
	run.Models = nil
	if err := WriteFront(&bytes.Buffer{}, "svg", []Run{run}); err == nil || !strings.Contains(err.Error(), "nothing is measured yet") {
		t.Errorf("error %v", err)
	}
}

// svgOf returns a figure of runs as SVG.
func svgOf(t *testing.T, write func(io.Writer, string, []Run) error, runs ...Run) string {
	t.Helper()
	var b bytes.Buffer
	if err := write(&b, "svg", runs); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// checkTexts checks that an SVG picture has some texts, and lacks those that begin with "!".
func checkTexts(t *testing.T, svg string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		text, absent := strings.CutPrefix(text, "!")
		if regexp.MustCompile(">"+regexp.QuoteMeta(text)+" ?<").MatchString(svg) == absent {
			t.Errorf("the picture has %q: %v", text, absent)
		}
	}
}

// TestWriteFront checks the title, the legend and the labels of one run and of several.
func TestWriteFront(t *testing.T) {
	with := func(change func(*Run)) Run {
		run := example()
		run.Model = "tiny"
		change(&run)
		return run
	}
	one := with(func(*Run) {})
	whole := with(func(r *Run) { r.Target = "" })
	preset := with(func(r *Run) {
		r.Models = append(r.Models, Model{Kinds: []string{"Q2_K"}, Presets: []string{"Q2_K"}, Bytes: 1200, Scores: r.Models[0].Scores})
	})
	sparse := with(func(r *Run) { r.Target, r.Quantized, r.Sparse, r.Models[0].Sparsity = "", false, true, 0.6 })
	evolved := with(func(r *Run) { r.Method, r.Variant, r.Models[2].Kinds = "evopress", true, []string{"owl"} })
	for name, tc := range map[string]struct {
		runs []Run
		want []string
	}{
		"a whole front": {[]Run{whole}, []string{"uniform levels", "paretopress", "paretopress, healed", "size, MB", "!uniform"}},
		"sparsities":    {[]Run{sparse}, []string{"sparsity, %", "60"}},
		"a target":      {[]Run{one}, []string{"tiny at bpw=3", "paretopress", "uniform", "0.200", "!size, MB"}},
		"presets":       {[]Run{preset}, []string{"Q2_K", "uniform", "size, MB"}},
		"methods":       {[]Run{one, evolved}, []string{"tiny at bpw=3: guided, evopress (variant)", "guided", "evopress (variant)", "OWL", "uniform"}},
		"seeds":         {[]Run{one, with(func(r *Run) { r.Seed = 8 })}, []string{"guided, seed 7", "guided, seed 8"}},
		"targets":       {[]Run{one, whole}, []string{"guided, bpw=3", "guided, all sizes", "size, MB"}},
		"twins":         {[]Run{one, with(func(r *Run) { r.ID = "second" })}, []string{"guided, tiny-quant", "guided, second"}},
	} {
		t.Run(name, func(t *testing.T) { checkTexts(t, svgOf(t, WriteFront, tc.runs...), tc.want...) })
	}
}

// TestLabelsCoverNothing places the labels of points that lie almost on top of each other.
func TestLabelsCoverNothing(t *testing.T) {
	r := &room{area: vg.Rectangle{Max: vg.Point{X: 200, Y: 200}}}
	var points []vg.Point
	for i := range 6 {
		points = append(points, vg.Point{X: 190, Y: 100 + 2*vg.Length(i)})
		r.take(points[i], points[i], 4)
	}
	var boxes []vg.Rectangle
	for _, at := range points {
		box, _, ok := r.place(at, vg.Point{X: 40, Y: 9})
		if !ok || box.Max.X > 200 {
			t.Fatalf("the label of %v is at %v, %v", at, box, ok)
		}
		covers := func(b vg.Rectangle) bool {
			return max(b.Min.X, box.Min.X) < min(b.Max.X, box.Max.X) && max(b.Min.Y, box.Min.Y) < min(b.Max.Y, box.Max.Y)
		}
		if slices.ContainsFunc(boxes, covers) || covers(vg.Rectangle{Min: vg.Point{X: 187, Y: 97}, Max: vg.Point{X: 193, Y: 113}}) {
			t.Errorf("the label at %v covers a point or one of %v", box, boxes)
		}
		boxes = append(boxes, box)
	}
}

func TestWriteMap(t *testing.T) {
	run := example()
	run.Quantized, run.Sparse = false, true
	levels := []Level{{Name: "dense", Kept: 1}, {Name: "sparse", Kept: 0.37}}
	run.Units = []Unit{{"model.layers.0.mlp.up_proj", levels}, {"model.layers.1.mlp.up_proj", levels}, {"lm_head", levels}}
	run.Model, run.Models[0].Levels = "tiny", []int{1, 0, 0}
	checkTexts(t, svgOf(t, WriteMap, run), "mlp.up_proj", "63", "!37", "% sparsity", "tiny at bpw=3: 0.001 MB, KL 0.100; lm_head in dense")
	if err := WriteMap(io.Discard, "svg", []Run{run, example()}); err == nil {
		t.Error("sparsities and bits share a scale")
	}
	run.Sparse, run.Models[0].Levels = false, []int{1, -1, 0}
	checkTexts(t, svgOf(t, WriteMap, run), "37 % kept; ×: dropped")
	if run.Best = "c3"; WriteMap(io.Discard, "svg", []Run{run}) == nil {
		t.Error("a model without scores has a map")
	}
}

// TestWriteMapOfGGMLNames checks the units of all families but Llama's, and of listed models.
func TestWriteMapOfGGMLNames(t *testing.T) {
	run := example()
	levels := []Level{{Name: "q8_0", Kept: 8.5}, {Name: "q4_0", Kept: 4.5}}
	around := []Level{{Name: "dense", Kept: 1}, {Name: "drop"}}
	run.Units = []Unit{{"blk.0.ffn", around}, {"blk.0.ffn_up", levels}, {"blk.1.ffn_up_exps.weight", levels}}
	run.Models[0].Levels = []int{0, 0, 1}
	checkTexts(t, svgOf(t, WriteMap, run), "ffn_up", "ffn_up_exps", "8.5", "4.5", "!1.0")
}

// TestPNGForPrint checks the size of a picture, and that its added chunks leave it valid.
func TestPNGForPrint(t *testing.T) {
	var b bytes.Buffer
	if err := writePicture(&b, "png", 12, func(draw.Canvas) {}); err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(b.Bytes(), []byte("pHYs\x00\x00\x2e\x23\x00\x00\x2e\x23\x01")) || !IsPNGFigure(b.Bytes()) { // 11811 dots a metre
		t.Errorf("the picture begins with %.100q", b.Bytes())
	}
	if img, err := png.Decode(&b); err != nil || img.Bounds().Dx() != 1890 {
		t.Errorf("the picture is not 1890 pixels wide: %v", err)
	}
}

func TestWriteCSV(t *testing.T) {
	run := example()
	for i := range run.Models {
		run.Models[i].NLL = objective.Mean{Error: 0.1}
	}
	run.Models[2].Kinds, run.Models[2].Presets = []string{"uniform", "Q2_K"}, []string{"Q2_K"}
	run.Trials[0].NLL, run.Trials[0].Selection = new(math.Ln2), &Selection{Generation: 4, Survivor: true}
	run.Original = &objective.Scores[objective.Mean]{}
	var b bytes.Buffer
	if err := WriteCSV(&b, []Run{run}); err != nil {
		t.Fatal(err)
	}
	const want = `run,text,step,model,bytes,bits_per_weight,kl,kl_err,nll,nll_err,ppl,ppl_err,method,seed,generation,tokens,kind,name,survivor,sparsity
tiny-quant,search,0,a1,1000,2.3,0.01,,0.6931471805599453,,2,,guided,7,4,512,candidate,,true,
tiny-quant,search,1,c3,900,0,,,,,,,guided,7,,1024,candidate,,,
tiny-quant,held-out,,a1,1000,2.3,0.1,0.01,0,0.1,1,0.1,guided,7,,1024,answer,,,
tiny-quant,held-out,,a1-healed,1010,2.4,0.05,0.005,0,0.1,1,0.1,guided,7,,1024,healed,,,
tiny-quant,held-out,,b2,1000,2.3,0.2,0.02,0,0.1,1,0.1,guided,7,,,uniform,,,
tiny-quant,held-out,,b2,1000,2.3,0.2,0.02,0,0.1,1,0.1,guided,7,,,preset,Q2_K,,
tiny-quant,held-out,,original,3000,16,0,0,0,0,1,0,guided,7,,,original,,,
`
	if b.String() != want {
		t.Errorf("got\n%s", b.String())
	}
}
