package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// smallJob is a search of the builtin model that takes a few seconds and passes through every
// phase. It names its numerics, since on a CPU with bfloat16 the default depends on --store.
var smallJob = []string{"--space", "sparsity", "--target", "sparsity=0.85", "--seq-len", "32", "--max-windows", "16",
	"--calibration-tokens", "256", "--budget", "8000", "--seed", "7", "--numerics", "exact"}

// jobWith returns smallJob with other values for some of its flags.
func jobWith(flags ...string) []string {
	job := slices.Clone(smallJob)
	for i := 0; i < len(flags); i += 2 {
		job[slices.Index(job, flags[i])+1] = flags[i+1]
	}
	return job
}

// lightJob is jobWith on a random model that has as many units as the builtin one and a fifteenth
// of its weights. Its search has as many steps, 15, and a command that a test starts to disturb it
// needs the time of one or two of them.
func lightJob(t *testing.T, flags ...string) []string {
	t.Helper()
	model := modeltest.FolderOf(t, modeltest.Model{Layers: 6, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 128})
	return append(jobWith(flags...), "--model", model, "--text", proseFile(t))
}

// undisturbed runs a job without any fault and returns its front.json.
func undisturbed(t *testing.T, job []string) []byte {
	t.Helper()
	data := t.TempDir()
	start(t, data, append([]string{"run", "--json", "--out", filepath.Join(data, "run")}, job...)...).succeeds(t)
	front, err := os.ReadFile(filepath.Join(data, "run", "front.json"))
	require.NoError(t, err)
	return front
}

var reference struct {
	sync.Once
	front []byte
}

// referenceFront returns the front.json of an undisturbed run of lightJob, with one worker.
func referenceFront(t *testing.T) []byte {
	t.Helper()
	reference.Do(func() { reference.front = undisturbed(t, lightJob(t)) })
	require.NotNil(t, reference.front, "the undisturbed run has failed")
	return reference.front
}

// chaos is the seed of random delays.
const chaos = 20

// TestKillEverything kills server, client and two workers together at a write of every phase, and
// resumes: once from the run folder alone, without Temporal's database.
func TestKillEverything(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	out := filepath.Join(data, "run")
	args := append([]string{"run", "--json", "--out", out, "--workers", "2"}, lightJob(t)...)
	for _, write := range []string{`link .*/prepared.json`, `sync .*/units/`, `rename .*/costs/`, `rename .*/scores/`, `link .*/log/000003`, `write .*/final.json`, `rename .*/report.html`} {
		startDoomed(t, write, data, args...).dies(t)
		args = []string{"run", "--json", "--resume", "--out", out}
		if strings.Contains(write, "/log/") {
			data = t.TempDir()
		}
	}
	start(t, data, args...).succeeds(t)
	checkFront(t, out, referenceFront(t))
}

// TestKillWorkerAndServer kills the only worker three times and then the server, while the client
// stays.
func TestKillWorkerAndServer(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	data := t.TempDir()
	server := serve(t, data, "0")
	out := filepath.Join(data, "run")
	client := start(t, data, append([]string{"run", "--json", "--out", out}, lightJob(t)...)...)
	for _, write := range []string{`sync .*/units/`, `syncdir .*/log$`, `syncdir .*/scores$`} {
		startDoomed(t, write, data, "worker").dies(t)
	}
	start(t, data, "worker")
	client.waitFor(t, filepath.Join(out, "log", "000002.json"))
	port := server.port(t)
	server.kill()
	serve(t, data, port)
	client.succeeds(t)
	checkFront(t, out, referenceFront(t))
}

// TestInterrupt stops a run with an embedded server by Ctrl-C. It stands still until it is resumed:
// the same job does not begin in another folder, and another job has the machine for itself. That
// holds after a kill too.
func TestInterrupt(t *testing.T) {
	t.Parallel()
	want := referenceFront(t)
	data := t.TempDir()
	out := filepath.Join(data, "run")
	job := lightJob(t)
	p := start(t, data, append([]string{"run", "--json", "--out", out}, job...)...)
	p.waitFor(t, filepath.Join(out, "log", "000001.json"))
	p.interrupt(t)
	if !strings.Contains(p.err.String(), "--resume --out "+out) {
		t.Errorf("does not say how to go on:\n%s", p.err.String())
	}
	steps := func() int {
		list, err := filepath.Glob(filepath.Join(out, "log", "*.json"))
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	before := steps()
	p = start(t, data, append([]string{"run", "--out", filepath.Join(data, "other")}, job...)...)
	p.end(t, 30*time.Second)
	if code := p.ProcessState.ExitCode(); code != 2 || !strings.Contains(p.err.String(), "--resume --out "+out) {
		t.Errorf("the same job in another folder: exit code %d\n%s", code, p.err.String())
	}
	id, err := os.ReadFile(filepath.Join(out, "id"))
	if err != nil {
		t.Fatal(err)
	}
	name := strings.TrimSpace(string(id))
	p = start(t, data, append([]string{"run"}, lightJob(t, "--seed", "8", "--budget", "1000")...)...)
	if err := p.end(t, 3*time.Minute); err != nil || strings.Contains(p.err.String(), name) || steps() != before {
		t.Errorf("another job: %v, %d steps of the first, had %d\n%s", err, steps(), before, tail(p.err.String()))
	}
	p = start(t, data, "jobs", "--json")
	_ = p.end(t, 30*time.Second)
	var rows []struct{ ID, State, Resume string }
	if err := json.Unmarshal(p.out.Bytes(), &rows); err != nil {
		t.Fatal(err)
	}
	resume := ""
	for _, row := range rows {
		if row.ID == name && row.State == "interrupted" {
			resume = row.Resume
		}
	}
	if resume != "paretopress jobs resume "+name {
		t.Fatalf("jobs: %s", p.out.String())
	}
	again := append(strings.Fields(resume)[1:], "--json")
	startDoomed(t, `create .*/(log/|final.json)`, data, again...).dies(t)
	before = steps()
	p = start(t, data, append([]string{"run"}, lightJob(t, "--seed", "9", "--budget", "1000")...)...)
	if p.succeeds(t); steps() != before || !strings.Contains(p.err.String(), "jobs resume "+name) {
		t.Errorf("another job: %d steps of the killed one, had %d\n%s", steps(), before, tail(p.err.String()))
	}
	// The other job may end before the killed one would make a step, so its messages count too.
	if said := p.err.String(); !strings.Contains(said, name+" was killed before it finished; resume it") || strings.Contains(said, "is running on this server") {
		t.Errorf("the killed job was not halted:\n%s", tail(said))
	}
	start(t, data, again...).succeeds(t)
	checkFront(t, out, want)
}

// TestSuccessor ends the command whose server two others use, by Ctrl-C: one of them takes its
// place, and both go on to their ends. The interrupted job stands still.
func TestSuccessor(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	want := referenceFront(t)
	data := t.TempDir()
	first := start(t, data, append([]string{"run", "--out", filepath.Join(data, "first")}, lightJob(t, "--seed", "9", "--budget", "10M")...)...)
	first.waitFor(t, filepath.Join(data, "first", "log", "000000.json"))
	out := filepath.Join(data, "second")
	second := start(t, data, append([]string{"run", "--json", "--out", out}, lightJob(t)...)...)
	third := start(t, data, append([]string{"run", "--json", "--out", filepath.Join(data, "third")}, lightJob(t, "--seed", "8", "--budget", "4k")...)...)
	second.waitFor(t, filepath.Join(out, "job.yaml"))
	third.waitFor(t, filepath.Join(data, "third", "job.yaml"))
	second.waitFor(t, filepath.Join(out, "prepared.json"))
	first.interrupt(t)
	for _, p := range []*program{second, third} {
		if err := p.end(t, 3*time.Minute); err != nil {
			t.Fatalf("%v: %v\n%s", p.Args[1:], err, tail(p.err.String()))
		}
	}
	checkFront(t, out, want)
	if took := strings.Count(second.err.String()+third.err.String(), "this command now runs the server"); took == 0 {
		t.Errorf("nobody took the server over:\n%s\n%s", tail(second.err.String()), tail(third.err.String()))
	}
	if _, err := os.Stat(filepath.Join(data, "first", "front.json")); err == nil {
		t.Error("the interrupted run went on")
	}
}

// TestResumeAfterCancel resumes a run at once after it was cancelled, with a larger budget.
func TestResumeAfterCancel(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	data := t.TempDir()
	server := serve(t, data, "0")
	start(t, data, "worker")
	out := filepath.Join(data, "run")
	p := start(t, data, append([]string{"run", "--json", "--out", out}, lightJob(t, "--max-windows", "48")...)...)
	p.waitFor(t, filepath.Join(out, "log", "000001.json"))
	if c := start(t, data, "jobs", "cancel", out); c.end(t, 30*time.Second) != nil {
		t.Fatal(c.err.String())
	}
	again := start(t, data, "run", "--json", "--resume", "--out", out, "--budget", "15k")
	if err := again.end(t, 3*time.Minute); err != nil {
		t.Fatalf("%v\n%s", err, tail(again.err.String()))
	}
	var r struct{ Tokens int64 }
	if err := json.Unmarshal(again.out.Bytes(), &r); err != nil || r.Tokens <= 8000 {
		t.Errorf("%d tokens with a budget of 15k: %v", r.Tokens, err)
	}
	_ = p.end(t, 30*time.Second)
	_ = server.Process.Signal(os.Interrupt)
	_ = server.end(t, 30*time.Second)
}

// TestKillTraining kills a training with an embedded server at its writes, and interrupts it
// once: the delta must equal the delta of an uninterrupted training.
func TestKillTraining(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	small := []string{"finetune", "--json", "--seq-len", "64", "--max-windows", "16", "--steps", "24", "--batch", "2", "--density", "0.05", "--numerics", "exact"}
	train := func(data string, args ...string) *program { return start(t, data, append(small, args...)...) }
	data := t.TempDir()
	whole := filepath.Join(data, "whole")
	if p := train(data, "--out", whole); p.end(t, 3*time.Minute) != nil {
		t.Fatalf("finetune:\n%s", tail(p.err.String()))
	}
	data = t.TempDir()
	out := filepath.Join(data, "killed")
	const last = `rename .*/delta.safetensors`
	p := startDoomed(t, last, data, append(small, "--out", out)...) // so that it cannot finish early
	p.waitFor(t, filepath.Join(out, "prepared.json"))
	time.Sleep(700 * time.Millisecond) // some steps
	_ = p.Process.Signal(os.Interrupt)
	if _ = p.end(t, time.Minute); p.ProcessState.ExitCode() != 130 && !strings.Contains(p.err.String(), lastWords) {
		t.Errorf("interrupted, exit code %d\n%s", p.ProcessState.ExitCode(), tail(p.err.String()))
	}
	resume := []string{"finetune", "--json", "--resume", "--out", out}
	for _, write := range []string{`rename .*/checkpoint|` + last, `rename .*/result.json`} {
		startDoomed(t, write, data, resume...).dies(t)
	}
	start(t, data, resume...).succeeds(t)
	for _, name := range []string{"delta.safetensors", "prepared.json"} {
		got, err := os.ReadFile(filepath.Join(out, name))
		if err != nil {
			t.Fatal(err)
		}
		want, err := os.ReadFile(filepath.Join(whole, name))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s of a killed training differs from that of one that was not", name)
		}
	}
}

// TestKillSubnets kills a search for subnetworks with its server in three of its steps, and takes
// its database away once: the front must equal that of a search that was not interrupted.
func TestKillSubnets(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	small := []string{"nas", "--json", "--model", modeltest.Folder(t), "--text", proseFile(t), "--seq-len", "64", "--max-windows", "8", "--steps", "1", "--budget", "2000", "--widths", "32", "--no-quantize", "--numerics", "exact"}
	data := t.TempDir()
	whole, out := filepath.Join(data, "whole"), filepath.Join(data, "killed")
	p := start(t, data, append(small, "--out", whole)...)
	if err := p.end(t, 5*time.Minute); err != nil {
		t.Fatalf("nas: %v\n%s", err, tail(p.err.String()))
	}
	want, err := os.ReadFile(filepath.Join(whole, "search", "front.json"))
	if err != nil {
		t.Fatal(err)
	}
	data = t.TempDir()
	resume := []string{"nas", "--json", "--resume", "--out", out}
	startDoomed(t, `rename .*/first/scores/`, data, append(small, "--out", out)...).dies(t)
	startDoomed(t, `rename .*/tune/delta.safetensors`, data, resume...).dies(t)
	data = t.TempDir()
	startDoomed(t, `rename .*/search/final.json`, data, resume...).dies(t)
	start(t, data, resume...).succeeds(t)
	checkFront(t, filepath.Join(out, "search"), want)
}

// checkFront compares the front.json of a run folder with want.
func checkFront(t *testing.T, folder string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(filepath.Join(folder, "front.json"))
	require.NoError(t, err)
	require.Equal(t, string(want), string(got), "front.json differs from that of an undisturbed run")
}

// proseFile returns a file with a text for the tiny model.
func proseFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "prose.txt")
	require.NoError(t, os.WriteFile(path, modeltest.Prose(2000), 0o644))
	return path
}
