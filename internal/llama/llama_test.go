package llama_test

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
)

func TestMain(m *testing.M) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) // as the command does before it serves
	llamatest.Serve()
	signal.Reset(syscall.SIGTERM)
	os.Exit(m.Run())
}

// child is a child with the libraries loaded, for the length of a test.
type child struct {
	*llama.Process
	t      *testing.T
	spare  int    // threads that are requested beyond the first
	device string // if empty, models are loaded on the CPU
}

func start(t *testing.T) child {
	t.Helper()
	p, err := llama.Start(t.Context(), llamatest.Libraries(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return child{Process: p, t: t}
}

// call calls a method that must succeed.
func call[T any](c child, method string, args any) (reply T) {
	c.t.Helper()
	if err := c.Call(c.t.Context(), method, args, &reply); err != nil {
		c.t.Fatal(err)
	}
	return reply
}

// tiny returns a random model with the types of keys that llama.cpp takes.
func tiny(arch string) *modeltest.GGUF {
	g := modeltest.NewGGUF(modeltest.Families()[arch])
	g.Set("tokenizer.ggml.model", "no_vocab")
	g.Set(arch+".vocab_size", uint32(530))
	g.Set(arch+".context_length", uint32(512))
	g.Set(arch+".rope.dimension_count", uint32(8))
	return g
}

// load loads a model into the child.
func (c child) load(g *modeltest.GGUF) ([]llama.Weight, error) {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), "tiny.gguf")
	if err := os.WriteFile(path, g.Bytes(), 0o644); err != nil {
		c.t.Fatal(err)
	}
	a := llama.LoadArgs{Path: path, Device: c.device, Blocks: -1, Threads: 1 + c.spare, Exact: true, Memory: 1 << 20}
	for _, x := range g.Tensors {
		a.Names = append(a.Names, x.Name)
	}
	var weights []llama.Weight
	err := c.Call(c.t.Context(), llama.MethodLoad, a, &weights)
	return weights, err
}

var window = []int32{1, 5, 7, 9, 200, 4, 5, 7, 5, 7}

func total(x []float64) (sum float64) {
	for _, v := range x {
		sum += v
	}
	return sum
}

// TestWeights checks that weights which are written in place score as a file that has them, and that
// the dense ones, written back, are exactly the teacher's.
func TestWeights(t *testing.T) {
	c := start(t)
	dense, other := tiny("llama"), tiny("llama")
	changed := []string{"token_embd.weight", "blk.1.attn_q.weight", "blk.2.ffn_down.weight", "output.weight", "blk.0.attn_norm.weight"}
	for _, name := range changed {
		data := other.Tensor(name).Data
		for i := 0; i < len(data); i += 4 {
			data[i], data[i+1], data[i+2] = 0, 0, data[i+2]&0xf0
		}
	}
	if _, err := c.load(other); err != nil {
		t.Fatal(err)
	}
	want := call[llama.Scored](c, llama.MethodScore, llama.ScoreArgs{Window: window})
	weights, err := c.load(dense)
	if err != nil {
		t.Fatal(err)
	}
	if len(weights) != len(dense.Tensors) {
		t.Errorf("%d of %d tensors were found", len(weights), len(dense.Tensors))
	}
	call[llama.None](c, llama.MethodTeach, llama.TeachArgs{Key: "dense", Window: window})
	for _, name := range changed {
		call[llama.None](c, llama.MethodWrite, llama.WriteArgs{Name: name, Data: other.Tensor(name).Data})
	}
	got := call[llama.Scored](c, llama.MethodScore, llama.ScoreArgs{Key: "dense", Window: window})
	if a, b := total(got.NLL), total(want.NLL); a != b || len(got.NLL) != len(window)-1 || total(got.KL) < 0.01 {
		t.Errorf("NLL %v, from the file %v; KL %v", a, b, total(got.KL))
	}
	for _, name := range changed {
		data := dense.Tensor(name).Data
		half := len(data) / 8 * 4
		call[llama.None](c, llama.MethodWrite, llama.WriteArgs{Name: name, Data: data[:half]})
		call[llama.None](c, llama.MethodWrite, llama.WriteArgs{Name: name, Data: data[half:], Offset: int64(half)})
	}
	got = call[llama.Scored](c, llama.MethodScore, llama.ScoreArgs{Key: "dense", Window: window})
	for i, kl := range got.KL {
		if kl != 0 {
			t.Errorf("KL %v at position %d of the dense model from itself", kl, i)
		}
	}
	if got.SameTop != len(window)-1 {
		t.Errorf("the same token at %d positions", got.SameTop)
	}
	if err := c.Call(t.Context(), llama.MethodWrite, llama.WriteArgs{Name: changed[0], Data: make([]byte, 8), Offset: 530*48*4 - 4}, &llama.None{}); err == nil {
		t.Error("a write beyond the end of a tensor succeeds")
	}
}

// TestTeachers checks that predictions go when their memory is full, the oldest first, and that this
// is said.
func TestTeachers(t *testing.T) {
	c := start(t)
	if _, err := c.load(tiny("llama")); err != nil { // with room for 494 predictions
		t.Fatal(err)
	}
	long := make([]int32, 200)
	for _, key := range []string{"a", "b", "c"} {
		if key == "c" { // what was used last stays
			call[llama.Scored](c, llama.MethodScore, llama.ScoreArgs{Key: "a", Window: long})
		}
		call[llama.None](c, llama.MethodTeach, llama.TeachArgs{Key: key, Window: long})
	}
	for key, gone := range map[string]bool{"a": false, "b": true, "c": false} {
		if got := call[llama.Scored](c, llama.MethodScore, llama.ScoreArgs{Key: key, Window: long}); got.Untaught != gone {
			t.Errorf("%s: untaught %v", key, got.Untaught)
		}
	}
}

// TestPredict checks that a text which is continued token by token has the probabilities of the
// same window.
func TestPredict(t *testing.T) {
	c := start(t)
	if _, err := c.load(tiny("llama")); err != nil {
		t.Fatal(err)
	}
	want := call[llama.Scored](c, llama.MethodScore, llama.ScoreArgs{Window: window})
	at := 0
	for _, n := range []int{3, 1, 1, 4} {
		a := llama.PredictArgs{Tokens: window[at : at+n]}
		if at == 0 {
			a.Room = len(window)
		}
		at += n
		logits := call[llama.Floats](c, llama.MethodPredict, a).Values()
		sum := 0.0
		for _, x := range logits {
			sum += math.Exp(float64(x))
		}
		if nll := math.Log(sum) - float64(logits[window[at]]); math.Abs(nll-want.NLL[at-1]) > 1e-5 {
			t.Errorf("token %d: NLL %v, want %v", at, nll, want.NLL[at-1])
		}
	}
}

// TestChildDies checks that a failed assertion of ggml is an error with its text, and that cancelling
// a call does not wait for it.
func TestChildDies(t *testing.T) {
	c := start(t)
	g := tiny("qwen2")
	g.Set("qwen2.rope.dimension_count", uint32(64)) // more than a head has
	_, err := c.load(g)
	if !errors.Is(err, llama.ErrDied) || !strings.HasSuffix(err.Error(), "ended: GGML_ASSERT(n_embd_head == n_rot) failed") || c.Alive() {
		t.Errorf("error %v, alive %v", err, c.Alive())
	}
	c = start(t)
	if _, err := c.load(tiny("llama")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(50*time.Millisecond, cancel)
	for err = nil; err == nil; {
		err = c.Call(ctx, llama.MethodScore, llama.ScoreArgs{Window: make([]int32, 512)}, &llama.Scored{})
	}
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestChildEndsOnSIGTERM(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no SIGTERM")
	}
	c := start(t)
	if _, err := c.load(tiny("llama")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := c.Signal(syscall.SIGTERM)
	for err == nil {
		err = c.Call(ctx, llama.MethodScore, llama.ScoreArgs{Window: window}, &llama.Scored{})
	}
	if !errors.Is(err, llama.ErrTerminated) {
		t.Errorf("got %v, want %v", err, llama.ErrTerminated)
	}
}

// TestGramOfExtremeInputs gives a matrix inputs above and below the range of float16. It computes on
// a GPU if the libraries have one, as with `make vulkan`.
func TestGramOfExtremeInputs(t *testing.T) {
	const name, cols = "blk.0.attn_q.weight", 48
	c := start(t)
	for _, d := range c.Library.Devices {
		if d.GPU {
			c.device = d.Name
		}
	}
	gram := func(factors []float32) []float32 {
		g := tiny("llama")
		for i := range cols {
			binary.LittleEndian.PutUint32(g.Tensor("blk.0.attn_norm.weight").Data[4*i:], math.Float32bits(factors[i%len(factors)]))
		}
		if _, err := c.load(g); err != nil {
			t.Fatal(err)
		}
		call[[]llama.Inputs](c, llama.MethodWatch, llama.WatchArgs{Window: window, Names: []string{name}, Grams: true})
		return call[llama.Floats](c, llama.MethodSums, llama.SumsArgs{Name: name, To: cols}).Values()
	}
	factors := []float32{0x1p20, 1, 0x1p-30, 0}
	plain := gram([]float32{1})
	for i, got := range gram(factors) {
		row, col := i/cols, i%cols
		if want := plain[i] * factors[row%4] * factors[col%4]; got != want {
			t.Fatalf("entry %d, %d: got %v, want %v", row, col, got, want)
		}
	}
}

// linked returns a folder with links to some of the libraries, by their names there.
func linked(t *testing.T, links map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, to := range links {
		if err := os.Symlink(filepath.Join(llamatest.Libraries(t), to), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// TestLibrariesElsewhere loads what Homebrew installs: ggml is a package of its own, and its
// backends lie in a folder that only ggml knows. The working directory stands for that, which ggml
// searches as well.
func TestLibrariesElsewhere(t *testing.T) {
	good := llamatest.Libraries(t)
	if _, err := os.Stat(filepath.Join(good, "libllama.v0.9.0.so")); err != nil {
		t.Skip(err)
	}
	together := linked(t, map[string]string{"libllama.so": "libllama.v0.9.0.so", "libggml.so": "libggml.v0.9.0.so", "libggml-base.so": "libggml-base.so"})
	alone := linked(t, map[string]string{"libllama.so": "libllama.v0.9.0.so"})
	t.Setenv("LD_LIBRARY_PATH", good)
	t.Chdir(good)
	for name, dir := range map[string]string{"backends": together, "ggml": alone} {
		p, err := llama.Start(t.Context(), dir)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if len(p.Library.Devices) == 0 {
			t.Errorf("%s: no device", name)
		}
		p.Close()
	}
}

// TestWrongLibraries checks what is said about folders from which nothing can be used.
func TestWrongLibraries(t *testing.T) {
	for want, dir := range map[string]string{
		"has no libggml.so, and the system finds none: the installation of llama.cpp is incomplete": linked(t, map[string]string{"libllama.so": "libllama.v0.9.0.so", "libggml-base.so": "libggml-base.so"}),
		"is older than version 0.4.0, which this program needs: install it with":                    linked(t, map[string]string{"libllama.so": "libggml-base.so", "libggml.so": "libggml.v0.9.0.so", "libggml-base.so": "libggml-base.so"}),
		"finds no device, not even the CPU":                                                         linked(t, map[string]string{"libllama.so": "libllama.v0.9.0.so", "libggml.so": "libggml.v0.9.0.so", "libggml-base.so": "libggml-base.so"}),
	} {
		_, err := llama.Start(t.Context(), dir)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
