package compare

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/pairing"
)

// scored returns a file that misses the first questions of two tasks, with a KL for each window.
func scored(name string, bytes int64, missed int, kl ...float64) Scored {
	answers := make([]int, 100)
	copy(answers, slices.Repeat([]int{1}, missed))
	f := &score.File{Result: score.Result{FileBytes: bytes, Windows: len(kl)}, Answers: [][]int{answers, answers}}
	for _, value := range kl {
		w := evaluator.WindowScore{Tokens: 1}
		w.KL = value
		score.AddWindows(&f.PerWindow, []evaluator.WindowScore{w})
		f.KL = new(f.PerWindow.Means().KL)
	}
	return Scored{Name: name, Path: name, File: f}
}

func compared(files ...Scored) Result {
	questions := slices.Repeat(task.Task{{Choices: make([]task.Choice, 2)}}, 100)
	return New("text", []Task{{"x", questions}, {"y", questions}}, scored("original", 1000, 0), files)
}

// The intervals are those of SciPy's ttest_rel(a, b).confidence_interval().
func TestPairedIntervals(t *testing.T) {
	p := compared(scored("a", 100, 10, 1, 5, 9), scored("b", 100, 20, 2, 7, 12)).Pairs[0]
	for _, test := range []struct {
		got  Estimate
		want []float64
	}{
		{*p.KL, []float64{-2, -4.48414, 0.48414}},
		{p.Tasks[0].Difference, []float64{0.1, 0.04017, 0.15983}},
		{p.Tasks[2].Difference, []float64{0.1, 0.05806, 0.14194}},
	} {
		require.InDeltaSlice(t, test.want, []float64{test.got.Value, test.got.Low, test.got.High}, 1e-5)
	}
}

func TestVerdicts(t *testing.T) {
	for _, test := range []struct {
		b            Scored
		kl, accuracy string
	}{
		{scored("b", 100, 20, 3, 6), "a is better", "a is better"},
		{scored("b", 100, 0, 1, 4), "b is better", "b is better"},
		{scored("b", 100, 11, 1, 7), tooFew, "within the noise"},
		{scored("b", 100, 15, 2, 5), tooFew, tooFew},
	} {
		rows := compared(scored("a", 100, 10, 2, 5), test.b).Page().Tables[2].Rows
		require.Equal(t, []string{test.kl, test.accuracy}, []string{rows[0][3], rows[1][3]})
	}
}

func TestNotesOnKLDivergence(t *testing.T) {
	for _, test := range []struct {
		a, b    []float64
		verdict string
		notes   []string
	}{
		{[]float64{1, 3}, []float64{4, 6}, "a is better", []string{"b has 2.50 times the KL divergence of a."}},
		{[]float64{4, 6}, []float64{1, 3}, "b is better", []string{"a has 2.50 times the KL divergence of b."}},
		{[]float64{0, 0}, []float64{1, 1}, "a is better", nil},
		{[]float64{1, 1}, []float64{4, 6}, tooFew, []string{"Use at least 8 windows of text (--max-seqs) to compare KL divergences."}},
		{slices.Repeat([]float64{1, 2}, 4), slices.Repeat([]float64{2, 1}, 4), "within the noise", nil},
	} {
		table := compared(scored("a", 100, 0, test.a...), scored("b", 100, 0, test.b...)).Page().Tables[2]
		require.Equal(t, test.verdict, table.Rows[0][3])
		require.Equal(t, test.notes, table.Notes)
	}
}

// By the rule of three, 100 equal answers leave room for a difference of about 3 points.
func TestEqualAnswersDoNotProveEqualAccuracy(t *testing.T) {
	d := compared(scored("a", 100, 0, 1)).Files[0].Tasks[0].Difference
	require.InDeltaSlice(t, []float64{-0.03, 0.03}, []float64{d.Low, d.High}, 0.001)
}

func TestTablesPairFilesOfNearestSize(t *testing.T) {
	r := compared(scored("a", 100, 0, 1), scored("b", 190, 0, 1), scored("c", 100, 0, 1), scored("d", 200, 0, 1))
	var titles []string
	for _, table := range r.Page().Tables[2:] {
		titles = append(titles, table.Title)
	}
	require.Equal(t, []string{"a (same size) compared with c", "b (5.0% smaller) compared with d"}, titles)
	require.Len(t, r.Pairs, 6)
}

func TestUnmeasuredValuesAreAbsent(t *testing.T) {
	broken := scored("b", 100, 0, 1)
	broken.Err = fault.NotFinite("overflow")
	r := compared(scored("a", 100, 0, 1), broken)
	data, err := json.Marshal([]any{r.Files[0].KL, r.Files[1], r.Pairs})
	require.NoError(t, err)
	require.JSONEq(t, `[{"value": 1}, {"name": "b", "path": "b", "bytes": 100, "error": "overflow"}, []]`, string(data))
}

func TestDifferentTokenizerIsNamedOnThePageAndInJSON(t *testing.T) {
	theirs := scored("theirs", 100, 0, 0.1, 0.2)
	theirs.Tokenizer = &pairing.Report{Differences: []pairing.Difference{{Kind: pairing.KindAddBOS, Text: "it adds no BOS token"}}}
	r := compared(scored("ours", 100, 0, 0.2, 0.3), theirs)
	var page strings.Builder
	require.NoError(t, r.Page().WriteHTML(&page))
	for _, want := range []string{"theirs (different tokenizer)</td>", "theirs: it adds no BOS token.", "compares only the weights"} {
		require.Contains(t, page.String(), want)
	}
	data, err := json.Marshal(r.Files[1])
	require.NoError(t, err)
	require.Contains(t, string(data), `"differences":[{"kind":"add-bos","text":"it adds no BOS token"}]`)
}
