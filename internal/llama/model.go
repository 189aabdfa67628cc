//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"runtime"
	"slices"
	"unsafe"

	"github.com/ebitengine/purego"
)

// operands is the number of operands that a node has room for, used or not: GGML_MAX_SRC.
const operands = 10

// loaded is a model whose weights can be overwritten.
type loaded struct {
	words   int
	threads threadLimit
	exact   bool
	model   handle
	context handle
	size    int // tokens that the context holds
	length  int // tokens in its memory
	cache   CacheArgs

	prompts [][]int32 // the last prompt of each slot, if [Server.Answer] has made the context
	room    int       // tokens that each slot holds

	treeSize int // tokens that the context holds, if [Server.Continuations] has made it

	weights  map[string][]tensor // several where devices have copies, as of a head that is the embedding too
	names    []string            // of the weights, in the order of their first use
	products []product           // in the order of the graph
	watch    watcher
	err      error // of the watcher

	cpu        *computer
	beforeGELU map[string]bool // names of the nodes that GELU reads, if it is to be corrected
}

// watcher sees the nodes of a graph before and, if it returned true then, after they are computed.
// Returning false after a node ends the graph; see [stopsEarly].
type watcher func(t tensor, before bool) (bool, error)

// loadModel loads a model on a device. The CPU takes all that a GPU cannot.
func loadModel(a LoadArgs, d device, cpu *computer) (*loaded, error) {
	p := c.ModelParams()
	devices, layers := &[2]device{}, int32(0)
	if c.DeviceType(d) != 0 {
		devices[0], layers = d, int32(a.Blocks)
	}
	var pin runtime.Pinner
	pin.Pin(devices)
	defer pin.Unpin()
	if a.AsRun {
		p.setAsRun(devices, layers, !a.Unpacked)
	} else {
		p.set(devices, layers)
	}
	m := &loaded{exact: a.Exact, weights: map[string][]tensor{}, cpu: cpu, beforeGELU: map[string]bool{}}
	m.threads = threadLimit{most: a.Threads, adapts: a.FreeCoresOnly}
	if m.model = c.LoadModel(a.Path, p); m.model == 0 {
		return nil, loadError()
	}
	m.words = int(c.Words(c.Vocab(m.model)))
	return m, m.find(a.Names)
}

// newerFile matches what llama.cpp says about a file that a later version of its converter wrote.
var newerFile = regexp.MustCompile(`tensor '.*' not found|missing tensor|wrong number of tensors|invalid ggml type|unknown (?:model arch|pre-tok)`)

// loadError returns the error for a model that llama.cpp has just refused.
func loadError() error {
	reason := said()
	if newerFile.MatchString(reason) {
		reason += fmt.Sprintf("; if the file needs a later version than %s, %s", c.Version(), UseRelease)
	}
	return errors.New("llama.cpp cannot load the model" + reason)
}

// find runs a few tokens and notes which of the named tensors the graph reads.
func (m *loaded) find(names []string) error {
	known := map[string]bool{}
	for _, n := range names {
		known[n] = true
	}
	return m.run(make([]int32, 8), func(t tensor, _ bool) (bool, error) {
		m.noteGELU(t)
		if isProduct(t) && known[c.Name(t.source(0))] {
			m.products = append(m.products, product{c.Name(t.source(0)), t.source(1), c.Name(t.source(1))})
		}
		for i := range operands {
			w := t.source(i)
			if w == 0 {
				continue
			}
			name := c.Name(w)
			if !known[name] || slices.Contains(m.weights[name], w) {
				continue
			}
			if m.weights[name] == nil {
				m.names = append(m.names, name)
			}
			m.weights[name] = append(m.weights[name], w)
		}
		return false, nil
	})
}

// fit makes a context that holds n tokens.
func (m *loaded) fit(n int) error {
	if n <= m.size {
		return nil
	}
	if err := m.newContext(1, n, callback(m)); err != nil {
		return err
	}
	m.size = n
	return nil
}

// newContext replaces the context by one for several texts of n tokens each. llama.cpp calls
// watch, unless it is 0, for each node of a graph.
func (m *loaded) newContext(texts, n int, watch uintptr) error {
	p := m.contextParams(n, watch)
	if texts > 1 {
		p.share(texts)
	}
	return m.replaceContext(p, n)
}

// contextParams returns the parameters of a context for one text of n tokens.
func (m *loaded) contextParams(n int, watch uintptr) ctxParams {
	p := c.CtxParams()
	p.set(n, min(n, RowsAtOnce), m.exact, watch)
	p.store(m.cache)
	return p
}

// replaceContext replaces the context by one with the given parameters, for texts of n tokens.
func (m *loaded) replaceContext(p ctxParams, n int) error {
	m.freeContext()
	if m.context = c.NewContext(m.model, p); m.context == 0 {
		return fmt.Errorf("llama.cpp does not have enough memory for windows of %d tokens%s", n, said())
	}
	return nil
}

var (
	watched      *loaded // whose watcher the callback calls
	callbackAddr uintptr // purego never frees a callback, so there is one
)

// callback returns the function that llama.cpp calls for each node of a graph.
func callback(m *loaded) uintptr {
	watched = m
	if callbackAddr == 0 {
		callbackAddr = purego.NewCallback(func(t tensor, before bool, _ uintptr) uintptr {
			if watched.watch == nil || watched.err != nil {
				return 0
			}
			var wants bool
			if wants, watched.err = watched.watch(t, before); wants {
				return 1
			}
			return 0
		})
	}
	return callbackAddr
}

// run computes a window from an empty memory.
func (m *loaded) run(window []int32, watch watcher) error {
	if err := m.begin(len(window)); err != nil {
		return err
	}
	return m.extend(window, true, watch)
}

// begin empties the memory, with room for n tokens.
func (m *loaded) begin(n int) error {
	if err := m.fit(n); err != nil {
		return err
	}
	c.ClearMemory(c.Memory(m.context), true)
	m.length = 0
	return nil
}

// extend adds tokens to the memory. Logits exist for all of them or for the last.
func (m *loaded) extend(tokens []int32, all bool, watch watcher) error {
	if err := m.decode([]Addition{{At: m.length, Tokens: tokens}}, all, watch); err != nil {
		return err
	}
	m.length += len(tokens)
	return nil
}

// decode adds tokens to some texts in one batch. Logits exist for all tokens or for the last of each
// text.
func (m *loaded) decode(texts []Addition, all bool, watch watcher) error {
	var tokens []batchToken
	for _, text := range texts {
		slot := []int32{int32(text.Slot)}
		for i, id := range text.Tokens {
			last := i == len(text.Tokens)-1
			tokens = append(tokens, batchToken{id: id, position: int32(text.At + i), sequences: slot, logits: all || last})
		}
	}
	return m.compute(tokens, watch)
}

// compute runs one batch.
func (m *loaded) compute(tokens []batchToken, watch watcher) error {
	threads := int32(m.threads.count())
	c.SetThreads(m.context, threads, threads)
	m.watch, m.err = m.correct(watch), nil
	defer func() { m.watch = nil }()
	ok := computeBatch(m.context, tokens)
	if m.err != nil {
		return m.err
	}
	if !ok {
		return fmt.Errorf("llama.cpp cannot compute a window of %d tokens%s", len(tokens), said())
	}
	return nil
}

// predict adds tokens to a text, or begins a new one, and returns the logits of the next.
func (m *loaded) predict(a PredictArgs) ([]float32, error) {
	if a.Room > 0 {
		if err := m.begin(a.Room); err != nil {
			return nil, err
		}
	}
	if n := m.length + len(a.Tokens); n > m.size {
		return nil, fmt.Errorf("the text has %d tokens, but the context has room for %d", n, m.size)
	}
	if err := m.extend(a.Tokens, false, nil); err != nil {
		return nil, err
	}
	logits, err := m.logitsAt(-1)
	return slices.Clone(logits), err
}

// logitsAt returns the logits after the token at an index of the last batch, -1 for its last token.
// They are llama.cpp's memory, and valid until the next batch.
func (m *loaded) logitsAt(index int) ([]float32, error) {
	at := c.LastLogits(m.context, int32(index))
	if at == nil {
		return nil, errors.New("llama.cpp gives no logits" + said())
	}
	logits := unsafe.Slice((*float32)(at), m.words)
	if slices.ContainsFunc(logits, func(x float32) bool { return math.IsNaN(float64(x)) }) {
		return nil, errors.New(NotFinite)
	}
	return logits, nil
}

// freeContext frees the context, if there is one.
func (m *loaded) freeContext() {
	if m.context != 0 {
		c.FreeContext(m.context)
	}
	m.context, m.size, m.treeSize, m.prompts = 0, 0, 0, nil
}

func (m *loaded) free() {
	m.freeContext()
	c.FreeModel(m.model)
}
