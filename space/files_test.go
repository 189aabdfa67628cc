package space

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// deployable makes a job deployable to llama.cpp.
func deployable(j *jobs.Run) {
	*j = jobs.Run{Model: j.Model, Text: j.Text, SeqLen: 32, Space: jobs.SpaceQuant, Deployable: jobs.DeployableGGUF, Seed: 1}
}

// sizeOf returns the size of a file in bytes.
func sizeOf(t *testing.T, name string) int64 {
	t.Helper()
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// TestDeployableBytes checks that the size of a candidate equals the size of its GGUF file.
func TestDeployableBytes(t *testing.T) {
	for _, tiny := range []string{modeltest.Folder(t), jobs.Builtin} {
		ck, err := model.Open(tiny)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = ck.Close() }()
		job := jobs.Run{Model: tiny, Text: "x"}
		deployable(&job)
		job.QuantMethod = jobs.QuantRTN
		job.SetDefaults()
		if err := job.Validate(); err != nil {
			t.Fatal(err)
		}
		s, _, err := Of(ck, job)
		if err != nil {
			t.Fatal(err)
		}
		if !s.Loose || s.Units[0].Name != model.Embedding {
			t.Errorf("%s: loose %v, the first unit is %s", tiny, s.Loose, s.Units[0].Name)
		}
		rng := rand.New(rand.NewPCG(3, 4))
		for range 1 + 20/len(s.Units) { // one candidate of many units has every type
			c := make(search.Candidate, len(s.Units))
			cand := model.Variant{}
			for i, u := range s.Units {
				c[i] = rng.IntN(len(u.Levels))
				cand[u.Name] = built(t, ck, u.Name, u.Levels[c[i]].Name)
			}
			path := filepath.Join(t.TempDir(), "x.gguf")
			res, err := export.GGUF(path, ck, cand, export.GGUFOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if want := s.Bytes(c); res.Bytes != want || sizeOf(t, path) != want {
				t.Errorf("%s: the file has %d bytes, the space says %d", tiny, res.Bytes, want)
			}
		}
	}
}

// TestDeployableFolderBytes checks that the size of a candidate equals the size of its
// model.safetensors, and that every level of the space can be exported for the runtime.
func TestDeployableFolderBytes(t *testing.T) {
	for _, test := range [][2]string{
		{jobs.DeployableVLLM, "dense int8 fp8 8b-g32-sym 4b-g32 4b-gall-sym 4b-g128"},
		{jobs.DeployableTransformers, "dense int8 fp8 8b-g32-sym 4b-g32 4b-gall-sym 4b-g128"},
		{jobs.DeployableTransformers, "dense nf4"},
	} {
		runtime, types := test[0], strings.Fields(test[1])
		for _, tiny := range []string{modeltest.Folder(t), jobs.Builtin} {
			ck, err := model.Open(tiny)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = ck.Close() }()
			job := jobs.Run{Model: tiny, Text: "x", Space: jobs.SpaceQuant, Deployable: runtime, QuantMethod: jobs.QuantRTN, Types: types}
			job.SetDefaults()
			if err := job.Validate(); err != nil {
				t.Fatal(err)
			}
			s, _, err := Of(ck, job)
			if err != nil {
				t.Fatal(err)
			}
			fused := runtime == jobs.DeployableVLLM
			if want := map[bool]int{true: 4, false: 7}[fused] * ck.Config().Layers; len(s.Units) != want || len(s.Units[0].Levels) < min(len(types), 5) {
				t.Errorf("%s on %s: %d units, want %d; the first is %+v", tiny, runtime, len(s.Units), want, s.Units[0])
			}
			rng := rand.New(rand.NewPCG(3, 4))
			for range 3 {
				c := make(search.Candidate, len(s.Units))
				for i, u := range s.Units {
					c[i] = rng.IntN(len(u.Levels))
				}
				cand := model.Variant{}
				for _, l := range s.Config(c) {
					if l[1] != search.LevelDense {
						cand[l[0]] = built(t, ck, l[0], l[1])
					}
				}
				dir := filepath.Join(t.TempDir(), "x")
				if _, err := export.HuggingFace(dir, ck, cand, export.HFOptions{Format: export.FormatCompressed, Runtime: runtime}); err != nil {
					t.Fatal(err)
				}
				if got, want := sizeOf(t, filepath.Join(dir, "model.safetensors")), s.Bytes(c); got != want {
					t.Errorf("%s on %s: the file has %d bytes, the space says %d", tiny, runtime, got, want)
				}
			}
		}
	}
}

// built builds a level of a module. The level must not need calibration.
func built(t *testing.T, ck *model.Checkpoint, unit, name string) model.Replacement {
	t.Helper()
	dense, err := model.Dense(ck, unit)
	if err != nil {
		t.Fatal(err)
	}
	l, err := level.Parse(name)
	if err != nil {
		t.Fatal(err)
	}
	w := model.Decode(dense)
	packed, err := l.Build(w.Data, w.Rows, w.Cols, nil)
	if err != nil {
		t.Fatal(err)
	}
	return model.Replacement{Name: name, Weights: packed}
}

func TestDeployableRefused(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*jobs.Run)
		want   string
	}{
		"unknown runtime":     {func(j *jobs.Run) { j.Deployable = "abacus" }, "--deployable"},
		"zeros save nothing":  {func(j *jobs.Run) { j.Space = jobs.SpaceSparsity }, "save bytes only with --space quant"},
		"bits are not ggml's": {func(j *jobs.Run) { j.Bits = []int{3} }, "--types"},
		"twice":               {func(j *jobs.Run) { j.Types = []string{"q8_0", "q8_0"} }, "twice"},
		"types alone":         {func(j *jobs.Run) { j.Deployable, j.Types = "", []string{"q8_0"} }, "--deployable"},
		"importance of ggml":  {func(j *jobs.Run) { j.Deployable, j.QuantMethod = "vllm", "imatrix" }, "--quant-method"},
	} {
		j := jobs.Run{Model: jobs.Builtin}
		deployable(&j)
		test.change(&j)
		j.SetDefaults()
		if err := j.Validate(); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: error %v, want one with %q", name, err, test.want)
		}
	}
	ck, err := model.Open(modeltest.Folder(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	for types, want := range map[string]string{"gguf q9_9": `no type "q9_9"`, "gguf q4_K": "rows of a multiple of 256", "vllm q4_K": "no form for gptq-q4_K",
		"vllm 4b-g16": "groups of 16", "vllm 8b-g32": "8 bits with zero points", "vllm 5b-g32": "takes 4 and 8 bits", "transformers 4b-g5": "divide a row", "transformers gall": "want one like",
		"vllm nf4": "--runtime transformers", "transformers 4b-g32,nf4": "one checkpoint cannot hold nf4"} {
		j := jobs.Run{Model: jobs.Builtin}
		deployable(&j)
		runtime, types, _ := strings.Cut(types, " ")
		j.Deployable, j.Types = runtime, strings.Split(types, ",")
		j.SetDefaults()
		if _, _, err := Of(ck, j); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("types %s: error %v, want one with %q", types, err, want)
		}
	}
}

// TestJointBytes checks that the GGUF file of a candidate without some sub-blocks is no larger than
// the space says, and hardly smaller.
func TestJointBytes(t *testing.T) {
	ck, err := model.Open(jobs.Builtin)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	job := jobs.Run{Model: jobs.Builtin, Text: "x", Space: jobs.SpaceJoint, Deployable: jobs.DeployableGGUF, QuantMethod: jobs.QuantRTN, Types: []string{"q8_0", "q5_0", "q4_0"}}
	job.SetDefaults()
	if err := job.Validate(); err != nil {
		t.Fatal(err)
	}
	s, _, err := Of(ck, job)
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(3, 4))
	for range 3 {
		c := make(search.Candidate, len(s.Units))
		for i, u := range s.Units {
			if c[i] = rng.IntN(len(u.Levels)); u.Levels[c[i]].Name == search.LevelDrop {
				c[i] = rng.IntN(2) // fewer
			}
		}
		cand := model.Variant{}
		for _, l := range s.Config(c) {
			if cand[l[0]] = (model.Replacement{Name: search.LevelDrop}); l[1] != search.LevelDrop {
				cand[l[0]] = built(t, ck, l[0], l[1])
			}
		}
		res, err := export.GGUF(filepath.Join(t.TempDir(), "x.gguf"), ck, cand, export.GGUFOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if says := s.Bytes(c); res.Bytes > says || res.Bytes < says-says/20 {
			t.Errorf("%v: the file has %d bytes, the space says %d", c, res.Bytes, says)
		}
	}
}

// TestSmoothNeedsFusedModules checks the spaces that offer levels whose scales a norm takes over,
// and that the size of a candidate is that of its file.
func TestSmoothNeedsFusedModules(t *testing.T) {
	ck, err := model.Open(modeltest.Folder(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	job := jobs.Run{Text: "x"}
	deployable(&job)
	job.Types = []string{"dense", "smooth-int8+a8"}
	job.Deployable = jobs.DeployableTransformers
	job.SetDefaults()
	if _, _, err := Of(ck, job); err == nil || !strings.Contains(err.Error(), "smooth-int8+a8 needs --deployable vllm") {
		t.Errorf("for transformers: %v", err)
	}
	job.Deployable = jobs.DeployableVLLM
	s, _, err := Of(ck, job)
	if err != nil {
		t.Fatal(err)
	}
	all := make(search.Candidate, len(s.Units))
	for i := range all {
		all[i] = 1
	}
	int8 := job
	int8.Types = []string{"dense", "int8+a8"}
	same, _, err := Of(ck, int8)
	if err != nil || s.Bytes(all) != same.Bytes(all) {
		t.Errorf("%d bytes, as int8 %d, %v", s.Bytes(all), same.Bytes(all), err)
	}
}
