package llama

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Command is the argument with which a program becomes the child: it must then call [Serve] with its
// standard input and output.
const Command = "llama-child"

// ErrDied marks the error of a child that ended by itself. It must be replaced by a new one.
var ErrDied = errors.New("the process that runs llama.cpp ended")

// ErrTerminated is the [ErrDied] of a child that SIGTERM has ended, so no model is to blame.
var ErrTerminated = fmt.Errorf("%w: it received SIGTERM", ErrDied)

// Process is a child that has the libraries of a folder loaded. Its calls must not overlap.
type Process struct {
	Library Library

	cmd    *exec.Cmd
	calls  *rpc.Client
	words  *lastWords
	exited chan struct{}
	ended  error // set when exited is closed
}

// Start starts this program again as a child, which loads the libraries of a folder.
func Start(ctx context.Context, folder string) (*Process, error) {
	if !Loads {
		return nil, ErrStatic
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &Process{cmd: exec.Command(self, Command), words: &lastWords{}, exited: make(chan struct{})}
	// Without the variable a failed assertion of ggml starts a debugger.
	p.cmd.Env = append(os.Environ(), "GGML_NO_BACKTRACE=1", "GOTRACEBACK=none")
	p.cmd.Stderr = p.words
	in, err := p.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	// Not StdoutPipe, which Wait would close before all is read.
	out, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p.cmd.Stdout = to
	err = p.cmd.Start()
	_ = to.Close() // the child has its own
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	go func() {
		p.ended = p.cmd.Wait()
		close(p.exited)
	}()
	r := bufio.NewReader(out)
	if line, err := r.ReadString('\n'); err != nil || line != Ready {
		p.Close()
		return nil, errors.Join(p.death(), out.Close())
	}
	p.calls = rpc.NewClient(connection{r, in, out})
	if err := p.Call(ctx, MethodOpen, folder, &p.Library); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// connection is the parent's end of the pipes.
type connection struct {
	io.Reader
	io.WriteCloser
	out io.Closer
}

func (c connection) Close() error { return errors.Join(c.WriteCloser.Close(), c.out.Close()) }

// Call calls a method of [Server]. If the child dies in it, the error says what its last words were,
// such as a failed assertion of ggml, and matches [ErrDied]. When ctx is done the child is ended,
// since nothing else interrupts llama.cpp.
func (p *Process) Call(ctx context.Context, method string, args, reply any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	p.words.reset()
	call := p.calls.Go(method, args, reply, make(chan *rpc.Call, 1))
	select {
	case <-ctx.Done():
		p.Close()
		return ctx.Err()
	case <-call.Done:
	}
	if _, answered := errors.AsType[rpc.ServerError](call.Error); call.Error == nil || answered {
		return call.Error
	}
	p.Close()
	err := p.death()
	if errors.Is(err, ErrTerminated) {
		// A service manager signals the parent too. If the parent stops, the call was only interrupted.
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(grace):
		}
	}
	return err
}

// Alive reports whether the child can be called.
func (p *Process) Alive() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Close ends the child.
func (p *Process) Close() {
	if p.calls != nil {
		_ = p.calls.Close() // its end of the pipe: the child ends by itself
	}
	select {
	case <-p.exited:
	case <-time.After(grace):
		_ = p.cmd.Process.Kill() // fails only if it has ended
		<-p.exited
	}
}

// grace is the time that a child has to end, and to say why.
const grace = time.Second

// death returns the error of a child that has ended.
func (p *Process) death() error {
	<-p.exited
	if exit, ok := errors.AsType[*exec.ExitError](p.ended); ok {
		status, _ := exit.Sys().(syscall.WaitStatus)
		if status.Signaled() && status.Signal() == syscall.SIGTERM {
			return ErrTerminated
		}
	}
	if text := p.words.String(); text != "" {
		return fmt.Errorf("%w: %s", ErrDied, text)
	}
	if p.ended == nil {
		return ErrDied
	}
	return fmt.Errorf("%w: %w (it may have run out of memory)", ErrDied, p.ended)
}

// lastWords keeps what a child writes to standard error before it crashes.
type lastWords struct {
	mu   sync.Mutex
	text []byte
}

func (w *lastWords) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	const enough = 64 << 10
	if len(w.text) < enough {
		w.text = append(w.text, b[:min(len(b), enough)]...)
	}
	return len(b), nil
}

func (w *lastWords) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = w.text[:0]
}

// crashReport matches the first line of Go's report of a crash, on Unix and on Windows.
var crashReport = regexp.MustCompile(`^(?:SIG|Exception 0x|fatal error: |panic: )`)

// String returns the last line before Go's report of the crash, without the path of the source file
// with which ggml begins.
func (w *lastWords) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := ""
	for line := range strings.Lines(string(w.text)) {
		line = strings.TrimSpace(line)
		if crashReport.MatchString(line) {
			last = cmp.Or(last, line)
			break
		}
		last = cmp.Or(line, last)
	}
	if at := strings.Index(last, ": GGML_ASSERT"); at >= 0 {
		last = last[at+2:]
	}
	return last
}
