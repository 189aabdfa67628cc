package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/paretopress/paretopress/internal/store/storetest"
)

// hosts is a network of hosts that reach each other and nothing else: a network namespace for each,
// and one for the switch between them.
type hosts struct {
	t     *testing.T
	name  string   // prefix of the names of the namespaces
	names []string // of the hosts, whose addresses are 10.77.0.1 and up
}

func newHosts(t *testing.T, names ...string) *hosts {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can make hosts of network namespaces")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("there are no hosts without iproute2: ", err)
	}
	h := &hosts{t: t, name: fmt.Sprintf("pp%d-", os.Getpid()), names: names}
	sw := h.name + "switch"
	if out, err := exec.Command("ip", "netns", "add", sw).CombinedOutput(); err != nil {
		t.Skipf("network namespaces cannot be had here: %s", out)
	}
	t.Cleanup(func() { h.ip("netns", "del", sw) })
	h.ip("-n", sw, "link", "add", "bridge", "type", "bridge")
	h.ip("-n", sw, "link", "set", "bridge", "up")
	for i, name := range names {
		at, port := h.name+name, fmt.Sprint("port", i)
		h.ip("netns", "add", at)
		t.Cleanup(func() { h.ip("netns", "del", at) })
		h.ip("-n", sw, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", at)
		h.ip("-n", sw, "link", "set", port, "master", "bridge", "up")
		h.ip("-n", at, "addr", "add", h.address(name)+"/24", "dev", "eth0")
		h.ip("-n", at, "link", "set", "eth0", "up")
		h.ip("-n", at, "link", "set", "lo", "up")
	}
	return h
}

func (h *hosts) ip(args ...string) {
	h.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		h.t.Fatalf("ip %s: %s", strings.Join(args, " "), out)
	}
}

func (h *hosts) address(name string) string {
	for i, n := range h.names {
		if n == name {
			return fmt.Sprintf("10.77.0.%d", i+1)
		}
	}
	h.t.Fatalf("there is no host %s", name)
	return ""
}

// start starts the program on a host, with a data folder of its own.
func (h *hosts) start(name, data string, args ...string) *program {
	h.t.Helper()
	return startCommand(h.t, data, append([]string{"ip", "netns", "exec", h.name + name, binary}, args...))
}

// listen listens on a port of a host.
func (h *hosts) listen(name, port string) net.Listener {
	h.t.Helper()
	var l net.Listener
	failed := make(chan error)
	go func() { // whose thread ends with it, since it is not unlocked
		runtime.LockOSThread()
		fd, err := unix.Open("/var/run/netns/"+h.name+name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err == nil {
			err = unix.Setns(fd, unix.CLONE_NEWNET)
		}
		if err == nil {
			l, err = net.Listen("tcp", net.JoinHostPort(h.address(name), port))
		}
		failed <- err
	}()
	if err := <-failed; err != nil {
		h.t.Fatal(err)
	}
	return l
}

// TestHosts runs a job on five hosts that have nothing in common but a bucket on a sixth. The cable
// of one is pulled out for a while.
func TestHosts(t *testing.T) {
	if os.Getenv("PARETOPRESS_FAULTS") == "" {
		t.Skip("takes a minute: make faults")
	}
	h := newHosts(t, "bucket", "server", "laptop", "worker0", "worker1", "worker2")
	want := undisturbed(t, smallJob)
	bucket := storetest.BucketAt(t, h.listen("bucket", "9000"), nil)
	dir := t.TempDir()
	server := h.start("server", filepath.Join(dir, "server"), "server", "--ip", "0.0.0.0", "--workers", "0")
	address := h.address("server") + ":7233"
	server.waitFor(t, filepath.Join(dir, "server", "server.json"))
	for i := range 3 {
		name := fmt.Sprint("worker", i)
		worker := h.start(name, filepath.Join(dir, name), "worker", "--address", address, "--store", bucket)
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(name, tail(worker.err.String()))
			}
		})
	}
	out := filepath.Join(dir, "laptop", "run")
	laptop := h.start("laptop", filepath.Join(dir, "laptop"), append([]string{"run", "--json", "--address", address, "--store", bucket, "--out", out}, smallJob...)...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(tail(laptop.err.String()))
		}
	})
	laptop.waitFor(t, filepath.Join(out, "log", "000000.json"))
	h.ip("-n", h.name+"worker1", "link", "set", "eth0", "down")
	time.Sleep(5 * time.Second)
	h.ip("-n", h.name+"worker1", "link", "set", "eth0", "up")
	if err := laptop.end(t, 5*time.Minute); err != nil {
		t.Fatalf("run: %v\n%s", err, tail(laptop.err.String()))
	}
	checkFront(t, out, want)
	for i := range 3 {
		if name := fmt.Sprint("worker", i); !worked(t, filepath.Join(dir, name)) {
			t.Errorf("%s has done nothing", name)
		}
	}
	if bytes.Contains(laptop.err.Bytes(), []byte("panic")) {
		t.Error(tail(laptop.err.String()))
	}
}

// worked reports whether a worker has a copy of a run.
func worked(t *testing.T, data string) bool {
	t.Helper()
	runs, err := filepath.Glob(filepath.Join(data, "store-cache", "*", "runs", "*"))
	if err != nil {
		t.Fatal(err)
	}
	return len(runs) > 0
}
