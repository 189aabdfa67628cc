package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/store/storetest"
)

// The test binary is the program too, which saves linking it a second time.
const (
	asProgram = "PARETOPRESS_TEST_MAIN" // if set, the binary runs main
	diesAt    = "PARETOPRESS_TEST_DIE"  // a regular expression for "STEP PATH" of a durable write
	fullDisk  = "PARETOPRESS_TEST_FULL" // a file: while it exists, durable writes find no room
	lastWords = "the test kills this process at "
)

// binary is the program under test.
var binary string

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		if at := os.Getenv(diesAt); at != "" {
			durable.InjectFault = killAt(regexp.MustCompile(at))
		}
		if flag := os.Getenv(fullDisk); flag != "" {
			durable.InjectFault = func(_, path string) error {
				if _, err := os.Stat(flag); err == nil {
					return &os.PathError{Op: "write", Path: path, Err: syscall.ENOSPC}
				}
				return nil
			}
		}
		debug.SetGCPercent(400) // a server leaves much garbage in a small heap when it starts
		main()
	}
	var err error
	binary, err = os.Executable()
	for name, value := range storetest.Environment {
		err = errors.Join(err, os.Setenv(name, value))
	}
	// These tests mostly wait for heartbeats and reconnections. The command line can say otherwise.
	if err = errors.Join(err, flag.Set("test.parallel", strconv.Itoa(runtime.GOMAXPROCS(0)+1))); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// killAt returns a fault that kills this process before the first step of a write that matches.
func killAt(write *regexp.Regexp) func(step, path string) error {
	return func(step, path string) error {
		if !write.MatchString(step + " " + filepath.ToSlash(path)) {
			return nil
		}
		fmt.Fprintln(os.Stderr, lastWords+step, path)
		self, _ := os.FindProcess(os.Getpid())
		_ = self.Kill()
		select {}
	}
}

// startDoomed is [start] for a process that kills itself at a write; see diesAt.
func startDoomed(t *testing.T, write, data string, args ...string) *program {
	t.Helper()
	return startCommand(t, data, append([]string{binary}, args...), diesAt+"="+write)
}

// dies waits until a doomed process has killed itself.
func (p *program) dies(t *testing.T) {
	t.Helper()
	if err := p.end(t, 3*time.Minute); !strings.Contains(p.err.String(), lastWords) {
		t.Fatalf("%v ended before %s: %v\n%s", p.Args[1:], p.Env[len(p.Env)-1], err, tail(p.err.String()))
	}
}

// succeeds waits until the process has ended with exit code 0.
func (p *program) succeeds(t *testing.T) {
	t.Helper()
	if err := p.end(t, 5*time.Minute); err != nil {
		t.Fatalf("%v: %v\n%s", p.Args[1:], err, tail(p.err.String()))
	}
}

// program is a process of paretopress started by a test.
type program struct {
	*exec.Cmd
	out, err output
	ended    chan struct{} // closed when result is there
	result   error
}

// output is what a process has printed so far.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

func (o *output) Bytes() []byte { return []byte(o.String()) }

// says waits until the process has printed a text on standard error.
func (p *program) says(t *testing.T, text string) {
	t.Helper()
	for began := time.Now(); !strings.Contains(p.err.String(), text); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatalf("%v does not say %q:\n%s", p.Args[1:], text, tail(p.err.String()))
		}
	}
}

// start starts the program with its own data folder. It is killed when the test ends.
func start(t *testing.T, data string, args ...string) *program {
	t.Helper()
	return startCommand(t, data, append([]string{binary}, args...))
}

// startCommand is start with the whole command.
func startCommand(t *testing.T, data string, command []string, env ...string) *program {
	t.Helper()
	p := &program{Cmd: exec.Command(command[0], command[1:]...), ended: make(chan struct{})}
	p.Env = append(os.Environ(), "PARETOPRESS_DATA="+data, "PARETOPRESS_HEARTBEAT=3s", "TEMPORAL_ADDRESS=", "TEMPORAL_PROFILE=", asProgram+"=1")
	p.Env = append(p.Env, "GOGC=400") // a server leaves much garbage in a small heap when it starts
	p.Env = append(p.Env, env...)
	p.SysProcAttr = processAttributes
	p.Stdout, p.Stderr = &p.out, &p.err
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		p.result = p.Wait()
		close(p.ended)
	}()
	t.Cleanup(p.kill) // and wait, or it may write into the test's folders while they are removed
	return p
}

// end waits for the process to end, at most the given time.
func (p *program) end(t *testing.T, limit time.Duration) error {
	t.Helper()
	select {
	case <-p.ended:
		return p.result
	case <-time.After(limit):
		if p.Process.Signal(syscall.SIGQUIT) != nil {
			_ = p.Process.Kill()
		}
		<-p.ended
		t.Fatalf("%v still runs after %v\n%s", p.Args[1:], limit, tail(p.err.String()))
		return nil
	}
}

// kill kills the process, without any chance to clean up.
func (p *program) kill() {
	_ = p.Process.Kill()
	<-p.ended
}

// interrupt ends the process as Ctrl-C does, or timeout, which sends the signal twice. The kernel
// merges signals that follow each other at once, so they are repeated for a moment.
func (p *program) interrupt(t *testing.T) {
	t.Helper()
	for began := time.Now(); time.Since(began) < 200*time.Millisecond; time.Sleep(10 * time.Millisecond) {
		if err := pressCtrlC(p.Process); err != nil {
			t.Log(err)
		}
	}
	_ = p.end(t, 30*time.Second)
	if code := p.ProcessState.ExitCode(); code != 130 {
		t.Errorf("interrupted, exit code %d, want 130\n%s", code, tail(p.err.String()))
	}
}

// tail returns the end of a long text.
func tail(s string) string {
	return s[max(0, len(s)-4000):]
}

// serve starts a server without workers on a port, 0 for a free one, and waits until it answers.
func serve(t *testing.T, data, port string) *program {
	t.Helper()
	p := start(t, data, "server", "--json", "--workers", "0", "--ui-port", "0", "--port", port)
	deadline := time.Now().Add(time.Minute)
	for {
		if b, err := os.ReadFile(filepath.Join(data, "server.json")); err == nil && strings.Contains(string(b), fmt.Sprintf("%d", p.Process.Pid)) {
			return p
		}
		select {
		case <-p.ended:
			t.Fatalf("server: %v\n%s", p.result, tail(p.err.String()))
		case <-time.After(50 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			t.Fatalf("the server does not come up\n%s", tail(p.err.String()))
		}
	}
}

// port returns the port that the server listens on.
func (p *program) port(t *testing.T) string {
	t.Helper()
	for _, e := range p.Env {
		if data, ok := strings.CutPrefix(e, "PARETOPRESS_DATA="); ok {
			b, err := os.ReadFile(filepath.Join(data, "server.json"))
			if err != nil {
				t.Fatal(err)
			}
			var info struct{ Address string }
			if err := json.Unmarshal(b, &info); err != nil {
				t.Fatal(err)
			}
			return info.Address[strings.LastIndex(info.Address, ":")+1:]
		}
	}
	t.Fatal("the server has no data folder")
	return ""
}

// waitFor waits until a file of the process's job exists, and fails if the process ends without it.
func (p *program) waitFor(t *testing.T, path string) {
	t.Helper()
	deadline := time.Now().Add(3 * time.Minute)
	for ended := false; ; {
		if _, err := os.Stat(path); err == nil {
			return
		}
		if ended || time.Now().After(deadline) {
			p.kill()
			t.Fatalf("%s is not written: %v\n%s", path, p.result, tail(p.err.String()))
		}
		select {
		case <-p.ended:
			ended = true
		case <-time.After(20 * time.Millisecond):
		}
	}
}
