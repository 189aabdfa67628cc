package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/store/storetest"
)

// link is a TCP proxy on loopback that can be cut and slowed down: the network between the machines
// of a test.
type link struct {
	address string
	to      string
	cut     atomic.Bool
	delay   atomic.Int64 // nanoseconds for each packet
	mu      sync.Mutex
	open    map[net.Conn]bool
}

func newLink(t *testing.T, to string) *link {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	k := &link{address: l.Addr().String(), to: to, open: map[net.Conn]bool{}}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go k.serve(c)
		}
	}()
	return k
}

func (k *link) serve(c net.Conn) {
	defer func() { _ = c.Close() }()
	if k.cut.Load() {
		return
	}
	far, err := net.DialTimeout("tcp", k.to, time.Second)
	if err != nil {
		return
	}
	defer func() { _ = far.Close() }()
	k.mu.Lock()
	k.open[c], k.open[far] = true, true
	k.mu.Unlock()
	done := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{c, far}, {far, c}} {
		go func() {
			k.copy(way[1], way[0])
			done <- struct{}{}
		}()
	}
	<-done
	k.mu.Lock()
	delete(k.open, c)
	delete(k.open, far)
	k.mu.Unlock()
}

func (k *link) copy(to io.Writer, from io.Reader) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		time.Sleep(time.Duration(k.delay.Load()))
		if _, e := to.Write(buffer[:n]); err != nil || e != nil {
			return
		}
	}
}

// sever cuts the network for a while.
func (k *link) sever(d time.Duration) {
	k.cut.Store(true)
	k.mu.Lock()
	for c := range k.open {
		_ = c.Close()
	}
	k.mu.Unlock()
	time.Sleep(d)
	k.cut.Store(false)
}

// bucket is an S3 service on loopback that can fail, be slow and be full.
type bucket struct {
	url                 string
	failing, slow, full atomic.Bool
	scores              sync.Map // a *requests for each name of a score
}

// requests counts what workers have asked of one score. A worker looks for a score before it writes
// it, so several may write it only if all have looked before the first one was done.
type requests struct {
	stored         atomic.Bool
	missed, writes atomic.Int64
}

func newBucket(t *testing.T) *bucket {
	t.Helper()
	b := &bucket{}
	b.url = storetest.Bucket(t, b.around)
	return b
}

// around lets requests to the service fail as the bucket says.
func (b *bucket) around(service http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if b.slow.Load() {
			time.Sleep(300 * time.Millisecond)
		}
		switch {
		case b.failing.Load():
			http.Error(w, "", http.StatusServiceUnavailable)
			return
		case b.full.Load() && r.Method == http.MethodPut:
			w.WriteHeader(http.StatusInsufficientStorage)
			return
		case strings.Contains(r.URL.Path, "/scores/"):
			v, _ := b.scores.LoadOrStore(r.URL.Path, new(requests))
			switch score := v.(*requests); {
			case r.Method == http.MethodHead && !score.stored.Load():
				score.missed.Add(1)
			case r.Method == http.MethodPut:
				score.writes.Add(1)
				defer func() { score.stored.CompareAndSwap(false, r.Context().Err() == nil) }()
			}
		}
		service.ServeHTTP(w, r)
	})
}

// site is a laptop, a server and some workers that share nothing but the network and a bucket.
type site struct {
	t       *testing.T
	dir     string
	bucket  *bucket
	network *link
	port    string
	server  *program
	workers []*program
	home    *program
	out     string
	job     []string
	rng     *rand.Rand
}

func newSite(t *testing.T, workers int, rng *rand.Rand) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), bucket: newBucket(t), rng: rng}
	s.server = serve(t, filepath.Join(s.dir, "server"), "0")
	s.port = s.server.port(t)
	s.network = newLink(t, "127.0.0.1:"+s.port)
	for i := range workers {
		s.workers = append(s.workers, s.work(i))
	}
	return s
}

func (s *site) work(i int) *program {
	return start(s.t, filepath.Join(s.dir, fmt.Sprint("worker", i)), "worker", "--address", s.network.address, "--store", s.bucket.url)
}

// begin starts the job of a run in a new folder.
func (s *site) begin(out string, job []string) {
	s.out, s.job = filepath.Join(s.dir, out), job
	s.home = start(s.t, filepath.Join(s.dir, "laptop"), append([]string{"run", "--json", "--address", s.network.address, "--store", s.bucket.url, "--out", s.out}, job...)...)
}

// resume goes on with the run after its command was killed, or begins it if it had not got so far.
func (s *site) resume() {
	if _, err := os.Stat(filepath.Join(s.out, "job.yaml")); err != nil {
		s.begin(filepath.Base(s.out), s.job)
		return
	}
	s.home = start(s.t, filepath.Join(s.dir, "laptop"), "run", "--json", "--address", s.network.address, "--resume", "--out", s.out)
}

// for a while, sets a switch.
func (s *site) during(what *atomic.Bool) {
	what.Store(true)
	time.Sleep(time.Duration(500+s.rng.IntN(2500)) * time.Millisecond)
	what.Store(false)
}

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
		_ = p.Signal(syscall.SIGSTOP)
		time.Sleep(4 * time.Second) // the heartbeat is 3 s
		_ = p.Signal(syscall.SIGCONT)
	}},
	{"the laptop's command is killed", func(s *site) {
		s.home.kill()
		s.resume()
	}},
	{"the server is killed", func(s *site) {
		s.server.kill()
		s.server = serve(s.t, filepath.Join(s.dir, "server"), s.port)
	}},
	{"everything is killed", func(s *site) {
		s.server.kill()
		s.home.kill()
		for _, w := range s.workers {
			w.kill()
		}
		s.server = serve(s.t, filepath.Join(s.dir, "server"), s.port)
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
	t.Parallel()
	want := referenceFront(t)
	dir, shared := t.TempDir(), t.TempDir()
	address := "127.0.0.1:" + serve(t, filepath.Join(dir, "server"), "0").port(t)
	start(t, filepath.Join(dir, "worker"), "worker", "--address", address, "--store", shared)
	out := filepath.Join(dir, "run")
	laptop := start(t, filepath.Join(dir, "laptop"), append([]string{"run", "--json", "--address", address, "--store", shared, "--out", out}, smallJob...)...)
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
	s := newSite(t, 3, rand.New(rand.NewPCG(chaos, 5)))
	for done, run := 0, 0; done < n; run++ {
		seed := strconv.Itoa(run % 3)
		if fronts[seed] == nil {
			fronts[seed] = undisturbed(t, job(run))
		}
		// Every run has the bucket and the caches for itself, so that none finds its scores.
		if run > 0 {
			for _, p := range append(s.workers, s.server) {
				p.kill()
			}
			s = newSite(t, 3, s.rng)
		}
		s.begin("run", job(run))
		done += s.suffer(done, n-done)
		s.finish(fronts[seed])
		if bytes.Contains(s.home.err.Bytes(), []byte("panic")) {
			t.Error(tail(s.home.err.String()))
		}
	}
}
