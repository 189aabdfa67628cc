//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"unsafe"

	"github.com/paretopress/paretopress/internal/machine"
)

// Server is what a child process does for its parent, one call at a time. Its methods are called by
// package net/rpc under the names above.
type Server struct {
	mu        sync.Mutex
	model     *loaded
	aside     []*loaded // to be timed in turns
	device    device
	cpu       device
	threads   int
	computers map[device]*computer
	teachers  map[string]*taught
	memory    int64 // for them
	clock     int64
	sums      []*sum
}

// Serve answers calls until in ends, and then ends the process, whatever it computes: a parent that
// is gone wants no answer.
func Serve(in io.Reader, out io.Writer) error {
	// The program's main function may have installed handlers, but nothing here listens to them.
	signal.Reset(os.Interrupt, syscall.SIGTERM)
	// Ctrl-C is for the parent. With signal.Ignore, Windows would still end this process.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	calls := rpc.NewServer()
	if err := calls.RegisterName("Llama", &Server{}); err != nil {
		return err
	}
	if _, err := io.WriteString(out, Ready); err != nil {
		return err
	}
	calls.ServeConn(pipe{in, out})
	return nil
}

// pipe is the child's end of the pipes.
type pipe struct {
	in io.Reader
	io.Writer
}

func (p pipe) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	if err != nil {
		os.Exit(0)
	}
	return n, nil
}

func (pipe) Close() error { return nil }

// Open loads the libraries of a folder. It is called once, and first.
func (s *Server) Open(folder string, out *Library) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := open(folder); err != nil {
		return err
	}
	*out = Library{Folder: folder, Version: strings.TrimSpace(c.Version() + ", ggml " + c.GGMLVersion())}
	out.StopsEarly = stopsEarly()
	for i := range c.Devices() {
		d := c.Device(i)
		var free, total uintptr
		c.DeviceMemory(d, &free, &total)
		kind := c.DeviceType(d)
		if kind == 0 {
			s.cpu = d
		} else if total == 0 { // a library for products, which the CPU uses
			continue
		}
		out.Devices = append(out.Devices, Device{Name: c.DeviceName(d), Description: c.Description(d), GPU: kind != 0, Integrated: kind == 2, Free: int64(free), Total: int64(total)})
	}
	return nil
}

// Load loads a model in place of the one before.
func (s *Server) Load(a LoadArgs, out *[]Weight) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.Threads = max(1, min(a.Threads, machine.Cores())) // see threadLimit
	s.device = cmp.Or(deviceNamed(a.Device), s.cpu)
	if a.Device != "" && c.DeviceName(s.device) != a.Device {
		return fmt.Errorf("llama.cpp has no device %s", a.Device)
	}
	if s.model != nil {
		s.model.free()
		s.model = nil
	}
	if !a.AsRun || s.computers == nil {
		if err := s.reset(a); err != nil {
			return err
		}
	}
	m, err := loadModel(a, s.device, s.computers[s.cpu])
	if err != nil {
		return err
	}
	s.model = m
	if s.device != s.cpu && !a.AsRun { // which has the predictions too
		var free, total uintptr
		c.DeviceMemory(s.device, &free, &total)
		s.memory = min(s.memory, int64(free)/2)
	}
	for _, name := range m.names {
		w := m.weights[name][0]
		*out = append(*out, Weight{Name: name, Type: w.kind(), Bytes: int64(c.Bytes(w)), SharesInput: m.sharesInput(name)})
	}
	return nil
}

// deviceNamed returns the device with a name, or 0.
func deviceNamed(name string) (named device) {
	for i := range c.Devices() {
		if d := c.Device(i); c.DeviceName(d) == name {
			named = d
		}
	}
	return named
}

// reset forgets all of the model before, and makes the devices ready.
func (s *Server) reset(a LoadArgs) error {
	for _, t := range s.teachers {
		t.free()
	}
	for _, x := range s.computers {
		x.free()
	}
	s.teachers, s.memory, s.threads, s.sums, s.computers = map[string]*taught{}, a.Memory, a.Threads, nil, map[device]*computer{}
	for _, d := range slices.Compact([]device{s.cpu, s.device}) {
		x, err := newComputer(d, a.Threads)
		if err != nil {
			return err
		}
		s.computers[d] = x
	}
	return nil
}

// computer returns the computer for what is to be done with a node: the device on which it lies.
func (s *Server) computer(node tensor) *computer {
	if c.OnHost(node.buffer()) {
		return s.computers[s.cpu]
	}
	return s.computers[s.device]
}

// Write overwrites a part of a weight, on all devices that have it.
func (s *Server) Write(a WriteArgs, _ *None) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.model.weights[a.Name] {
		if a.Offset < 0 || a.Offset+int64(len(a.Data)) > int64(c.Bytes(t)) {
			return fmt.Errorf("tensor %s has %d bytes, fewer than are to be written", a.Name, c.Bytes(t))
		}
		write(t, a.Data, uintptr(a.Offset))
	}
	return nil
}

// Teach keeps the predictions for a window. Where memory is short, those that were not used for the
// longest time go.
func (s *Server) Teach(a TeachArgs, _ *None) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.teachers[a.Key]; old != nil {
		old.free()
		delete(s.teachers, a.Key)
	}
	need := int64(4*s.model.words) * int64(len(a.Window)-a.Skip)
	for len(s.teachers) > 0 {
		total, oldest := need, ""
		for key, t := range s.teachers {
			total += t.bytes
			if oldest == "" || t.used < s.teachers[oldest].used {
				oldest = key
			}
		}
		if total <= s.memory {
			break
		}
		s.teachers[oldest].free()
		delete(s.teachers, oldest)
	}
	t, err := s.teach(a)
	if err != nil {
		return err
	}
	s.clock++
	t.used = s.clock
	s.teachers[a.Key] = t
	return nil
}

// Score scores the weights as they are on a window.
func (s *Server) Score(a ScoreArgs, out *Scored) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.teachers[a.Key]
	if t == nil && a.Key != "" {
		out.Untaught = true
		return nil
	}
	if t != nil {
		s.clock++
		t.used = s.clock
	}
	*out, err = s.score(a, t)
	return err
}

// Watch adds the inputs of a window to the sums, and returns what there is by now.
func (s *Server) Watch(a WatchArgs, out *[]Inputs) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(a.Names) == 0 { // the sums are no longer needed
		s.sums = nil
		return nil
	}
	if err := s.observe(a); err != nil {
		return err
	}
	for _, g := range s.sums {
		*out = append(*out, g.Inputs)
	}
	return nil
}

// Sums returns rows of the sums.
func (s *Server) Sums(a SumsArgs, out *Floats) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var of *sum
	if i := slices.IndexFunc(s.sums, func(g *sum) bool { return g.Names[0] == a.Name }); i >= 0 {
		if of = s.sums[i]; a.Own {
			of = of.own
		}
	}
	if of == nil || a.Expert < 0 || a.Expert >= len(of.sums) || a.From < 0 || a.To < a.From || a.To*of.Cols > len(of.sums[a.Expert]) {
		return errors.New("there are no such sums for " + a.Name)
	}
	out.Data = bytesOf(of.rows(a.Expert, a.From, a.To))
	return nil
}

// Predict continues a text and returns the logits of the next token.
func (s *Server) Predict(a PredictArgs, out *Floats) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	logits, err := s.model.predict(a)
	if err != nil {
		return err
	}
	out.Data = bytesOf(logits)
	return nil
}

// bytesOf returns the memory of some numbers.
func bytesOf(x []float32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(x))), 4*len(x))
}
