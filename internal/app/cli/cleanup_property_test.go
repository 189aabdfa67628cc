package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// cleanupSeed is the seed that always runs. PARETOPRESS_CLEANUPS=N runs the seeds 1 to N instead.
const cleanupSeed = 1

// TestCleanUpsBreakNoJob starts random jobs of all kinds that build on each other's outputs,
// interrupts some, edits files and cleans up at random. Every job that is left must then resume and
// export, and every edit must still be there. Nothing else may be taken for an edit.
//
// The clean-ups and exports are the real commands. The jobs run in this process, because starting a
// server for each would take most of the time.
func TestCleanUpsBreakNoJob(t *testing.T) {
	modeltest.Slow(t)
	first, last := cleanupSeed, cleanupSeed
	if n, err := strconv.Atoi(os.Getenv("PARETOPRESS_CLEANUPS")); err == nil {
		first, last = 1, n
	}
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			w := newWorld(t, uint64(seed))
			starts := []func(){w.startRun, w.startRun, w.startTraining, w.startTraining, w.startTraining, w.startNAS,
				w.startTask, w.startTask}
			w.rng.Shuffle(len(starts), func(i, j int) { starts[i], starts[j] = starts[j], starts[i] })
			w.startRun()
			for _, start := range starts {
				start()
				w.edit()
				if w.rng.IntN(3) == 0 {
					w.cleanUp()
				}
			}
			for range 4 {
				w.cleanUp()
			}
			w.command("bank", "rm", "--unused")
			for _, job := range slices.Backward(w.jobs) {
				t.Log("resume and export", job.folder)
				require.NoError(t, job.work(t.Context(), func() {}))
				job.export()
			}
			for _, job := range w.jobs {
				w.command("jobs", "rm", "--all", job.folder)
			}
			for path, want := range w.edited {
				got, err := os.ReadFile(path)
				require.NoError(t, err, "an edited file is gone")
				require.Equal(t, want, string(got), path)
			}
		})
	}
}

// world is a data directory with its jobs, and their outputs that later jobs can use.
type world struct {
	t    *testing.T
	rng  *rand.Rand
	data string
	text string
	made int // counts names

	jobs     []*worldJob
	models   []worldModel
	trains   []trainable
	examples []string
	edited   map[string]string // the content of each file, by its path
}

type worldJob struct {
	folder string
	isRun  bool
	done   bool
	work   func(ctx context.Context, progress func()) error // It starts or resumes the job.
	export func()
}

// worldModel is a model. Those of one family have the same tokens, or pruned ones.
type worldModel struct {
	path, family string
	checkpoint   bool // It is not quantized.
}

// trainable is what a training can take from another job.
type trainable struct{ model, config, bank, subnets string }

func newWorld(t *testing.T, seed uint64) *world {
	dir := t.TempDir()
	t.Chdir(dir)
	w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 0)), data: filepath.Join(dir, "data"),
		edited: map[string]string{}}
	plain := modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: 32, Heads: 2, KVHeads: 1, HeadDim: 16, FFN: 64})
	w.write(filepath.Join(plain, "chat_template.jinja"), `{% for m in messages %}{{ m.content }}{% endfor %}`)
	w.models = []worldModel{{modeltest.Multilingual(t, false), "multilingual", true}, {plain, "plain", true}}
	w.text = w.write("text.txt", string(modeltest.Prose(1500)))
	return w
}

func (w *world) name(kind string) string {
	w.made++
	return fmt.Sprint(kind, w.made)
}

func (w *world) write(name, content string) string {
	require.NoError(w.t, os.WriteFile(name, []byte(content), 0o644))
	path, err := filepath.Abs(name)
	require.NoError(w.t, err)
	return path
}

// pickNewer picks an element, and prefers later ones, which are the outputs of jobs.
func pickNewer[T any](w *world, all []T, usable func(T) bool) (picked T, ok bool) {
	all = slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !usable(v) })
	if len(all) == 0 {
		return picked, false
	}
	return all[max(w.rng.IntN(len(all)), w.rng.IntN(len(all)), w.rng.IntN(len(all)))], true
}

// pickModel picks a model that still exists. An empty family stands for any.
func (w *world) pickModel(family string, checkpoint bool) worldModel {
	m, _ := pickNewer(w, w.models, func(m worldModel) bool {
		return catalog.Exists(m.path) && (family == "" || m.family == family) && (m.checkpoint || !checkpoint) &&
			(filepath.Ext(m.path) == ".gguf" || catalog.Exists(filepath.Join(m.path, "model.safetensors")))
	})
	return m
}

// spell returns one of the ways to name a path: as it is, relative, or through a link.
func (w *world) spell(path string) string {
	if path == "" {
		return ""
	}
	switch w.rng.IntN(3) {
	case 0:
		relative, err := filepath.Rel(filepath.Dir(w.data), path)
		require.NoError(w.t, err)
		return "." + string(filepath.Separator) + relative
	case 1:
		if link := "./" + w.name("link") + filepath.Ext(path); os.Symlink(path, link) == nil {
			return link
		}
	}
	return path
}

// out returns the --out of a new job: a directory of its own, or none.
func (w *world) out() string { return []string{"", w.name("out")}[w.rng.IntN(2)] }

// start does a job, and may interrupt it. It reports whether the job has finished.
func (w *world) start(job *worldJob, about ...any) bool {
	ctx, cancel := context.WithCancel(w.t.Context())
	defer cancel()
	var left atomic.Int64
	if len(w.jobs) > 0 && w.rng.IntN(5) < 2 {
		left.Store(1 + w.rng.Int64N(12))
	}
	err := job.work(ctx, func() {
		if left.Add(-1) == 0 {
			cancel()
		}
	})
	w.t.Log(append([]any{job.folder, "error:", err}, about...)...)
	if !errors.Is(err, context.Canceled) {
		require.NoError(w.t, err)
	}
	job.done = err == nil
	w.jobs = append(w.jobs, job)
	return job.done
}

func (w *world) options(out string, progress func()) paretopress.Options {
	return paretopress.Options{Data: w.data, Out: out, Threads: 1, Progress: func(paretopress.Progress) { progress() }}
}

func (w *world) startRun() {
	m := w.pickModel("", false)
	run := paretopress.Job{Model: w.spell(m.path), Text: w.text, Seed: uint64(w.made + 1), Quick: w.rng.IntN(3) > 0,
		NoCheck: true, Force: true,
		Settings: map[string]string{"name": w.name("run"), "target": "bpw=6", "seq-len": "16", "max-windows": "16",
			"types": "q4_0,q8_0", "refine": "64"}}
	switch {
	case m.family == "multilingual":
		run.Languages, m.family = []string{"en"}, "pruned"
	case m.family == "plain" && w.rng.IntN(2) == 0:
		run.Settings["teacher"] = w.spell(w.pickModel("plain", false).path)
	}
	out, job := w.out(), &worldJob{isRun: true}
	var result paretopress.Result
	job.work = func(ctx context.Context, progress func()) (err error) {
		result, err = paretopress.Compress(ctx, run, w.options(out, progress))
		job.folder = result.Folder
		return err
	}
	job.export = func() { w.command("export", job.folder, "--out", w.name("export")+".gguf") }
	if !w.start(job, "run", run) {
		return
	}
	stored, err := rundir.Open(job.folder)
	require.NoError(w.t, err)
	f, err := front.Read(job.folder)
	require.NoError(w.t, err)
	catalog.Absolute(&f, job.folder)
	best, _ := f.Best()
	from := trainable{model: stored.Job.Model, config: best.Config, bank: stored.BankDir()}
	if best.Refined != nil {
		from.bank = best.Refined.Bank
	}
	w.trains = append(w.trains, from)
	w.models = append(w.models, worldModel{result.Files[0].Path, m.family, false})
}

// begin plans a job as its command does, and enters its directory. It returns the directory.
func begin[J resolve.Job](w *world, settings map[string]string,
	enter func(*resolve.Resolver, resolve.Request[J]) (string, error)) string {
	var typed []resolve.Setting
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if settings[key] != "" {
			typed = append(typed, resolve.Setting{Key: key, Value: settings[key]})
		}
	}
	r, err := resolve.NewRequest[J](resolve.File{}, typed, nil)
	require.NoError(w.t, err)
	r.Out = w.out()
	rs := resolve.New(&catalog.Catalog{Console: &ui.Console{Getenv: os.Getenv}, Data: w.data}).Quiet()
	defer rs.CloseModels()
	folder, err := enter(rs, r)
	require.NoError(w.t, err, settings)
	return folder
}

func (w *world) startTraining() {
	from, ok := pickNewer(w, w.trains, func(from trainable) bool {
		if from.subnets != "" {
			return catalog.Exists(filepath.Join(from.subnets, jobdir.Costs)) &&
				catalog.Exists(filepath.Join(from.model, "model.safetensors"))
		}
		return catalog.Exists(from.model) && catalog.Exists(from.config) && w.hasLevels(from)
	})
	if !ok {
		from.model = w.pickModel("plain", true).path
	}
	settings := map[string]string{"name": w.name("training"), "text": w.text, "seq-len": "16", "max-windows": "16",
		"steps": "4", "batch": "1", "method": "full", "learning-rate": "1e-6",
		"model": w.spell(from.model), "config": w.spell(from.config), "bank": w.spell(from.bank),
		"subnets": w.spell(from.subnets)}
	if from.bank != "" {
		settings["method"] = "scales"
	}
	var stored jobs.Training
	job := &worldJob{}
	job.folder = begin(w, settings, func(rs *resolve.Resolver, r resolve.Request[jobs.Training]) (string, error) {
		p, err := rs.PlanTraining(w.t.Context(), r)
		require.NoError(w.t, err)
		stored = p.Job
		release, err := rs.Catalog.Enter(w.t.Context(), catalog.Training, p.Location, true, func() error {
			return p.Job.Write(p.Folder)
		})
		if err == nil {
			release()
		}
		return p.Folder, err
	})
	if w.rng.IntN(2) == 0 {
		require.NoError(w.t, stored.CopyInputs(job.folder))
	} else { // Released versions made neither copies nor a ledger.
		require.NoError(w.t, os.Remove(filepath.Join(job.folder, durable.LedgerFile)))
	}
	job.work = func(ctx context.Context, progress func()) error { return train(ctx, job.folder, progress) }
	job.export = func() {
		w.command("export", "--model", stored.Model, "--config", stored.Config, "--bank", stored.Bank,
			"--delta", job.folder, "--text", w.text, "--seq-len", "16", "--max-seqs", "1",
			"--out", w.name("export")+".gguf")
	}
	w.start(job, "finetune", settings)
}

// hasLevels reports whether a bank still has the levels of a configuration. It may have been
// removed.
func (w *world) hasLevels(from trainable) bool {
	return call(w.t, nil, "eval", "--model", from.model, "--config", from.config, "--bank", from.bank,
		"--text", w.text, "--seq-len", "16", "--max-seqs", "1").code == 0
}

// train does the activities of a training.
func train(ctx context.Context, folder string, progress func()) error {
	bench := evalworker.NewWorkbench(evalworker.Options{Threads: 1})
	defer func() { _ = bench.Close() }()
	report := func(payload.Progress) { progress() }
	prepared, err := bench.PrepareFinetune(ctx, payload.PrepareFinetuneInput{Folder: folder}, report)
	if err == nil {
		_, err = bench.Train(ctx, payload.TrainInput{Folder: folder, To: slices.Max(prepared.Stops)}, report)
	}
	if err == nil {
		_, err = bench.FinishFinetune(ctx, payload.FinishFinetuneInput{Folder: folder}, report)
	}
	return err
}

func (w *world) startNAS() {
	settings := map[string]string{"name": w.name("nas"), "model": w.spell(w.pickModel("plain", false).path),
		"text": w.text, "seq-len": "16", "max-windows": "16", "steps": "1",
		"budget": "200", "widths": "32", "no-heal": "true"}
	job := &worldJob{}
	job.folder = begin(w, settings, func(rs *resolve.Resolver, r resolve.Request[jobs.Subnets]) (string, error) {
		p, err := rs.PlanSubnets(w.t.Context(), r)
		require.NoError(w.t, err)
		release, err := rs.Catalog.Enter(w.t.Context(), catalog.Subnets, p.Location, true, p.Write)
		if err == nil {
			release()
		}
		return p.Folder, err
	})
	job.work = func(ctx context.Context, progress func()) error {
		bench := evalworker.NewWorkbench(evalworker.Options{Threads: 1})
		defer func() { _ = bench.Close() }()
		return bench.RunSubnets(ctx, job.folder, func(string, payload.Progress) { progress() })
	}
	job.export = func() { w.command("export", job.folder, "--out", w.name("export")+".gguf") }
	if !w.start(job, "nas", settings) {
		return
	}
	sorted := filepath.Join(job.folder, jobdir.StepSorted)
	w.models = append(w.models, worldModel{sorted, "plain", true},
		worldModel{filepath.Join(job.folder, jobdir.StepTuned), "plain", true})
	w.trains = append(w.trains, trainable{model: sorted, subnets: filepath.Join(job.folder, jobdir.StepFirst)})
}

func (w *world) startTask() {
	task := paretopress.Task{Model: w.spell(w.pickModel("plain", false).path), Size: "1MB",
		Settings: map[string]string{"name": w.name("task"), "work": "0.002"}}
	if answers, ok := pickNewer(w, w.examples, catalog.Exists); ok {
		task.Examples = w.spell(answers)
	} else {
		var prompts strings.Builder
		for i := range 110 {
			fmt.Fprintf(&prompts, "{\"prompt\": \"%d\"", i)
			if i >= 4 {
				fmt.Fprintf(&prompts, ", \"completion\": \"%d\"", i%2)
			}
			prompts.WriteString("}\n")
		}
		task.Examples = w.write(w.name("prompts")+".jsonl", prompts.String())
		task.Teacher = w.spell(w.pickModel("plain", false).path)
	}
	out, job := w.out(), &worldJob{}
	job.work = func(ctx context.Context, progress func()) error {
		result, err := paretopress.Specialize(ctx, task, w.options(out, progress))
		job.folder = result.Folder
		return err
	}
	job.export = func() { require.FileExists(w.t, filepath.Join(job.folder, jobdir.Selected)) }
	if w.start(job, "nas --examples", task) && task.Teacher != "" {
		answers := filepath.Join(job.folder, jobdir.TeacherAnswers)
		if w.rng.IntN(2) == 0 {
			w.appendTo(answers)
		}
		w.examples = append(w.examples, answers)
	}
}

// edit edits a document of a finished run, or adds a file under a name that runs use.
func (w *world) edit() {
	job, ok := pickNewer(w, w.jobs, func(job *worldJob) bool { return job.isRun && job.done })
	if !ok {
		return
	}
	paths, err := filepath.Glob(filepath.Join(job.folder, "*.md"))
	require.NoError(w.t, err)
	paths = append(paths, filepath.Join(job.folder, jobdir.Configs, "0123456789ab.txt"))
	w.appendTo(paths[w.rng.IntN(len(paths))])
}

func (w *world) appendTo(path string) {
	old, _ := os.ReadFile(path) // The file may be new.
	w.edited[path] = string(old) + "\n"
	w.write(path, w.edited[path])
}

// cleanUp removes jobs or banks in one of the ways that there are.
func (w *world) cleanUp() {
	switch way := w.rng.IntN(6); {
	case way == 0 || len(w.jobs) < 3:
		w.command("bank", "rm", "--unused")
	case way == 1:
		banks, err := filepath.Glob(filepath.Join(w.data, "banks", "*", "manifest.json"))
		require.NoError(w.t, err)
		for _, manifest := range banks {
			r := call(w.t, nil, "bank", "rm", filepath.Base(filepath.Dir(manifest)), "--data", w.data)
			require.True(w.t, r.code == 0 || strings.Contains(r.err, "needs it"), r.err)
		}
	default:
		job := w.takeJob()
		switch {
		case job.isRun && way == 2:
			w.t.Log("Remove", job.folder)
			removal := paretopress.Removal{Run: job.folder, Files: true, Bank: true}
			require.NoError(w.t, paretopress.Remove(w.t.Context(), removal, paretopress.Options{Data: w.data}))
		case way == 3:
			w.command("jobs", "rm", "--all", job.folder, w.takeJob().folder)
		default:
			w.command("jobs", "rm", w.spell(job.folder), "--all="+strconv.FormatBool(w.rng.IntN(4) > 0))
		}
	}
}

// takeJob takes a job off the list. It prefers older ones, whose outputs more jobs use.
func (w *world) takeJob() *worldJob {
	at := min(w.rng.IntN(len(w.jobs)), w.rng.IntN(len(w.jobs)), w.rng.IntN(len(w.jobs)))
	job := w.jobs[at]
	w.jobs = slices.Delete(w.jobs, at, at+1)
	return job
}

var keptAsEdited = regexp.MustCompile(`kept (.+), because it was edited`)

func (w *world) command(args ...string) {
	r := call(w.t, nil, append(args, "--data", w.data)...)
	require.Zero(w.t, r.code, "%v: %s", args, r.err)
	for _, kept := range keptAsEdited.FindAllStringSubmatch(r.err, -1) {
		require.NotEmpty(w.t, durable.Covers(kept[1], slices.Collect(maps.Keys(w.edited))...), "nobody has edited %s",
			kept[1])
	}
	if args[0] != "export" {
		w.t.Log(args, "\n", r.err, r.out)
	}
}
