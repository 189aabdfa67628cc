package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// faults are what happens to a site.
var faults = []struct {
	name string
	do   func(s *site)
}{
	{"a worker is killed", func(s *site) {
		i := s.rng.IntN(len(s.workers))
		s.workers[i].kill()
		s.workers[i] = s.work(i)
	}},
	{"a worker is asked to end", func(s *site) {
		i := s.rng.IntN(len(s.workers))
		_ = s.workers[i].Process.Signal(syscall.SIGTERM)
		_ = s.workers[i].end(s.t, 30*time.Second)
		s.workers[i] = s.work(i)
	}},
	{"a worker is frozen past its heartbeat", func(s *site) {
		p := s.workers[s.rng.IntN(len(s.workers))].Process
		_ = p.Signal(freeze)
		time.Sleep(4 * time.Second) // the heartbeat is 3 s
		_ = p.Signal(thaw)
	}},
	{"the laptop's command is killed", func(s *site) {
		s.home.kill()
		s.resume()
	}},
	{"the server is killed", (*site).restartServer},
	{"everything is killed", func(s *site) {
		s.home.kill()
		for _, w := range s.workers {
			w.kill()
		}
		s.restartServer()
		for i := range s.workers {
			s.workers[i] = s.work(i)
		}
		s.resume()
	}},
	{"the network is cut", func(s *site) { s.network.sever(time.Duration(500+s.rng.IntN(3000)) * time.Millisecond) }},
	{"the network is slow", func(s *site) {
		s.network.delay.Store(int64(200 * time.Millisecond))
		time.Sleep(2 * time.Second)
		s.network.delay.Store(0)
	}},
	{"the bucket fails", func(s *site) { s.during(&s.bucket.failing) }},
	{"the bucket is slow", func(s *site) { s.during(&s.bucket.slow) }},
	{"the bucket is full", func(s *site) { s.during(&s.bucket.full) }},
	{"a bit of a copied level flips", func(s *site) {
		i := s.rng.IntN(len(s.workers))
		s.workers[i].kill() // it has read the level, and would not look again
		shards, err := filepath.Glob(filepath.Join(s.dir, fmt.Sprint("worker", i), "store-cache", "*", "banks", "*", "units", "*.safetensors"))
		if err != nil {
			s.t.Fatal(err)
		}
		if len(shards) > 0 {
			flip(s.t, shards[s.rng.IntN(len(shards))], s.rng)
		}
		s.workers[i] = s.work(i)
	}},
	{"disks are full", func(s *site) {
		for i := range 1 + s.rng.IntN(len(s.workers)) {
			defer s.fill(i)()
		}
		time.Sleep(time.Duration(1000+s.rng.IntN(4000)) * time.Millisecond)
	}},
	{"a machine without the key joins", func(s *site) {
		s.strangers = append(s.strangers, s.on(fmt.Sprint("stranger", len(s.strangers)), []string{"PARETOPRESS_KEY="}, "worker", "--wait", "--store", s.bucket.url))
	}},
	{"the folder of the home is lost", func(s *site) {
		if s.id == "" {
			s.loseFolder()
			return
		}
		for i, w := range s.workers { // each of them is one
			w.kill()
			require.NoError(s.t, os.RemoveAll(filepath.Join(s.dir, fmt.Sprint("worker", i))))
			s.workers[i] = s.work(i)
		}
	}},
}

// flip flips a bit of a file.
func flip(t *testing.T, path string, rng *rand.Rand) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	data[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
	if err := os.WriteFile(path, data, 0o644); err != nil {
		t.Fatal(err)
	}
}

// suffer lets faults happen while the run goes on, one after another from the given one, at most n,
// and returns how many there were.
func (s *site) suffer(first, n int) (done int) {
	for done < n {
		select {
		case <-s.home.ended:
			if !s.unreached() {
				return done
			}
		case <-time.After(time.Duration(500+s.rng.IntN(3000)) * time.Millisecond):
		}
		f := faults[(first+done)%len(faults)]
		s.t.Logf("%v fault %d: %s", time.Now().Format("15:04:05"), first+done+1, f.name)
		f.do(s)
		done++
	}
	return done
}

// unreached reports whether the command on the laptop began while there was no server or bucket to
// be reached, which it says, and begins it again.
func (s *site) unreached() bool {
	if code := s.home.ProcessState.ExitCode(); code == 0 || !strings.Contains(s.home.err.String(), "Temporal server") && !strings.Contains(s.home.err.String(), "--store") {
		return false
	}
	s.resume()
	return true
}

// finish waits for the run and checks what it leaves.
func (s *site) finish(want []byte) {
	s.t.Helper()
	err := s.home.end(s.t, 5*time.Minute)
	for err != nil && s.unreached() {
		err = s.home.end(s.t, 5*time.Minute)
	}
	if err != nil {
		s.t.Fatalf("run: %v\n%s\nworker:\n%s", err, tail(s.home.err.String()), tail(s.workers[0].err.String()))
	}
	if s.id != "" {
		s.out = s.bring(s.id)
	}
	for _, p := range s.strangers {
		select {
		case <-p.ended:
			s.t.Errorf("a worker without the key has ended:\n%s", tail(p.err.String()))
		default:
		}
	}
	checkFront(s.t, s.out, want)
	err = filepath.WalkDir(s.out, func(path string, d fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(d.Name(), ".tmp-") {
			s.t.Errorf("%s is left", path)
		}
		return err
	})
	if err != nil {
		s.t.Error(err)
	}
	again := 0
	s.bucket.scores.Range(func(_, v any) bool {
		if score := v.(*requests); score.writes.Load() > max(1, score.missed.Load()) {
			again++
		}
		return true
	})
	if again > 0 {
		s.t.Errorf("%d scores were written again although they were there", again)
	}
}

// TestEmptiedStore empties the store of a run that is at work, as a rule of a bucket may at night:
// first some of it and then all.
func TestEmptiedStore(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	want := referenceFront(t)
	dir, shared := t.TempDir(), t.TempDir()
	address := "127.0.0.1:" + serve(t, filepath.Join(dir, "server"), "0").port(t)
	start(t, filepath.Join(dir, "worker"), "worker", "--address", address, "--store", shared)
	out := filepath.Join(dir, "run")
	laptop := start(t, filepath.Join(dir, "laptop"), append([]string{"run", "--json", "--address", address, "--store", shared, "--out", out}, lightJob(t)...)...)
	for i, names := range [][]string{{"objects"}, {"paretopress.json", "objects", "banks", "scores"}} {
		laptop.waitFor(t, filepath.Join(out, "log", fmt.Sprintf("%06d.json", 3*i)))
		for _, name := range names {
			err := os.RemoveAll(filepath.Join(shared, name))
			for errors.Is(err, syscall.ENOTEMPTY) { // somebody has just written into it
				err = os.RemoveAll(filepath.Join(shared, name))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := laptop.end(t, 3*time.Minute); err != nil {
		t.Fatalf("run: %v\n%s", err, tail(laptop.err.String()))
	}
	if !strings.Contains(laptop.err.String(), "the store was emptied") {
		t.Error("the run has not noticed")
	}
	checkFront(t, out, want)
}

// TestMachines runs and heals a job on machines that share nothing but the network and a bucket,
// and lets some things go wrong.
func TestMachines(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	job := append(jobWith("--budget", "5000"), "--heal", "best", "--heal-steps", "3", "--model", modeltest.Folder(t), "--text", proseFile(t))
	want := undisturbed(t, job)
	require.Contains(t, string(want), "-healed")
	s := newSite(t, 0, rand.New(rand.NewPCG(chaos, 6)))
	s.begin("run", job)
	s.home.waitFor(t, filepath.Join(s.out, "prepared.json")) // it goes no further without workers
	p := start(t, filepath.Join(s.dir, "server"), "jobs", "--json")
	if err := p.end(t, time.Minute); err != nil || !bytes.Contains(p.out.Bytes(), []byte(`"elsewhere": true`)) {
		t.Errorf("the server's machine does not list the laptop's job: %v\n%s%s", err, tail(p.out.String()), tail(p.err.String()))
	}
	s.workers = []*program{s.work(0), s.work(1)}
	s.suffer(0, 4)
	s.finish(want)
	p = start(t, filepath.Join(s.dir, "laptop"), "eval", s.out, "best-healed")
	if err := p.end(t, time.Minute); err != nil {
		t.Errorf("eval: %v\n%s", err, tail(p.err.String()))
	}
	trained := 0
	for i := range s.workers {
		checkpoints, err := filepath.Glob(filepath.Join(s.dir, fmt.Sprint("worker", i), "store-cache", "*", "runs", "*", "checkpoint"))
		if err != nil {
			t.Fatal(err)
		}
		trained += len(checkpoints)
	}
	if trained == 0 {
		t.Error("no worker has trained")
	}
}

// TestFaults lets as many things go wrong as PARETOPRESS_FAULTS says, in one run after another.
func TestFaults(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv("PARETOPRESS_FAULTS"))
	if err != nil {
		t.Skip("takes minutes: make faults")
	}
	fronts := map[string][]byte{}
	job := func(run int) []string {
		job := jobWith("--seed", strconv.Itoa(7+run%3))
		if run%3 == 2 {
			job = append(job, "--heal", "best", "--heal-steps", "12")
		}
		return job
	}
	rng := rand.New(rand.NewPCG(chaos, 5))
	for done, run := 0, 0; done < n; run++ {
		seed := strconv.Itoa(run % 3)
		if fronts[seed] == nil {
			fronts[seed] = undisturbed(t, job(run))
		}
		// Every run has the bucket and the caches for itself, so that none finds its scores.
		s := newSite(t, 3, rng, "PARETOPRESS_KEY="+testKey, "PARETOPRESS_TAKE_OVER=5s")
		if run%2 == 0 {
			s.begin("run", job(run))
		} else {
			s.detach(job(run))
		}
		done += s.suffer(done, n-done)
		s.finish(fronts[seed])
		if bytes.Contains(s.home.err.Bytes(), []byte("panic")) {
			t.Error(tail(s.home.err.String()))
		}
		for _, p := range slices.Concat(s.workers, s.strangers, []*program{s.server}) {
			if p != nil {
				p.kill()
			}
		}
	}
}
