package evalworker

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
)

// TestReleasedRuns: a run that a released version has prepared goes on in the arithmetic that it
// began with. testdata/released has what commit 4586414 wrote to prepared.json, and the digests are
// those of the fronts that it found.
func TestReleasedRuns(t *testing.T) {
	defer func(n int) { price.SampleRows = n }(price.SampleRows)
	price.SampleRows = 12
	for name, c := range map[string]struct {
		front  string
		change func(*jobs.Run)
	}{
		"guided":   {"a6bc89934f0d5f5b", func(j *jobs.Run) { j.Method, j.QuantMethod, j.Target = jobs.MethodGuided, "cd", "bpw=4" }},
		"evopress": {"be41ba3aaecc2bd5", func(j *jobs.Run) { j.QuantMethod, j.Target = "gptq", "bpw=4" }},
		"sparsity": {"18893c13401626d8", func(j *jobs.Run) { j.Space, j.Target = jobs.SpaceSparsity, "sparsity=0.5" }},
	} {
		t.Run(name, func(t *testing.T) {
			tiny := modeltest.Folder(t)
			front := func(before []byte) string {
				folder := runtest.NewFolder(t, tiny, c.change)
				if before != nil {
					runtest.WriteFile(t, filepath.Join(folder, jobdir.Prepared), before)
				}
				runtest.Run(t, folder, Options{})
				p, err := rundir.ReadPrepared(folder)
				if err != nil || (p.Edition() == level.FirstEdition) != (before != nil) {
					t.Errorf("edition %d, %v", p.Edition(), err)
				}
				return durable.Digest(runtest.ReadFile(t, filepath.Join(folder, jobdir.Front)))[:16]
			}
			before, err := os.ReadFile(filepath.Join("testdata", "released", name+".json"))
			if err != nil {
				t.Fatal(err)
			}
			if got := front(before); got != c.front {
				t.Errorf("another front than the released version's: %s", got)
			}
			if front(nil) == c.front {
				t.Error("a new run has the front of the released version")
			}
		})
	}
}

// wideFFN is an MLP size whose inputs get a low rank in the third edition.
const wideFFN = 4352

// TestReleasedWideRun is like TestReleasedRuns for a run that commit 624e9e46 has prepared. It must
// keep the full Gram matrix of a wide input, whereas a new run stores a small part of that.
func TestReleasedWideRun(t *testing.T) {
	modeltest.Slow(t)
	tiny := modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: wideFFN})
	run := func(before []byte) (front string, inputs int) {
		folder := runtest.NewFolder(t, tiny, func(j *jobs.Run) {
			j.Deployable, j.Target, j.Types = jobs.DeployableGGUF, "bpw=5", []string{"q8_0", "q4_0", "q4_K", "iq3_s"}
			j.Group, j.Bits, j.Method, j.QuantMethod = 0, nil, jobs.MethodGuided, jobs.QuantCD
		})
		if before != nil {
			runtest.WriteFile(t, filepath.Join(folder, jobdir.Prepared), before)
		}
		runtest.Run(t, folder, Options{})
		r, err := rundir.Open(folder)
		require.NoError(t, err)
		inputs = len(runtest.ReadFile(t, filepath.Join(r.BankDir(), "inputs", "000000")))
		return durable.Digest(runtest.ReadFile(t, filepath.Join(folder, jobdir.Front)))[:16], inputs
	}
	front, full := run(runtest.ReadFile(t, filepath.Join("testdata", "released", "wide.json")))
	require.Equal(t, "5e5fd84becdf4e0d", front)
	require.Greater(t, full, wideFFN*wideFFN)
	_, low := run(nil)
	require.Less(t, low, full/10)
}
