package taskjob

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/internal/taskmodel"
	"github.com/paretopress/paretopress/model"
)

func TestTimeBecomesWork(t *testing.T) {
	ck, err := model.OpenAny(jobs.Builtin)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	set, _, err := examples.Read(examples.Source{Path: examples.Builtin})
	require.NoError(t, err)
	timed, err := New("", jobs.Subnets{Time: 10 * time.Minute}, Inputs{Model: ck, Examples: set, Speed: 2e10})
	require.NoError(t, err)
	require.LessOrEqual(t, timed.Takes(), 10*time.Minute)
	require.Greater(t, timed.Takes(), 8*time.Minute)

	printed, err := strconv.ParseFloat(fmt.Sprintf("%.8g", timed.Plan.Goal.Work/TFLOP), 64)
	require.NoError(t, err)
	elsewhere, err := New("", jobs.Subnets{Work: printed}, Inputs{Model: ck, Examples: set, Speed: 7e9})
	require.NoError(t, err)
	require.Equal(t, timed.Plan.Rounds, elsewhere.Plan.Rounds)
}

func TestNeededModels(t *testing.T) {
	rounds := [][]shrink.Stage{{{Name: "a"}, {Name: "b"}}, {{Name: "c", From: []string{"a", "b"}}}}
	j := &Job{Dir: t.TempDir(), Plan: Plan{Rounds: rounds}}
	for _, c := range []struct {
		done string
		loss float64
		want []string
	}{
		{"a", 2, []string{baseFile, "stages/a/model.gguf", "stages/b/model.gguf"}},
		{"b", 1, []string{"stages/b/model.gguf"}},
		{"c", 1, nil},
	} {
		require.NoError(t, j.writeJSON(inStage(c.done, resultFile), shrink.Result{Loss: c.loss}))
		require.Equal(t, c.want, slices.Sorted(maps.Keys(j.neededModels())), "after stage %s", c.done)
	}
}

func TestLongAnswersGetEnoughWork(t *testing.T) {
	ck, err := model.OpenAny(jobs.Builtin)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	j := &Job{Dir: t.TempDir(), Plan: Plan{Provisional: true, Goal: shrink.Goal{Work: TFLOP}}}
	long := taskmodel.Summary{Vocab: 512, Examples: 1000, Tokens: 500}
	require.NoError(t, j.completePlan(ck.Config(), long, &examples.Set{}))
	require.Greater(t, j.Plan.Work(), TFLOP)
}
