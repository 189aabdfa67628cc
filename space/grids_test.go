package space

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

func openPath(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	return ck
}

func openGGUF(t *testing.T, g *modeltest.GGUF) *model.Checkpoint {
	t.Helper()
	path := filepath.Join(t.TempDir(), "model.gguf")
	if err := os.WriteFile(path, g.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	return openPath(t, path)
}

func mustLevel(t *testing.T, name string) level.Level {
	t.Helper()
	l, err := level.Parse(name)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// trained returns the builtin model as a folder in bfloat16 whose first block lies on the grid of a
// level.
func trained(t *testing.T, name string) *model.Checkpoint {
	t.Helper()
	ck, v := openPath(t, jobs.Builtin), model.Variant{}
	for _, m := range ck.Config().Modules()[:7] {
		dense, err := model.Dense(ck, m.Name)
		if err != nil {
			t.Fatal(err)
		}
		p, err := mustLevel(t, name).Build(model.Decode(dense).Data, m.Rows, m.Cols, nil)
		if err != nil {
			t.Fatal(err)
		}
		v[m.Name] = model.Replacement{Name: "unpacked", Weights: model.Decode(p)}
	}
	dir := filepath.Join(t.TempDir(), "trained")
	if _, err := export.HuggingFace(dir, ck, v, export.HFOptions{Dtype: "BF16"}); err != nil {
		t.Fatal(err)
	}
	return openPath(t, dir)
}

// spaces returns the space of a new run, and the one that versions without grids and heads made.
func spaces(t *testing.T, ck *model.Checkpoint, job jobs.Run) (now, earlier *search.Space) {
	t.Helper()
	job.SetDefaults()
	now, _, err := Of(ck, job)
	if err != nil {
		t.Fatal(err)
	}
	sizes, err := SizesOf(ck, job)
	if err == nil {
		earlier, _, err = Build(ck.Config(), job, sizes)
	}
	if err != nil {
		t.Fatal(err)
	}
	return now, earlier
}

func TestGridsInSpaces(t *testing.T) {
	models := map[string]*model.Checkpoint{"": openPath(t, jobs.Builtin)}
	for _, c := range []struct {
		trained, runtime string
		types            []string
		want             string // the form of the grid; empty: none
	}{
		{"", jobs.DeployableGGUF, nil, ""},
		{"", jobs.DeployableVLLM, nil, ""},
		{"q4_0", jobs.DeployableGGUF, nil, "q4_0"},
		{"q4_0", jobs.DeployableGGUF, []string{"q8_0", "q4_K"}, "q8_0"},
		{"q4_0", jobs.DeployableGGUF, []string{"q6_K", "q4_K"}, ""},
		{"q4_0", jobs.DeployableVLLM, nil, "4b-g32"}, // for scales below 0
		{"q4_1", jobs.DeployableGGUF, nil, "q4_1"},
		{"rtn-4b-g128-sym", jobs.DeployableVLLM, nil, "4b-g128-sym"},
		{"rtn-4b-g128-sym", jobs.DeployableGGUF, nil, "q4_0"},
	} {
		if models[c.trained] == nil {
			models[c.trained] = trained(t, c.trained)
		}
		now, earlier := spaces(t, models[c.trained], jobs.Run{Deployable: c.runtime, Types: c.types})
		on, _ := OnGrids(now)
		if c.want == "" {
			if now.Digest() != earlier.Digest() || on.Matrices != 0 {
				t.Errorf("%+v: the space has changed, with %+v", c, on)
			}
			continue
		}
		if on.Matrices != 7 || !slices.Equal(on.Forms, []string{c.want}) {
			t.Errorf("%+v: on grids are %+v", c, on)
		}
		for i, u := range now.Units {
			want := earlier.Units[i].Levels
			if strings.HasPrefix(u.Name, "model.layers.0.") {
				grid := search.Choice{Name: "grid-" + c.want, Bytes: u.Levels[0].Bytes}
				want = append([]search.Choice{grid}, slices.DeleteFunc(want, func(l search.Choice) bool { return l.Bytes >= grid.Bytes })...)
			}
			if !slices.Equal(u.Levels, want) {
				t.Errorf("%+v: %s has %v, want %v", c, u.Name, u.Levels, want)
			}
		}
	}

	ck, job := models["q4_0"], jobs.Run{Deployable: jobs.DeployableGGUF, Target: "bpw=8.4"}
	now, earlier := spaces(t, ck, job)
	job.SetDefaults()
	for _, began := range []*search.Space{now, earlier} {
		s, target, err := OfRun(ck, job, began.Digest())
		if err != nil || s.Digest() != began.Digest() {
			t.Fatalf("a run does not keep its space, %v", err)
		}
		if (target.Kind == search.TargetSize) != (began == now) {
			t.Errorf("the target is %v where the largest candidate has %.2f bits", target, s.BitsPerWeight(make(search.Candidate, len(s.Units))))
		}
	}
}

// rounded returns a GGUF model with all its matrices in a type.
func rounded(t *testing.T, ck *model.Checkpoint, name string) *model.Checkpoint {
	t.Helper()
	levels := level.Assignment{}
	for _, m := range ck.Config().Matrices() {
		levels[m.Name] = mustLevel(t, name)
	}
	path := filepath.Join(t.TempDir(), name+".gguf")
	if _, err := export.RoundGGUF(path, ck, levels, export.GGUFOptions{}); err != nil {
		t.Fatal(err)
	}
	return openPath(t, path)
}

// TestGridsOfQuantizedFiles checks that a file keeps its own type, and that mxfp4 is not taken for
// the larger type whose grid it lies on.
func TestGridsOfQuantizedFiles(t *testing.T) {
	ck := openGGUF(t, modeltest.Drafting())
	for stored, want := range map[string][]string{"q4_0": {"q4_0"}, "mxfp4": nil} {
		s, _ := spaces(t, rounded(t, ck, stored), jobs.Run{Deployable: jobs.DeployableGGUF})
		if on, _ := OnGrids(s); !slices.Equal(on.Forms, want) {
			t.Errorf("a file in %s lies on %v", stored, on.Forms)
		}
		if head := MTP(s, ck.Config()); !slices.Equal(head.Forms, []string{search.LevelDense}) {
			t.Errorf("a head in %s becomes %v", stored, head.Forms)
		}
	}
}

// TestMXFP4IsKept checks that copying such a matrix takes the place of all types of its size or
// more, except in a run that began without that level.
func TestMXFP4IsKept(t *testing.T) {
	ck, job := rounded(t, openGGUF(t, modeltest.KnownMixture()), "mxfp4"), jobs.Run{Deployable: jobs.DeployableGGUF}
	s, earlier := spaces(t, ck, job)
	for _, u := range s.Units {
		if u.Levels[0].Name != search.LevelDense || u.Levels[0].Bytes > u.Params*17/32+32 || len(u.Levels) > 1 && u.Levels[1].Bytes >= u.Levels[0].Bytes {
			t.Errorf("%s has the levels %v", u.Name, u.Levels)
		}
	}
	job.SetDefaults()
	if was, _, err := OfRun(ck, job, earlier.Digest()); err != nil || was.Digest() != earlier.Digest() || was.Digest() == s.Digest() {
		t.Errorf("a run that began earlier has another space (%v)", err)
	}
}

// TestHeadForMTP checks that the head has q8_0 also in the smallest file, which has the size that
// the space says, and the head's metadata.
func TestHeadForMTP(t *testing.T) {
	ck := openGGUF(t, modeltest.Drafting())
	s, earlier := spaces(t, ck, jobs.Run{Deployable: jobs.DeployableGGUF, QuantMethod: jobs.QuantRTN, Types: []string{"q5_0", "q4_0"}})
	smallest, levels := make(search.Candidate, len(s.Units)), level.Assignment{}
	for i, u := range s.Units {
		smallest[i] = len(u.Levels) - 1
		levels[u.Name] = mustLevel(t, u.Levels[smallest[i]].Name)
		if !strings.HasPrefix(u.Name, "blk.2.") && !slices.Equal(u.Levels, earlier.Units[i].Levels) {
			t.Errorf("%s has the levels %v", u.Name, u.Levels)
		}
	}
	path := filepath.Join(t.TempDir(), "small.gguf")
	if _, err := export.RoundGGUF(path, ck, levels, export.GGUFOptions{}); err != nil {
		t.Fatal(err)
	}
	file, bytes := openPath(t, path), int64(0)
	for name := range file.Config().MTP() {
		tensor, err := file.Tensor(name)
		if err != nil || tensor.Type != "Q8_0" {
			t.Errorf("%s has type %s, %v", name, tensor.Type, err)
		}
		bytes += tensor.Bytes()
	}
	if head := MTP(s, ck.Config()); head.Matrices != 8 || head.Bytes != bytes || file.FileBytes() != s.Bytes(smallest) {
		t.Errorf("the space has %+v in %d bytes, the file %d in %d", head, s.Bytes(smallest), bytes, file.FileBytes())
	}
	if n, err := file.Parts()[0].Int("qwen35.nextn_predict_layers", 0); n != 1 || err != nil {
		t.Errorf("the file has %d heads, %v", n, err)
	}
}
