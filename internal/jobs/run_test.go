package jobs_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/jobdir"
	. "github.com/paretopress/paretopress/internal/jobs"
)

func TestDefaultsAreValid(t *testing.T) {
	for _, j := range []Run{
		{},
		{Space: SpaceSparsity},
		{Space: SpaceDrop, Method: MethodRandom, Target: "drop=0.25"},
		{Model: "m.gguf", Text: "t.txt", Target: "bpw=3"},
		{Schedule: SchedulePublished, Space: SpaceSparsity, Target: "sparsity=0.5", SparsityStep: 10368},
	} {
		j.SetDefaults()
		require.NoError(t, j.Validate())
		again := j
		again.SetDefaults()
		require.Equal(t, j, again)
	}
	var j Run
	j.SetDefaults()
	require.Equal(t, "builtin-quant", j.Name)
}

func TestModelName(t *testing.T) {
	for model, want := range map[string]string{
		"builtin": "builtin", "/models/llama": "llama", "/models/a@b.gguf": "a@b.gguf", "/models/a@b": "a@b",
		"hf:owner/name": "name", "hf:owner/name@0123456789abcdef0123456789abcdef01234567": "name", "hf:owner/name@refs/pr/1": "name",
		"hf:owner/name@main/q4/file.gguf": "file.gguf",
	} {
		require.Equal(t, want, Run{Model: model}.ModelName(), model)
	}
}

// Each error must name the invalid flag.
func TestValidateNamesTheFlag(t *testing.T) {
	for flag, spoil := range map[string]func(*Run){
		"--model":              func(j *Run) { j.Model = "" },
		"--seq-len":            func(j *Run) { j.SeqLen = 1 },
		"--context, --cache":   func(j *Run) { j.Context = "8192" },
		"--context: \"long\"":  func(j *Run) { j.Memory, j.Deployable, j.Context = "8GB", DeployableGGUF, "long" },
		"--memory: search":     func(j *Run) { j.Memory, j.Deployable = "much", DeployableGGUF },
		"--memory: the memory": func(j *Run) { j.Memory, j.Deployable, j.Target = "8GB", DeployableGGUF, "size=4GB" },
		"--memory: a memory":   func(j *Run) { j.Memory, j.Deployable = "8GB", DeployableTransformers },
		"--max-windows":        func(j *Run) { j.MaxWindows = -1 },
		"--calibration-tokens": func(j *Run) { j.CalibrationTokens = -1 },
		"--budget":             func(j *Run) { j.Budget = -1 },
		"--workers":            func(j *Run) { j.Workers = -1 },
		"--method":             func(j *Run) { j.Method = "magic" },
		"--numerics":           func(j *Run) { j.Numerics = "float16" },
		"--space":              func(j *Run) { j.Space = "outer" },
		`--evaluator: "lama" is not engine or llama`: func(j *Run) { j.Evaluator = "lama" },
		"--schedule":                          func(j *Run) { j.Schedule = SchedulePublished },
		"--schedule: \"late":                  func(j *Run) { j.Schedule = "late" },
		"--sparsity-step":                     func(j *Run) { j.Space, j.SparsityMethod, j.SparsityStep = SpaceSparsity, "magnitude", 0.9 },
		"--quant-method: no q":                func(j *Run) { j.QuantMethod = "" },
		"--quant-method: \"s":                 func(j *Run) { j.Deployable, j.QuantMethod = DeployableGGUF, "sparsegpt" },
		"--sparsity-method":                   func(j *Run) { j.Space, j.SparsityMethod = SpaceSparsity, "gptq" },
		"--group":                             func(j *Run) { j.Group = -64 },
		"--groups: [1]":                       func(j *Run) { j.Groups = []int{1} },
		"--groups: [2 2]":                     func(j *Run) { j.Space, j.Groups = SpaceWidth, []int{2, 2} },
		"--bits: 9":                           func(j *Run) { j.Bits = []int{4, 9} },
		"--bits: 4":                           func(j *Run) { j.Bits = []int{4, 4} },
		"--bits: no":                          func(j *Run) { j.Bits = []int{} },
		"--target":                            func(j *Run) { j.Target = "sparsity=0.5" },
		"--imatrix: an importance matrix can": func(j *Run) { j.Imatrix, j.Deployable, j.Types = "f", DeployableGGUF, []string{"q8_0"} },
		"--imatrix: an importance matrix replaces": func(j *Run) {
			j.Imatrix, j.Deployable, j.QuantMethod, j.Calibrate = "f", DeployableGGUF, QuantImatrix, CalibrateSequential
		},
	} {
		var j Run
		j.SetDefaults()
		spoil(&j)
		err := j.Validate()
		require.Error(t, err, flag)
		require.True(t, strings.HasPrefix(err.Error(), flag), "%s: %v", flag, err)
	}
}

func TestTargetsFitTheSpace(t *testing.T) {
	for _, c := range []struct {
		space, target string
		fits          bool
	}{
		{SpaceQuant, "", true}, {SpaceQuant, "bpw=2.25", true}, {SpaceQuant, "size=90MB", true}, {SpaceQuant, "sparsity=0.5", false},
		{SpaceQuant, "3", false}, {SpaceQuant, "bpw=0", false}, {SpaceQuant, "size=0", false},
		{SpaceSparsity, "sparsity=0.5", true}, {SpaceSparsity, "drop=0.5", false}, {SpaceSparsity, "sparsity=1.01", false},
		{SpaceDrop, "drop=1", true}, {SpaceDrop, "size=1.5 GiB", true}, {SpaceDrop, "drop=50%", true}, {SpaceDrop, "drop=150%", false}, {SpaceQuant, "bpw=50%", false}, {SpaceDrop, "bpw=3", false},
	} {
		j := Run{Space: c.space, Target: c.target}
		j.SetDefaults()
		err := j.Validate()
		if c.fits {
			require.NoError(t, err, "%s %s", c.space, c.target)
			continue
		}
		require.Error(t, err, "%s %s", c.space, c.target)
		require.True(t, strings.HasPrefix(err.Error(), "--target: "), "%v", err)
		require.Contains(t, err.Error(), c.target)
	}
}

// A job must be the same when it is read back, and have the same keys in YAML and JSON.
func TestJobEncodings(t *testing.T) {
	j := Run{Model: "m.gguf", Text: "t.txt", HeldOutText: "h.txt", MaxWindows: 7, Target: "bpw=3", Seed: 1 << 63, Bank: "b",
		ModelDigest: "d1", TextDigest: "d2", HeldOutTextDigest: "d3"}
	j.SetDefaults()
	y, err := yaml.Marshal(j)
	require.NoError(t, err)
	var back Run
	require.NoError(t, yaml.Unmarshal(y, &back))
	require.Equal(t, j, back)
	b, err := json.Marshal(j)
	require.NoError(t, err)
	var fromJSON map[string]any
	require.NoError(t, json.Unmarshal(b, &fromJSON))
	var fromYAML map[string]any
	require.NoError(t, yaml.Unmarshal(y, &fromYAML))
	require.Len(t, fromYAML, len(fromJSON))
	for key := range fromJSON {
		require.Contains(t, fromYAML, key)
	}
}

// Quantized levels are healed by what takes no bytes, unless the job has options of another method.
func TestHealMethod(t *testing.T) {
	for want, jobs := range map[string][]Run{
		"spiel-ag": {{Space: SpaceSparsity}, {Space: SpaceWidth}},
		"scales":   {{}, {Space: SpaceJoint}, {Deployable: DeployableGGUF, QuantMethod: QuantCD}},
		"lora":     {{HealRank: 2}, {HealDensity: 0.01}, {QuantMethod: "bfp"}, {HealMethod: "lora"}},
	} {
		for _, j := range jobs {
			j.Heal = HealBest
			j.SetDefaults()
			require.Equal(t, want, j.HealMethod, "%+v", j)
			again := j
			again.SetDefaults()
			require.Equal(t, j, again)
		}
	}
}

func TestErrorNeedsTask(t *testing.T) {
	j := Run{Objectives: []string{"bytes", "error"}}
	j.SetDefaults()
	require.ErrorContains(t, j.Validate(), "error needs --task")
	j.Task = "task.jsonl"
	require.NoError(t, j.Validate())
}

func TestObjectives(t *testing.T) {
	for _, c := range []struct{ objectives, space, command, want string }{
		{"macs,kl", "", "", ""}, {"kl", "", "", "at least two"}, {"kl,kl", "", "", "twice"}, {"kl,speed", "", "", `"speed" is not`},
		{"decode,kl", SpaceWidth, "bench", ""}, {"prefill,kl", SpaceDrop, "", ""},
		{"decode,kl", SpaceQuant, "", "need --space drop, --space width"}, {"bytes,kl", SpaceDrop, "bench", "add one of them to --objectives"},
	} {
		j := Run{Objectives: strings.Split(c.objectives, ","), Space: c.space, SpeedCommand: c.command}
		j.SetDefaults()
		if err := j.Validate(); c.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}

// Each step of a search for subnetworks has a valid job, and errors name the flags of nas.
func TestSubnets(t *testing.T) {
	j := Subnets{Size: "5MB"}
	j.SetDefaults()
	require.NoError(t, j.Validate())
	var names []string
	for _, s := range j.Plan("/nas") {
		names = append(names, s.Name)
		require.Equal(t, "/nas/"+s.Name, s.Path)
	}
	require.Equal(t, []string{jobdir.StepSorted, jobdir.StepFirst, jobdir.StepTune, jobdir.StepTuned, jobdir.StepSearch, jobdir.StepSubnet, jobdir.StepQuantized}, names)
	require.Equal(t, "size=5MB", j.Plan("/nas")[4].Run.Heal)
	for flag, spoil := range map[string]func(*Subnets){
		"--size":     func(j *Subnets) { j.Size = "large" },
		"--smallest": func(j *Subnets) { j.Smallest = 1 },
		"--widths":   func(j *Subnets) { j.Widths = []int{64, 64} },
		"--budget":   func(j *Subnets) { j.Budget = -1 },
		"--steps":    func(j *Subnets) { j.Steps = -1 },
	} {
		bad := j
		spoil(&bad)
		require.ErrorContains(t, bad.Validate(), flag)
	}
	own := j
	own.Model = "m.gguf" // which writes its text itself
	require.NoError(t, own.Validate())
	j.NoHeal, j.NoQuantize = true, true
	require.Len(t, j.Plan("/nas"), 5)
	require.Empty(t, j.Plan("/nas")[4].Run.Heal)
}

// TestDecodeErrors: the errors of a file are for those who wrote it.
func TestDecodeErrors(t *testing.T) {
	_, err := Decode[Run]([]byte("seqlen: 64\nseed: one\na: 1\nb: 2\nc: 3\n"))
	require.ErrorContains(t, err, "there is no setting seqlen")
	require.ErrorContains(t, err, "and 2 more")
	require.NotContains(t, err.Error(), "jobs.Run")
}

func TestSubnetsBlameTheText(t *testing.T) {
	j := Subnets{Text: "answers.jsonl", Size: "1MB"}
	j.SetNew(false)
	if err := j.Validate(); err == nil || !strings.HasPrefix(err.Error(), "--text") {
		t.Errorf("got %v, want an error about --text", err)
	}
}
