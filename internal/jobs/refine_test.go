package jobs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/paretopress/paretopress/internal/jobs"
)

func TestRefineAndFold(t *testing.T) {
	for _, c := range []struct {
		job                 Run
		refine, fold, error string
	}{
		{job: Run{Target: "size=1GB"}, refine: RefineAuto, fold: FoldAuto},
		{job: Run{Target: "size=1GB", Refine: "64k", Fold: FoldNone}, refine: "64000", fold: FoldNone},
		{job: Run{}, fold: FoldAuto},
		{job: Run{Target: "size=1GB", Rotate: true}, refine: RefineAuto, fold: FoldNone},
		{job: Run{Target: "size=1GB", Rotate: true, QuantMethod: QuantRTN}, error: "--rotate: rotation needs GGUF output"},
		{job: Run{Target: "size=1GB", Rotate: true, Heal: HealBest}, error: "cannot be healed"},
		{job: Run{Target: "size=1GB", Heal: HealBest}, fold: FoldAuto},
		{job: Run{Target: "size=1GB", QuantMethod: QuantRTN}},
		{job: Run{Space: SpaceSparsity, Target: "sparsity=0.5"}, refine: RefineAuto},
		{job: Run{Space: SpaceDrop, Target: "drop=0.25"}},
		{job: Run{Refine: RefineAuto}, error: "--refine: refinement needs a target size"},
		{job: Run{Target: "size=1GB", Refine: "100"}, error: "from 512 to 1M"},
		{job: Run{Target: "size=1GB", Refine: "yes"}, error: "such as 64k"},
		{job: Run{Target: "size=1GB", Refine: "16k", Heal: HealBest}, error: "cannot be combined with --heal"},
		{job: Run{Target: "size=1GB", Fold: "all"}, error: "--fold"},
		{job: Run{Space: SpaceDrop, Target: "drop=0.25", Fold: FoldAuto}, error: "--fold: folding needs GGUF output"},
	} {
		j := c.job
		j.Model = "m.gguf"
		if j.Space == "" {
			j.SetFiles([]string{"model"})
		}
		if j.SetNew(true); c.error != "" {
			require.ErrorContains(t, j.Validate(), c.error)
			continue
		}
		require.NoError(t, j.Validate())
		require.Equal(t, []string{c.refine, c.fold}, []string{j.Refine, j.Fold}, "%+v", c.job)
	}
}

func TestRotateInCommandLine(t *testing.T) {
	line, err := Run{Rotate: true, Refine: RefineAuto}.CommandLine()
	require.NoError(t, err)
	require.Contains(t, line, " --rotate --refine auto")
}

// TestEarlier checks that a command finds the runs that it began before it refined and folded,
// unless it now asks for something else.
func TestEarlier(t *testing.T) {
	j := Run{Model: "m.gguf", Target: "size=1GB"}
	j.SetNew(true)
	released := j
	released.Refine, released.Fold = "", ""
	require.Contains(t, j.Earlier(), released)
	j.Refine = "64000"
	require.Empty(t, j.Earlier())
}
