package main

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/durable"
)

// site is a laptop, a server and some workers that share nothing but the network and a bucket.
type site struct {
	t         *testing.T
	dir       string
	bucket    *bucket
	network   *link
	port      string
	server    *program // nil: it is not the test's
	env       []string // of all machines but the server
	id        string   // of a job whose folder lies in the store
	workers   []*program
	strangers []*program // workers without the key
	home      *program
	out       string
	job       []string
	rng       *rand.Rand
}

// otherServer names a variable with the address of a Temporal server for all sites.
const otherServer = "PARETOPRESS_FAULTS_SERVER"

func newSite(t *testing.T, workers int, rng *rand.Rand, env ...string) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), bucket: newBucket(t), rng: rng, env: env}
	address := os.Getenv(otherServer)
	if address == "" {
		s.server = serve(t, filepath.Join(s.dir, "server"), "0")
		s.port = s.server.port(t)
		address = "127.0.0.1:" + s.port
	}
	s.network = newLink(t, address)
	for i := range workers {
		s.workers = append(s.workers, s.work(i))
	}
	return s
}

// on starts the program on a machine of the site. While the file MACHINE.full exists, its disk is
// full.
func (s *site) on(machine string, env []string, args ...string) *program {
	data := filepath.Join(s.dir, machine)
	return startCommand(s.t, data, append([]string{binary}, args...), slices.Concat(s.env, []string{"TEMPORAL_ADDRESS=" + s.network.address, fullDisk + "=" + data + ".full"}, env)...)
}

// ask returns what a command on a machine prints, which must succeed.
func (s *site) ask(machine string, args ...string) string {
	s.t.Helper()
	p := s.on(machine, nil, args...)
	p.succeeds(s.t)
	return p.out.String()
}

func (s *site) work(i int) *program {
	return s.on(fmt.Sprint("worker", i), nil, "worker", "--wait", "--store", s.bucket.url)
}

// fill fills the disk of a worker until the returned function is called.
func (s *site) fill(i int) (free func()) {
	flag := filepath.Join(s.dir, fmt.Sprint("worker", i, ".full"))
	require.NoError(s.t, os.WriteFile(flag, nil, 0o644))
	return func() { require.NoError(s.t, os.Remove(flag)) }
}

// restartServer kills the server and starts it again, or cuts the network to one that is not the
// test's.
func (s *site) restartServer() {
	if s.server == nil {
		s.network.sever(2 * time.Second)
		return
	}
	s.server.kill()
	s.server = serve(s.t, filepath.Join(s.dir, "server"), s.port)
}

// begin starts the job of a run in a new folder.
func (s *site) begin(out string, job []string) {
	s.out, s.job = filepath.Join(s.dir, out), job
	s.home = s.on("laptop", nil, append([]string{"run", "--json", "--store", s.bucket.url, "--out", s.out}, job...)...)
}

// detach hands a job over, and watches it.
func (s *site) detach(job []string) {
	s.id = strings.TrimSpace(s.ask("laptop", append([]string{"run", "--detach", "--store", s.bucket.url}, job...)...))
	s.resume()
}

// loseFolder loses the laptop, if the store has the run by now, and lets another machine watch.
func (s *site) loseFolder() {
	s.home.kill()
	if strings.Contains(s.home.err.String(), "\nmodel   ") && s.id == "" { // it is prepared
		id, err := os.ReadFile(filepath.Join(s.out, "id"))
		require.NoError(s.t, errors.Join(err, os.RemoveAll(s.out), os.RemoveAll(filepath.Join(s.dir, "laptop"))))
		s.id = strings.TrimSpace(string(id))
	}
	s.resume()
}

// resume goes on with the run after its command was killed, or begins it if it had not got so far.
func (s *site) resume() {
	// A kill in the middle of a write leaves a temporary file, which a run removes only when it is
	// ten minutes old. No other fault may leave one.
	_ = filepath.WalkDir(s.out, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			_ = durable.Sweep(path, 0)
		}
		return nil
	})
	if s.id != "" {
		s.home = s.on("laptop", nil, "jobs", "watch", s.id)
	} else if _, err := os.Stat(filepath.Join(s.out, "job.yaml")); err != nil {
		s.begin(filepath.Base(s.out), s.job)
	} else {
		s.home = s.on("laptop", nil, "run", "--json", "--resume", "--out", s.out)
	}
}

// bring copies the folder of a run from the store to a machine that has never seen it.
func (s *site) bring(id string) (folder string) {
	s.t.Helper()
	machine := fmt.Sprint("reader", s.rng.Int())
	s.ask(machine, "front", id)
	found, err := filepath.Glob(filepath.Join(s.dir, machine, "store-cache", "*", "brought", "*"))
	require.NoError(s.t, err)
	require.Len(s.t, found, 1)
	return found[0]
}

// for a while, sets a switch.
func (s *site) during(what *atomic.Bool) {
	what.Store(true)
	time.Sleep(time.Duration(500+s.rng.IntN(2500)) * time.Millisecond)
	what.Store(false)
}
