package importer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/space"
)

// TestRun searches imported levels alone and beside ours, which are then refined. The file has the
// imported tensors as they came, and none of those that are worse than another of their size.
// Whether refinement improves random weights is a matter of chance, and with these tokens it does.
func TestRun(t *testing.T) {
	path, banks := modeltest.Folder(t), t.TempDir()
	ck := openModel(t, path)
	files := map[string]string{
		"import-a.Q8_0-q8_0": theirGGUF(t, ck, "Q8_0.gguf", packed.Q8_0, 1.001),
		"import-b.Q4_0-q4_0": theirGGUF(t, ck, "Q4_0.gguf", packed.Q4_0, 1.001),
	}
	importAs(t, ck, banks, "a", theirGGUF(t, ck, "bad.gguf", packed.Q8_0, 2), files["import-a.Q8_0-q8_0"])
	importAs(t, ck, banks, "b", files["import-b.Q4_0-q4_0"])
	for _, only := range []bool{true, false} {
		folder := runtest.NewFolder(t, path, func(j *jobs.Run) {
			*j = jobs.Run{Model: path, Text: j.Text, SeqLen: 16, CalibrationTokens: 304, Budget: 200, Bank: banks,
				Deployable: jobs.DeployableGGUF, Target: "bpw=6.5", Imports: []string{"a", "b"}, ImportOnly: only}
			if !only {
				j.Types = []string{"q4_0"}
			}
			j.SetNew(false)
		})
		job, err := jobs.ReadRun(folder)
		require.NoError(t, err)
		w := evalworker.NewWorkbench(evaluator.Options{})
		_, err = w.Run(t.Context(), evalworker.RunInput(folder, "", job), nil)
		require.NoError(t, w.Close())
		require.NoError(t, err)
		p, err := score.FindPoint(folder, "best")
		require.NoError(t, err)
		require.Equal(t, !only, p.Refining != nil)
		levels, err := evaluator.ReadNames(filepath.Join(folder, p.Config), ck.Config(), nil)
		require.NoError(t, err)
		written, used := tensorsOf(t, filepath.Join(folder, job.Files()[0].Name)), map[string]bool{}
		for _, m := range ck.Config().Matrices() {
			name := levels[m.Name].String()
			require.NotContains(t, name, "bad")
			if levels[m.Name].Imported() {
				require.True(t, written[m.Tensor] == tensorsOf(t, files[name])[m.Tensor], m.Name)
			}
			used[name] = true
		}
		require.True(t, used["import-a.Q8_0-q8_0"], used)
		require.Equal(t, !only, used["cd-q4_0"], used)
	}
}

// TestSpace checks which levels a matrix gets, and that a job keeps to the imports that it names.
func TestSpace(t *testing.T) {
	ck, banks := openModel(t, modeltest.Folder(t)), t.TempDir()
	theirs := theirGGUF(t, ck, "Q4_0.gguf", packed.Q4_0, 1.02)
	pinned := "a@" + importAs(t, ck, banks, "a", theirs).Header().ID()[:12]
	importAs(t, ck, banks, "same", theirs)
	job := jobs.Run{Bank: banks, Deployable: jobs.DeployableGGUF, Types: []string{"q8_0", "q4_0"}, Imports: []string{pinned, "same"}}
	job.SetDefaults()
	for method, want := range map[string]string{
		jobs.MethodGuided:   "gptq-q8_0 import-a.Q4_0-q4_0 gptq-q4_0",
		jobs.MethodEvoPress: "gptq-q8_0 import-a.Q4_0-q4_0",
	} {
		job.Method = method
		s, _, err := space.Of(ck, job)
		require.NoError(t, err)
		var names []string
		for _, l := range s.Units[1].Levels {
			names = append(names, l.Name)
		}
		require.Equal(t, want, strings.Join(names, " "))
	}

	_, _, err := space.Of(openModel(t, modeltest.FolderWithHugeInputs(t)), job)
	require.ErrorContains(t, err, "belongs to another model")
	require.NoError(t, os.RemoveAll(filepath.Join(banks, "a")))
	_, _, err = space.Of(ck, job)
	require.ErrorContains(t, err, "has no import a")
	importAs(t, ck, banks, "a", theirGGUF(t, ck, "Q4_0.gguf", packed.Q4_0, 1))
	_, _, err = space.Of(ck, job)
	require.ErrorContains(t, err, "imported from different files")
}
