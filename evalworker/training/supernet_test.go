package training

import (
	"bytes"
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/sparseft"
)

// subnets makes the folder of a run whose space has the sub-blocks of the tiny model.
func subnets(t testing.TB) string {
	t.Helper()
	ck, err := model.Open(modeltest.Folder(t))
	if err != nil {
		t.Fatal(err)
	}
	defer ck.Close()
	digest, err := ck.Digest()
	if err != nil {
		t.Fatal(err)
	}
	space, table := search.Space{Kind: search.Width}, search.Table{}
	for i, name := range ck.Config().SubBlocks() {
		u := search.Unit{Name: name, Params: 1000, Levels: []search.Choice{{Name: search.LevelDense, Bytes: 2000}, {Name: search.LevelDrop}}}
		half := "groups-1"
		if model.IsMLP(name) {
			half = "width-16"
		}
		u.Levels = []search.Choice{u.Levels[0], {Name: half, Bytes: 1000}, u.Levels[1]}
		costs := []float64{0, 0.5, float64(i + 1)}
		space.Units = append(space.Units, u)
		table.AddMeasured(costs)
	}
	folder := t.TempDir()
	for name, v := range map[string]any{jobdir.Space: space, jobdir.Costs: table, jobdir.Prepared: map[string]string{"model": digest}} {
		writeFile(t, filepath.Join(folder, name), durable.EncodeJSON(v))
	}
	return folder
}

// supernetFolder makes the folder of a training of subnetworks.
func supernetFolder(t testing.TB, change func(*jobs.Training)) string {
	t.Helper()
	of := subnets(t)
	return trainingtest.Folder(t, func(j *jobs.Training) {
		j.Config, j.Subnets, j.Method, j.Density, j.Accumulation, j.Steps, j.Objective = "", of, "full", 0, 1, 30, jobs.ObjectiveKL
		if change != nil {
			change(j)
		}
	})
}

// TestSupernet checks that training makes the smallest subnetwork better and hardly changes the
// whole model, and that an interrupted training gives the same bytes.
func TestSupernet(t *testing.T) {
	folder := supernetFolder(t, nil)
	pool := evaluator.NewPool(evaluator.Options{Threads: 1})
	defer pool.Close()
	score := func() (kl [2]float64) { // with the weights of the last checkpoint
		tr, err := open(t.Context(), pool, folder)
		if err != nil {
			t.Fatal(err)
		}
		defer tr.close()
		trainer, _, err := tr.restore()
		if err != nil {
			t.Fatal(err)
		}
		_, whole := tr.workingWeights(trainer)
		teacher, err := tr.slot.Teach(t.Context(), tr.heldOut.tokens, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		for i, c := range []search.Candidate{tr.supernet.Largest(), tr.supernet.Smallest()} {
			v, _, err := tr.subnetwork(c, whole)
			if err != nil {
				t.Fatal(err)
			}
			value, err := tr.slot.Gradient(t.Context(), tr.heldOut.tokens, v, tr.loss(tr.heldOut, teacher), func(string) bool { return false }, nil)
			if err != nil {
				t.Fatal(err)
			}
			kl[i] = value.KL / float64(value.Counted)
		}
		return kl
	}
	before := score()
	out := train(t, folder, 1)
	after := score()
	if after[1] > 0.9*before[1] || after[0] > 0.1*before[1] || before[0] != 0 {
		t.Errorf("KL of the whole and of the smallest: %v before, %v after", before, after)
	}
	if want := int64(30 * 2 * 16); out.Tokens != want {
		t.Errorf("%d tokens, want %d: each counts once", out.Tokens, want)
	}
	again := train(t, supernetFolder(t, nil), 2, 7, 20)
	if !bytes.Equal(readFile(t, out.Delta), readFile(t, again.Delta)) {
		t.Error("an interrupted training gives other weights")
	}
}

// TestSupernetMethods trains subnetworks with sparse and low-rank changes.
func TestSupernetMethods(t *testing.T) {
	for _, method := range []string{"spiel-ag", "lora"} {
		out := train(t, supernetFolder(t, func(j *jobs.Training) { j.Method, j.Density, j.Steps = method, 0.1, 12 }), 1)
		if out.Steps != 12 {
			t.Errorf("%s: %+v", method, out)
		}
	}
}

func TestSupernetRejects(t *testing.T) {
	other := subnets(t)
	writeFile(t, filepath.Join(other, jobdir.Prepared), []byte(`{"model": "another"}`))
	for want, of := range map[string]string{"is a run of another model": other, "want the directory of a run": t.TempDir()} {
		folder := supernetFolder(t, func(j *jobs.Training) { j.Subnets = of })
		pool := evaluator.NewPool(evaluator.Options{})
		if _, err := open(context.Background(), pool, folder); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one with %q", err, want)
		}
		pool.Close()
	}
}

// dense is a gradient in memory.
type dense struct {
	sparseft.Dense
	rows int
	evaluator.Gradient
}

func (d dense) Rows(dst []float32, from, to int)  { d.Dense.Rows(dst, from, to) }
func (d dense) At(dst []float32, indices []int32) { d.Dense.At(dst, indices) }

func (d dense) Left(dst, u []float32, k int) {
	clear(dst[:k*d.Cols])
	for i := range k {
		for r := range d.rows {
			for c := range d.Cols {
				dst[i*d.Cols+c] += u[i*d.rows+r] * d.Data[r*d.Cols+c]
			}
		}
	}
}

func (d dense) Right(dst, v []float32, k int) {
	clear(dst[:k*d.rows])
	for i := range k {
		for r := range d.rows {
			for c := range d.Cols {
				dst[i*d.rows+r] += v[i*d.Cols+c] * d.Data[r*d.Cols+c]
			}
		}
	}
}

// TestWiden compares the widened gradient of a part with a gradient of the whole module that is
// zero outside.
func TestWiden(t *testing.T) {
	const rows, cols, k = 7, 6, 2
	rng := rand.New(rand.NewPCG(1, 2))
	for _, columns := range []bool{false, true} {
		c := cut{index: []int{1, 2, 5}, columns: columns}
		whole := dense{Dense: sparseft.Dense{Data: make([]float32, rows*cols), Cols: cols}, rows: rows}
		part := dense{Dense: sparseft.Dense{Cols: cols}, rows: len(c.index)}
		if columns {
			part.Cols, part.rows = len(c.index), rows
		}
		for r := range rows {
			for j := range cols {
				inside := r
				if columns {
					inside = j
				}
				if x := float32(rng.IntN(9) + 1); inside == 1 || inside == 2 || inside == 5 {
					whole.Data[r*cols+j] = x
					part.Data = append(part.Data, x)
				}
			}
		}
		got := c.widen(part, rows, cols)
		same := func(what string, f func(g sparseft.Factored, dst []float32)) {
			a, b := make([]float32, 64), make([]float32, 64)
			for i := range a {
				a[i], b[i] = -1, -1
			}
			f(got, a)
			f(whole, b)
			for i := range a {
				if a[i] != b[i] {
					t.Errorf("columns %v, %s: %v, want %v", columns, what, a, b)
					return
				}
			}
		}
		for from := range rows {
			for to := from + 1; to <= rows; to++ {
				same("rows", func(g sparseft.Factored, dst []float32) { g.Rows(dst, from, to) })
			}
		}
		same("at", func(g sparseft.Factored, dst []float32) { g.At(dst, []int32{0, 3, 7, 8, 14, 17, 31, 35, 41}) })
		u := make([]float32, k*max(rows, cols))
		for i := range u {
			u[i] = float32(rng.IntN(5))
		}
		same("left", func(g sparseft.Factored, dst []float32) { g.Left(dst, u, k) })
		same("right", func(g sparseft.Factored, dst []float32) { g.Right(dst, u, k) })
	}
}
