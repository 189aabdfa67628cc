package evalworker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// byScript returns the folder of a run that goes by the number "early" of a script, and the script.
// The script gets the config, the part and a file in which it notes its calls.
func byScript(t *testing.T, change func(*jobs.Run)) (folder, script string) {
	if runtime.GOOS == "windows" {
		t.Skip("needs sh")
	}
	script = filepath.Join(t.TempDir(), "score it.sh")
	return runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		j.Fitness, j.FitnessCommand, j.Budget = "max:early", fmt.Sprintf("sh '%s' {config} {part} '%[1]s.calls'", script), 0
		j.Offspring, j.Generations = 6, 4
		change(j)
	}), script
}

// early prints the sum of the bits of the second block, which prices like least.
const early = `echo "$2 $(cksum < "$1")" >> "$3"
awk -F'rtn-' '/layers.1/ { n += $2 } END { print "{\"early\": " n + 0 ", \"lines\": " NR "}" }' "$1"
`

func TestFitnessCommand(t *testing.T) {
	folder, script := byScript(t, func(*jobs.Run) {})
	runtest.WriteFile(t, script, []byte("echo no such harness >&2; exit 3"))
	_, err := RunLocal(t.Context(), folder, 0, Options{}, nil)
	require.ErrorContains(t, err, `exit status 3; its last line was "no such harness"`)

	runtest.WriteFile(t, script, []byte("[ $2 = search ] || exit 4\n"+early))
	_, err = RunLocal(t.Context(), folder, 0, Options{Slots: 2}, nil)
	require.ErrorContains(t, err, "final models could be measured")

	runtest.WriteFile(t, script, []byte(early))
	runtest.Run(t, folder, Options{})
	f, err := front.Read(folder)
	require.NoError(t, err)
	require.Zero(t, f.Failed, "the mended command measures the same candidates again")
	best, _ := f.Best()
	first := f.Baselines[slices.IndexFunc(f.Baselines, func(b front.Baseline) bool { return slices.Contains(b.Kinds, results.RoleFirst) })]
	require.Greater(t, best.HeldOut.Numbers["early"], first.HeldOut.Numbers["early"])
	require.Equal(t, first.HeldOut.Numbers, first.Search.Numbers, "the search begins with it")
	require.Contains(t, f.Dense.Numbers, "lines")
	for _, e := range evaluationsOf(t, folder) {
		require.LessOrEqual(t, e.Numbers["early"], best.HeldOut.Numbers["early"])
	}

	calls := strings.Split(string(runtest.ReadFile(t, script+".calls")), "\n")
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(calls))), len(calls), "a parent is looked up")
	require.True(t, strings.HasPrefix(calls[0], "search ") && strings.HasPrefix(calls[len(calls)-2], "held-out "), calls)
}

func TestFitnessCommandCostsOneCandidate(t *testing.T) {
	folder, script := byScript(t, func(j *jobs.Run) { j.Generations, j.FitnessLimit = 1, 2*time.Second })
	runtest.WriteFile(t, script, []byte(`echo >> "$3.n"; case $(wc -l < "$3.n") in *12|*13) ;; *2) exec sleep 60;; *3) echo nonsense; exit;; esac`+"\n"+early))
	runtest.Run(t, folder, Options{})
	f := runtest.DecodeFront(t, folder)
	require.Equal(t, 2, f.Failed)
	require.Regexp(t, `^candidate [0-9a-f]{12}: sh had no result after 2s$`, f.Failures[0])
	require.Contains(t, f.Failures[1], `sh printed no JSON object or Python dict; its last line was "nonsense"`)
}

// TestCommandMustBeAllowed calls the activity as anybody can who reaches a worker's server.
func TestCommandMustBeAllowed(t *testing.T) {
	folder, script := byScript(t, func(*jobs.Run) {})
	runtest.WriteFile(t, script, []byte(early))
	w := NewWorkbench(Options{Commands: map[string]string{"other": "sh " + script}})
	defer func() { require.NoError(t, w.Close()) }()
	_, err := w.Run(t.Context(), payload.RunInput{Folder: folder, Budget: 1000}, nil)
	require.ErrorContains(t, err, "this process may not run")
	require.NoFileExists(t, script+".calls")
}

func evaluationsOf(t *testing.T, folder string) (all []results.Evaluation) {
	for line := range bytes.Lines(runtest.ReadFile(t, filepath.Join(folder, jobdir.Evaluations))) {
		all = append(all, results.Evaluation{})
		require.NoError(t, json.Unmarshal(line, &all[len(all)-1]))
	}
	return all
}

// TestFitnessDecides checks that the parent of the next generation is the best by the job's fitness,
// and that KL would have chosen another at least once.
func TestFitnessDecides(t *testing.T) {
	var questions strings.Builder
	for i := range 13 {
		fmt.Fprintf(&questions, `{"question": "%d?", "choices": ["a%[1]d", "b", "cc"], "answer": %d}`+"\n", 7*i, i%3)
	}
	task := filepath.Join(t.TempDir(), "task.jsonl")
	require.NoError(t, os.WriteFile(task, []byte(questions.String()), 0o644))
	for _, fitness := range []string{"perplexity", "error"} {
		folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
			j.Fitness, j.Task, j.Offspring, j.Generations, j.Target = fitness, task, 6, 3, "bpw=4.5"
			if fitness != "error" {
				j.Survivors, j.StageTokens = []int{1}, []int{16}
			}
		})
		runtest.Run(t, folder, Options{})
		r, err := rundir.OpenSearch(folder)
		require.NoError(t, err)
		part, err := r.Windows(rundir.PartSearch)
		require.NoError(t, err)
		differs := false
		for step := range runtest.DecodeFront(t, folder).Steps {
			o, st, err := r.OptimizerAfter(step, part)
			require.NoError(t, err)
			parent := st.Evaluations[slices.IndexFunc(st.Scored, func(s rundir.ScoredTrial) bool { return s.Candidate.Equal(o.Progress().Incumbents[0]) })]
			least, ok := r.Job.Goal().Loss(parent.Scores, parent.Numbers)
			require.True(t, ok)
			for _, e := range st.Evaluations {
				loss, _ := r.Job.Goal().Loss(e.Scores, e.Numbers)
				require.GreaterOrEqual(t, loss, least, fitness)
				differs = differs || e.KL < parent.KL
			}
		}
		require.True(t, differs, fitness)
		if fitness == "error" {
			searched, err := score.Questions(r, rundir.PartSearch)
			require.NoError(t, err)
			held, err := score.Questions(r, rundir.PartHeldOut)
			require.NoError(t, err)
			require.Len(t, searched, 7)
			require.NotContains(t, searched, held[0])
			require.Equal(t, 6, runtest.DecodeFront(t, folder).Dense.Task.Questions)
		}
	}
}

// TestAnswer asks for a candidate whose levels a search by prices has not built, and for the one that
// the run has measured.
func TestAnswer(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		runtest.Deployable(j)
		j.Target, j.Types, j.QuantMethod, j.Budget = "bpw=8.5", []string{"q8_0", "q5_0", "q4_0"}, jobs.QuantCD, 1
	})
	runtest.Run(t, folder, Options{})
	r, err := rundir.Open(folder)
	require.NoError(t, err)
	first, err := r.ReadAsk(jobdir.First)
	require.NoError(t, err)
	known, err := json.Marshal(map[string]any{"levels": []int(first.Trials[0].Candidate), "part": "held-out"})
	require.NoError(t, err)
	coarse, err := json.Marshal(map[string]any{"levels": slices.Repeat([]int{2}, len(r.Space.Units)), "windows": []int{0}})
	require.NoError(t, err)

	w := NewWorkbench(Options{})
	defer func() { require.NoError(t, w.Close()) }()
	var out bytes.Buffer
	require.NoError(t, w.Answer(t.Context(), folder, strings.NewReader(fmt.Sprintf("%s\n\n{\"levels\": []}\n%s", coarse, known)), &out))
	lines := strings.Split(out.String(), "\n")
	require.Len(t, lines, 5)
	require.Contains(t, lines[0], `"units":[{"name":`)
	require.Contains(t, lines[2], `{"error":`)
	var low, high oracleAnswer
	require.NoError(t, json.Unmarshal([]byte(lines[1]), &low))
	require.NoError(t, json.Unmarshal([]byte(lines[3]), &high))
	require.Equal(t, bestOf(t, folder).HeldOut.KL.Value, high.KL)
	require.Greater(t, low.KL, 10*high.KL)
	require.EqualValues(t, 31, low.Tokens)
}
