package ui

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/workload"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// timedStep is a step of a real run, with the seconds that it took.
type timedStep struct {
	phase, activity, unit string
	units                 int64 // 0 if it counts none
	seconds               float64
	picked, group         int
}

// status returns the status of a run after some units of the step.
func (s timedStep) status(st payload.Status, done int64) payload.Status {
	st = at(st, s.phase, s.activity, done, s.units, s.unit)
	st.Picked, st.Group = s.picked, s.group
	st.Pending[0].UnitSeconds = s.seconds / float64(s.units)
	return st
}

func quickRun(blocks int, w payload.Work) payload.Status {
	return payload.Status{Quick: true, Prepared: &payload.PrepareResult{Blocks: blocks, Files: 1, Work: w}}
}

// countedOnSkylake returns the work of a run with the speeds of the CPU that timed these runs.
func countedOnSkylake(c model.Config, tokens int64) payload.Work {
	return workload.Count(c, workload.Job{Tokens: tokens, LateScales: true, Speed: 90e9, WeightTime: 610e-9})
}

// Each status has the work that a released version reported. The test also replaces that with the
// work as it is counted now.
func TestTimeLeftIsWithinFactorOfTwo(t *testing.T) {
	granite := model.Config{
		Arch: "granitemoe", Layers: 24, Hidden: 1024, Heads: 16, KVHeads: 8, HeadDim: 64, ExpertFFN: 512, Vocab: 49155,
		TieEmbeddings: true, Experts: model.Experts{Count: 32, Used: 8},
	}
	smolLM2 := model.Config{
		Arch: "llama", Layers: 32, Hidden: 960, Heads: 15, KVHeads: 5, HeadDim: 64, FFN: 2560, Vocab: 49152,
		TieEmbeddings: true,
	}
	smolLM3 := model.Config{
		Arch: "llama", Layers: 36, Hidden: 2048, Heads: 16, KVHeads: 4, HeadDim: 128, FFN: 11008, Vocab: 128256,
		TieEmbeddings: true,
	}
	builtin := model.Config{
		Arch: "llama", Layers: 6, Hidden: 256, Heads: 8, KVHeads: 2, HeadDim: 32, FFN: 512, Vocab: 1024,
		TieEmbeddings: true,
	}
	const bank, build = payload.PhaseBank, workflows.ActivityBuildLevels
	for name, run := range map[string]struct {
		status  payload.Status
		counted payload.Work
		steps   []timedStep
	}{
		"Granite 3.1 1B-A400M on 16,384 tokens": {
			quickRun(24, payload.Work{Window: 512, Calibration: 20480, Costs: 4096, Blocks: 16600, Head: 960}),
			countedOnSkylake(granite, 16384),
			[]timedStep{
				{phase: bank, activity: build, units: 25, seconds: 585},
				{phase: bank, activity: workflows.ActivityMeasureCosts, units: 338, seconds: 100},
				{phase: bank, activity: build, units: 25, seconds: 450, picked: 1},
				{seconds: 85},
			},
		},
		"Granite 3.1 1B-A400M on 8,192 tokens": {
			quickRun(24, payload.Work{Window: 512, Calibration: 12288, Costs: 4096, Blocks: 16600, Head: 960}),
			countedOnSkylake(granite, 8192),
			[]timedStep{
				{phase: bank, activity: build, units: 25, seconds: 259},
				{phase: bank, activity: workflows.ActivityMeasureCosts, units: 338, seconds: 118},
				{phase: bank, activity: build, units: 25, seconds: 298, picked: 1},
				{seconds: 84},
			},
		},
		"SmolLM2-360M": {
			quickRun(32, payload.Work{Window: 512, Calibration: 20480, Costs: 4096, Blocks: 14250, Head: 1070}),
			countedOnSkylake(smolLM2, 16384),
			[]timedStep{
				{phase: bank, activity: build, units: 33, seconds: 500},
				{phase: bank, activity: workflows.ActivityMeasureCosts, units: 450, seconds: 140},
				{phase: bank, activity: build, units: 33, seconds: 705, picked: 1},
				{seconds: 72},
			},
		},
		"SmolLM3-3B": {
			quickRun(36, payload.Work{Window: 512, Calibration: 20480, Costs: 4096, Blocks: 14980, Head: 700}),
			countedOnSkylake(smolLM3, 16384),
			[]timedStep{
				{phase: bank, activity: build, units: 37, seconds: 2900},
				{phase: bank, activity: workflows.ActivityMeasureCosts, units: 506, seconds: 450},
				{phase: bank, activity: build, units: 37, seconds: 1640, picked: 1},
				{seconds: 135},
			},
		},
		"builtin, from its refinement on": {
			payload.Status{
				Prepared:  &payload.PrepareResult{Work: payload.Work{Window: 512, Blocks: 15192, Head: 595, Finalists: 76260}},
				Refinings: []payload.Refining{{Tokens: 32768}},
				GroupWork: []payload.GroupWork{{Windows: 32}, {Windows: 64, Models: 2.2}, {Windows: 16, Models: 0.02}},
			},
			workload.Count(builtin, workload.Job{}), // A run does not time the CPU for so small a model.
			[]timedStep{
				{phase: payload.PhaseRefine, activity: workflows.ActivityRefine, unit: "work units", units: 222_000, seconds: 83},
				{seconds: 2},
				{phase: payload.PhaseFinalists, activity: workflows.ActivityEvaluate, units: 32, seconds: 9},
				{phase: payload.PhaseFinalists, activity: build, units: 7, seconds: 12, group: 1},
				{phase: payload.PhaseFinalists, activity: workflows.ActivityEvaluate, units: 64, seconds: 13, group: 1},
				{seconds: 4},
			},
		},
	} {
		checkTimeLeft(t, name+", as released", run.status, run.steps)
		run.counted.Finalists = run.status.Prepared.Work.Finalists
		run.status.Prepared.Work = run.counted
		checkTimeLeft(t, name, run.status, run.steps)
	}
}

func checkTimeLeft(t *testing.T, name string, st payload.Status, steps []timedStep) {
	want, worst := 0.0, 1.0
	for _, s := range steps {
		want += s.seconds
	}
	for i, s := range steps {
		for done := int64(0); done < s.units; done += 1 + s.units/50 {
			want := want - s.seconds*float64(done)/float64(s.units)
			got := TimeLeftOf(s.status(st, done), time.Time{}).Job
			if got < want/2 || got > 2*want {
				t.Errorf("%s, step %d, unit %d: got %.0f seconds, want about %.0f", name, i, done, got, want)
			}
			worst = max(worst, got/want, want/got)
		}
		want -= s.seconds
	}
	t.Logf("%s: wrong by a factor of at most %.2f with %+v", name, worst, st.Prepared.Work)
}

func TestUnknownTimeLeftIsAbsent(t *testing.T) {
	step := timedStep{phase: payload.PhaseBank, units: 10, seconds: 100, picked: 1}
	for name, test := range map[string]struct {
		change func(*payload.Status)
		want   string
	}{
		"no pace":        {func(st *payload.Status) { st.Pending[0].UnitSeconds = 0 }, `{}`},
		"no worker":      {func(st *payload.Status) { st.Pending[0].Running = false }, `{}`},
		"paused":         {func(st *payload.Status) { st.Paused = true }, `{}`},
		"no proportions": {func(st *payload.Status) { st.Prepared.Work = payload.Work{} }, `{"step_seconds_left": 45}`},
		"a search ahead": {func(st *payload.Status) { st.Quick = false }, `{"step_seconds_left": 45, "file_seconds_left": 55}`},
	} {
		st := step.status(quickRun(10, payload.Work{Window: 1, Blocks: 50}), 5)
		test.change(&st)
		got, err := json.Marshal(TimeLeftOf(st, time.Time{}))
		require.NoError(t, err)
		require.JSONEq(t, test.want, string(got), name)
	}
}

func TestCountdownBridgesShortGaps(t *testing.T) {
	var c countdown
	now := time.Unix(0, 0)
	c.update(TimeLeft{Job: 40}, now)
	c.update(TimeLeft{}, now.Add(10*time.Second))
	require.Equal(t, " 30s left", c.text(now.Add(10*time.Second)))
	require.Empty(t, c.text(now.Add(25*time.Second)))
}
