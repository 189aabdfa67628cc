package evalworker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// sampleJobs are runs that together use every kind of level and both search methods.
var sampleJobs = map[string]func(*jobs.Run){
	"rtn":       nil,
	"gptq":      func(j *jobs.Run) { j.QuantMethod, j.Budget = "gptq", 1500 },
	"sparsegpt": func(j *jobs.Run) { j.Space, j.Target, j.Budget = jobs.SpaceSparsity, "sparsity=0.5", 1500 },
	"drop":      func(j *jobs.Run) { j.Space, j.Target = jobs.SpaceDrop, "drop=0.5" },
	"front":     func(j *jobs.Run) { j.Target, j.Method = "", jobs.MethodRandom },

	"guided":       func(j *jobs.Run) { j.Method, j.QuantMethod = jobs.MethodGuided, "gptq" },
	"guided front": func(j *jobs.Run) { j.Method, j.Target, j.Budget = jobs.MethodGuided, "", 20000 },
	"nsga2":        func(j *jobs.Run) { j.Method, j.Target = jobs.MethodNSGA2, "" },
	"guided drop":  func(j *jobs.Run) { j.Method, j.Space, j.Target = jobs.MethodGuided, jobs.SpaceDrop, "drop=0.5" },
}

// steps runs the activities of a run until it is done. It calls bench for the workbench of each
// activity and evaluate for the batches of each ask, so that a test can vary them.
func steps(t *testing.T, folder string, bench func() *Workbench, evaluate func(ask string, batches [][2]int)) {
	t.Helper()
	ctx := context.Background()
	p, err := bench().Prepare(ctx, payload.PrepareInput{Folder: folder}, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	build := func(ranges [][2]int, in payload.BuildLevelsInput) {
		t.Helper()
		for _, r := range ranges {
			in.Folder, in.From, in.To = folder, r[0], r[1]
			if _, err := bench().BuildLevels(ctx, in, runtest.Quiet); err != nil {
				t.Fatal(err)
			}
		}
	}
	build(p.Ranges, payload.BuildLevelsInput{})
	build(p.Samples, payload.BuildLevelsInput{Samples: true})
	for _, r := range p.Costs {
		if _, err := bench().MeasureCosts(ctx, payload.MeasureCostsInput{Folder: folder, From: r[0], To: r[1]}, runtest.Quiet); err != nil {
			t.Fatal(err)
		}
	}
	job, err := jobs.ReadRun(folder)
	if err != nil {
		t.Fatal(err)
	}
	if p.Picks {
		first, err := bench().Pick(ctx, payload.PickInput{Folder: folder}, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		build(first.Build, payload.BuildLevelsInput{Ask: first.Ask})
	}
	at := max(p.Step-1, -1)
	for {
		adv, err := bench().Advance(ctx, payload.AdvanceInput{Folder: folder, Step: at, Budget: job.Budget}, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		if adv.Done {
			break
		}
		build(adv.Build, payload.BuildLevelsInput{Ask: adv.Ask})
		evaluate(adv.Ask, adv.Batches)
		at = adv.Step
	}
	fin, err := bench().Finalists(ctx, payload.FinalistsInput{Folder: folder, Step: at}, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	build(fin.Build, payload.BuildLevelsInput{Ask: fin.Ask})
	evaluate(fin.Ask, fin.Batches)
	if _, err := bench().Report(ctx, payload.ReportInput{Folder: folder, Step: at}, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
}

// TestSameFront checks that a run gives the same bytes, however its activities are executed.
func TestSameFront(t *testing.T) {
	model := modeltest.Folder(t)
	for name, change := range sampleJobs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first := runtest.NewFolder(t, model, change)
			runtest.Run(t, first, Options{})
			want := derived(t, first)
			if f := runtest.DecodeFront(t, first); len(f.Points) == 0 || f.Points[0].HeldOut == nil || f.Tokens == 0 || f.Dense == nil {
				t.Fatalf("the run shows nothing: %+v", f)
			}

			t.Run("again", func(t *testing.T) {
				runtest.Run(t, first, Options{})
				same(t, "run again in its folder", derived(t, first), want)
			})
			t.Run("two slots", func(t *testing.T) {
				folder := runtest.NewFolder(t, model, func(j *jobs.Run) {
					if change != nil {
						change(j)
					}
					j.Workers = 2
				})
				runtest.Run(t, folder, Options{Slots: 2, Threads: 2})
				same(t, "two slots", derived(t, folder), want)
			})
			t.Run("forgetful", func(t *testing.T) {
				modeltest.Slow(t)
				// Each activity has a new workbench and runs twice. Batches have one candidate and
				// run in reverse order. The cache holds one window of the dense model's
				// predictions.
				folder := runtest.NewFolder(t, model, change)
				var old *Workbench
				bench := func() *Workbench {
					if old != nil {
						old.Close()
					}
					old = NewWorkbench(Options{Threads: 1, Cache: -1, Teachers: 1})
					return old
				}
				steps(t, folder, bench, func(ask string, batches [][2]int) {
					for i := batches[len(batches)-1][1] - 1; i >= 0; i-- {
						if i%5 == 0 { // not always, a model takes long to load
							bench()
						}
						for range 2 {
							in := payload.EvaluateInput{Folder: folder, Ask: ask, From: i, To: i + 1}
							if _, err := old.Evaluate(context.Background(), in, runtest.Quiet); err != nil {
								t.Fatal(err)
							}
						}
					}
				})
				old.Close()
				same(t, "forgetful", derived(t, folder), want)
			})
			t.Run("elsewhere", func(t *testing.T) {
				moved := filepath.Join(t.TempDir(), "moved")
				if err := os.CopyFS(moved, os.DirFS(first)); err != nil {
					t.Fatal(err)
				}
				for _, file := range []string{jobdir.Front, jobdir.Evaluations, jobdir.Final} {
					if err := os.Remove(filepath.Join(moved, file)); err != nil {
						t.Fatal(err)
					}
				}
				runtest.Run(t, moved, Options{})
				same(t, "moved", derived(t, moved), want)
			})
		})
	}
}

// TestCrashes makes a run fail at each step of writing each kind of file, at the first and at the
// fourth attempt, and resumes it after each failure.
func TestCrashes(t *testing.T) {
	t.Run("all levels first", func(t *testing.T) {
		crashes(t, func(j *jobs.Run) { j.QuantMethod, j.Budget, j.Bits = "gptq", 1100, []int{3, 4, 5} })
	})
	t.Run("levels on demand", func(t *testing.T) {
		crashes(t, func(j *jobs.Run) {
			j.Method, j.QuantMethod, j.Budget, j.Bits = jobs.MethodGuided, "gptq", 9000, []int{3, 4, 5}
		})
	})
}

func crashes(t *testing.T, change func(*jobs.Run)) {
	model := modeltest.Folder(t)
	calm := runtest.NewFolder(t, model, change)
	runtest.Run(t, calm, Options{})
	folder := runtest.NewFolder(t, model, change)
	fault := errors.New("no space left on device")
	defer func() { durable.InjectFault = nil }()
	seen := map[string]int{}
	durable.InjectFault = func(step, path string) error {
		rel, err := filepath.Rel(folder, path)
		if err != nil {
			return err
		}
		kind := step + " " + strings.Split(filepath.ToSlash(rel), "/")[0]
		seen[kind]++
		if n := seen[kind]; n == 1 || n == 4 {
			return fmt.Errorf("%s: %w", kind, fault)
		}
		return nil
	}
	for {
		_, err := RunLocal(context.Background(), folder, 0, Options{}, nil)
		if err == nil {
			break
		}
		if !errors.Is(err, fault) {
			t.Fatal(err)
		}
	}
	durable.InjectFault = nil
	for _, want := range []string{"write tokens", "link log", "syncdir log", "rename scores", "sync bank", "rename front.json", "rename final.json", "create configs"} {
		if seen[want] == 0 {
			t.Errorf("no crash at %q: %v", want, seen)
		}
	}
	same(t, "after crashes", derived(t, folder), derived(t, calm))
}

// TestInterrupted cancels a run repeatedly, a little later each time.
func TestInterrupted(t *testing.T) {
	model := modeltest.Folder(t)
	calm := runtest.NewFolder(t, model, nil)
	runtest.Run(t, calm, Options{})
	folder := runtest.NewFolder(t, model, nil)
	for n := 1; ; n++ {
		ctx, cancel := context.WithCancel(context.Background())
		left := n * 20
		_, err := RunLocal(ctx, folder, 0, Options{}, func(string, payload.Progress) {
			if left--; left == 0 {
				cancel()
			}
		})
		cancel()
		if err == nil {
			break
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	same(t, "after interruptions", derived(t, folder), derived(t, calm))
}

// TestExtend checks that a run whose budget is raised continues as if it had had that budget from
// the start, and that raising the budget in job.yaml does not make it another run.
func TestExtend(t *testing.T) {
	model := modeltest.Folder(t)
	change := func(budget int64) func(*jobs.Run) { return func(j *jobs.Run) { j.Budget = budget } }
	long := runtest.NewFolder(t, model, change(1500))
	if _, err := RunLocal(context.Background(), long, 3000, Options{}, nil); err != nil {
		t.Fatal(err)
	}
	short := runtest.NewFolder(t, model, change(1500))
	runtest.Run(t, short, Options{})
	before := runtest.DecodeFront(t, short)
	text := strings.Replace(string(runtest.ReadFile(t, filepath.Join(short, jobdir.RunJob))), "budget: 1500", "budget: 3000", 1)
	runtest.WriteFile(t, filepath.Join(short, jobdir.RunJob), []byte(text))
	runtest.Run(t, short, Options{})
	after := runtest.DecodeFront(t, short)
	if before.Tokens > 1500 || after.Tokens <= 1500 || after.Tokens > 3000 || after.Steps <= before.Steps {
		t.Errorf("budget 1500: %d tokens in %d steps; 3000: %d tokens in %d steps", before.Tokens, before.Steps, after.Tokens, after.Steps)
	}
	a, b := derived(t, short), derived(t, long)
	for name := range a { // the shorter run's configs stay
		if strings.HasPrefix(name, jobdir.Configs) {
			delete(a, name)
			delete(b, name)
		}
	}
	same(t, "extended", a, b)
}

// TestPinned checks that a run fails if its inputs change, and names what has changed.
func TestPinned(t *testing.T) {
	model := modeltest.Folder(t)
	replace := func(old, new string) func(t *testing.T, folder string) {
		return func(t *testing.T, folder string) {
			name := filepath.Join(folder, jobdir.RunJob)
			runtest.WriteFile(t, name, []byte(strings.Replace(string(runtest.ReadFile(t, name)), old, new, 1)))
		}
	}
	says := map[string]string{
		"text":        "text.txt has changed since",
		"job":         "seq-len: was 16, now 8",
		"model":       "the model " + model + " has changed since",
		"levels":      "levels of model.layers.0.self_attn.q_proj: was rtn-6b-g16 rtn-5b-g16 rtn-4b-g16 rtn-3b-g16 rtn-2b-g16, now rtn-6b-g16 rtn-5b-g16 rtn-4b-g16 rtn-3b-g16",
		"calibration": "windows to calibrate, search and test on: was 8 10 10, now 4 10 10",
	}
	for name, change := range map[string]func(t *testing.T, folder string){
		"levels":      replace("bits: [2, ", "bits: ["),
		"calibration": replace("calibration-tokens: 128", "calibration-tokens: 64"),
		"text": func(t *testing.T, folder string) {
			runtest.WriteFile(t, filepath.Join(folder, "text.txt"), slices.Concat([]byte("Other "), modeltest.Prose(40*16)))
		},
		"job": replace("seq-len: 16", "seq-len: 8"),
		"model": func(t *testing.T, folder string) {
			name := filepath.Join(model, "config.json")
			old := runtest.ReadFile(t, name)
			t.Cleanup(func() { runtest.WriteFile(t, name, old) })
			runtest.WriteFile(t, name, []byte(strings.Replace(string(old), "10000", "20000", 1)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			folder := runtest.NewFolder(t, model, nil)
			w := NewWorkbench(Options{})
			if _, err := w.Prepare(context.Background(), payload.PrepareInput{Folder: folder}, runtest.Quiet); err != nil {
				t.Fatal(err)
			}
			w.Close()
			change(t, folder)
			w = NewWorkbench(Options{})
			defer w.Close()
			if _, err := w.Prepare(context.Background(), payload.PrepareInput{Folder: folder}, runtest.Quiet); !errors.Is(err, fault.ErrChanged) || !strings.Contains(err.Error(), says[name]) {
				t.Errorf("the %s is another: %v", name, err)
			}
		})
	}
}

// TestSweep checks that Prepare removes temporary files that a crash left behind, and not those
// that are still being written.
func TestSweep(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	old, fresh := filepath.Join(folder, jobdir.Scores, ".tmp-a-1"), filepath.Join(folder, jobdir.Scores, ".tmp-b-2")
	runtest.WriteFile(t, old, nil)
	runtest.WriteFile(t, fresh, nil)
	before := time.Now().Add(-time.Hour)
	if err := os.Chtimes(old, before, before); err != nil {
		t.Fatal(err)
	}
	prepare(t, folder)
	if _, err := os.Stat(old); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a temporary file of an hour ago is there: %v", err)
	}
	if _, err := os.Stat(fresh); err != nil {
		t.Errorf("a temporary file of now is gone: %v", err)
	}
}

// TestLogStands: a run follows the last step of its log, even if it would ask for another one now,
// since its search has another budget or is that of a later version of the program.
func TestLogStands(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	runtest.Run(t, folder, Options{})
	last, err := rundir.LastStep(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{rundir.StepFile(last), jobdir.Final, jobdir.Front} { // as it was before the last step
		if err := os.Remove(filepath.Join(folder, name)); err != nil {
			t.Fatal(err)
		}
	}
	r, err := rundir.Open(folder)
	if err != nil {
		t.Fatal(err)
	}
	st, err := r.ReadStep(last - 1)
	if err != nil {
		t.Fatal(err)
	}
	slices.Reverse(st.Trials)
	name := filepath.Join(folder, rundir.StepFile(last-1))
	runtest.WriteFile(t, name, durable.EncodeJSON(st))
	want := string(runtest.ReadFile(t, name))
	w := NewWorkbench(Options{})
	defer w.Close()
	adv, err := w.Advance(context.Background(), payload.AdvanceInput{Folder: folder, Step: last - 2, Budget: 1}, runtest.Quiet)
	if err != nil || adv.Done || adv.Step != last-1 || adv.Candidates != len(st.Trials) {
		t.Fatalf("%+v, %v", adv, err)
	}
	runtest.Run(t, folder, Options{})
	if got := string(runtest.ReadFile(t, name)); got != want {
		t.Errorf("the log changed:\n%s\nwas\n%s", got, want)
	}
}
