package engine

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/workpool"
	"github.com/paretopress/paretopress/model"
)

// Options of Load.
type Options struct {
	Threads  int      // number of threads; 0 means GOMAXPROCS
	Numerics Numerics // Exact or Fast
	// Cache is the memory, in bytes, for decoded weights, and for hidden states shared by
	// candidates or activations kept for the backward pass of Gradient. 0 disables it. It affects
	// speed, never a result.
	Cache int64
	// Vocab, unless it is 0, limits the model to so many of its first tokens, as if the other rows
	// of the embedding and the head were not there. It is for scoring, not for gradients.
	Vocab int
}

// Model is a transformer that scores candidates. Weights stay in their stored form
// and are decoded when a candidate needs them, a sub-block at a time.
//
// A Model uses several threads internally but must not be used by several goroutines concurrently.
type Model struct {
	config     model.Config
	numerics   Numerics
	threads    int
	pool       *workpool.Pool
	checkpoint *model.Checkpoint
	embedding  choice
	head       choice
	tokenNorm  *norm          // of the embeddings where they are looked up; nil: none
	positions  *positions     // nil: none
	branches   []*branch      // in forward order
	idle       []model.Module // matrices without an effect: see model.Config.Idle
	carries    carries
	norm       norm            // after the last block
	rotaries   [2]*rotary      // of branches without and with a sliding window; the same if they agree
	units      map[string]bool // names of linear modules and sub-blocks
	allHeads   []int           // 0 … Heads-1
	zeros      map[string]zeros

	decoded *lru[*panels]
	spare   map[[2]int][]*panels
	states  *lru[[]float32]
	free    map[int][]float32 // memory for a state, by its size
	pending int64             // maximum size in bytes of the hidden states waiting for the head

	teacher  *model.Checkpoint // the last other one whose predictions were used
	teachers int               // number of times that it has changed
	ignored  []int32           // see Ignore

	advanced int // sub-blocks applied to batches so far

	scratch chan *scratch // one for each thread
	work    *batch        // last batch; the next one reuses its buffers
	inputs  tap
	back    *backward // the last call of Gradient; nil before the first
}

// linear is y = W·x + bias.
type linear struct {
	name       string
	role       model.Role
	rows, cols int
	stack      bool          // of a matrix for each expert, or a table: it is never decoded whole
	dense      model.Weights // weights in the checkpoint
	bias       []float32     // nil: none
}

// positions are embeddings of positions, which are added to the embeddings of tokens.
type positions struct {
	name string
	data []float32 // [MaxPositions x Hidden]
}

// maxModules is the largest number of modules in a branch.
const maxModules = 6

// minPending is the minimum memory for hidden states waiting for the head. The teacher's logits are
// computed once for all of them.
const minPending = 64 << 20

// Load prepares the model of a checkpoint, which must stay open as long as the
// model is in use. Weights are decoded when they are first needed.
//
// Errors name the tensor that is missing or has the wrong shape, or the vector that
// holds a NaN or an infinity.
func Load(ck *model.Checkpoint, o Options) (*Model, error) {
	if o.Threads < 0 {
		return nil, fmt.Errorf("engine: %d threads", o.Threads)
	}
	if o.Cache < 0 {
		return nil, fmt.Errorf("engine: a cache of %d bytes", o.Cache)
	}
	if c := ck.Config(); !Supports(c) {
		return nil, fault.Unsupported("architecture %s: the built-in engine cannot run this model", c.Arch)
	}
	if o.Threads == 0 {
		o.Threads = runtime.GOMAXPROCS(0)
	}
	m := &Model{
		config:   ck.Config(),
		numerics: o.Numerics,
		threads:  o.Threads,
		pool:     workpool.NewPool(o.Threads),
		units:    make(map[string]bool),
		zeros:    make(map[string]zeros),
		spare:    make(map[[2]int][]*panels),
		free:     make(map[int][]float32),
		pending:  max(minPending, o.Cache/8),
		scratch:  make(chan *scratch, o.Threads),
		work:     new(batch),
	}
	if o.Vocab > 0 {
		m.config.Vocab = min(o.Vocab, m.config.Vocab)
	}
	// Separate halves: with one cache, a model whose weights do not fit would evict every state.
	m.decoded = newLRU(o.Cache/2, (*panels).bytes, m.recycle)
	m.states = newLRU(o.Cache/2, func(x []float32) int64 { return 4 * int64(len(x)) }, m.recycleState)
	for range o.Threads {
		m.scratch <- new(scratch)
	}
	if err := m.load(ck); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Reload takes the weights of another checkpoint with the same configuration. Threads
// and memory are reused, so a training that changes every weight needs no new model for each step.
// After an error the model can only be closed.
func (m *Model) Reload(ck *model.Checkpoint) error {
	if !reflect.DeepEqual(ck.Config(), m.config) {
		return fmt.Errorf("engine: a model is reloaded from a checkpoint of another configuration")
	}
	m.decoded.clear()
	m.dropStates()
	clear(m.zeros)
	return m.load(ck)
}

func (m *Model) load(ck *model.Checkpoint) error {
	c := ck.Config()
	embedding, err := tensor(ck, c.EmbeddingUnit(), c.Vocab, c.Hidden)
	if err != nil {
		return err
	}
	if m.norm, err = m.loadNorm(ck, c.LastNorm(), c.Hidden); err != nil {
		return err
	}
	if c.LogitDivisor != 0 { // the head's input stands for its output
		kernel.Scale(m.norm.weight, float32(1/c.LogitDivisor))
	}
	head := embedding
	m.units[c.EmbeddingUnit()] = true
	if !c.TieEmbeddings {
		if head, err = tensor(ck, c.HeadUnit(), c.Vocab, c.Hidden); err != nil {
			return err
		}
		m.units[c.HeadUnit()] = true
	}
	if c.EmbeddingNorm {
		m.tokenNorm = &norm{weight: ones(nil, c.Hidden), eps: float32(c.NormEps)}
	}
	if c.LearnedPositions {
		if m.positions, err = loadPositions(ck, c); err != nil {
			return err
		}
	}
	m.checkpoint = ck
	m.embedding = choice{key: c.EmbeddingUnit(), name: c.EmbeddingUnit(), weights: embedding.Weights()}
	m.head = choice{key: headKey, name: model.Head, weights: head.Weights(), cap: float32(c.LogitCap), ignored: m.ignored}
	if !c.TieEmbeddings {
		m.head.name = c.HeadUnit()
	}
	m.idle, m.carries = nil, carriesOf(c)
	idle := c.Idle()
	for _, module := range c.Matrices() {
		if idle[module.Name] {
			m.idle, m.units[module.Name] = append(m.idle, module), true
		}
	}
	m.rotaries = newRotaries(c)
	m.branches, m.allHeads = nil, m.allHeads[:0]
	for h := range c.Heads {
		m.allHeads = append(m.allHeads, h)
	}
	for _, of := range c.Branches() {
		br, err := m.loadBranch(ck, of)
		if err != nil {
			return err
		}
		m.branches = append(m.branches, br)
	}
	return nil
}

// loadBranch reads the norms and biases of a branch, and finds its weights.
func (m *Model) loadBranch(ck *model.Checkpoint, of model.Branch) (_ *branch, err error) {
	c, br := m.config, &branch{name: of.Name, block: of.Block, sub: of.Sub}
	if of.Norm != "" {
		if br.norm, err = m.loadNorm(ck, of.Norm, c.Hidden); err != nil {
			return nil, err
		}
	}
	if br.beside, err = m.optionalNorm(ck, of.Beside, c.Hidden); err != nil {
		return nil, err
	}
	if br.after, err = m.optionalNorm(ck, of.After, c.Hidden); err != nil {
		return nil, err
	}
	if br.after != nil && c.NormAfterEps != 0 {
		br.after.eps = float32(c.NormAfterEps)
	}
	if of.Scale != "" {
		if br.scale, err = vector(ck, of.Scale+".weight", 1); err != nil {
			return nil, err
		}
	}
	m.units[br.name] = true
	for _, module := range of.Modules {
		t, err := tensor(ck, module.Name, module.Shape()...)
		if err != nil {
			return nil, err
		}
		l := &linear{name: module.Name, role: module.Role, rows: module.Rows, cols: module.Cols, stack: module.Count > 1, dense: t.Weights()}
		if c.HasBias(module.Role) {
			if l.bias, err = vector(ck, model.BiasOf(module.Name), module.Rows); err != nil {
				return nil, err
			}
		}
		br.modules = append(br.modules, l)
		m.units[module.Name] = true
	}
	switch {
	case of.Kind == model.KindDeltaNet:
		br.mixer, err = m.loadDeltaNet(ck, of)
	case of.Kind == model.KindExperts:
		br.mixer, err = m.loadExperts(ck, of)
	case of.Kind == model.KindPerLayer:
		br.mixer, err = m.loadPerLayer(ck, of, br)
	case of.Sub == model.Attention:
		br.mixer, err = m.loadAttention(ck, of)
	case c.FusedGateUp:
		br.mixer = fusedMLP{}
	case c.Ungated:
		br.mixer = plainMLP{}
	default:
		br.mixer = gatedMLP{}
	}
	return br, err
}

// small decodes the small tensors of a branch.
func small(ck *model.Checkpoint, specs []model.TensorSpec) (all [][]float32, _ error) {
	for _, spec := range specs {
		t, err := ck.Tensor(spec.Name)
		if err == nil {
			err = t.Check()
		}
		if err != nil {
			return nil, err
		}
		all = append(all, model.Decode(t.Weights()).Data)
	}
	return all, nil
}

// loadNorm reads a norm of n numbers.
func (m *Model) loadNorm(ck *model.Checkpoint, name string, n int) (norm, error) {
	of := norm{name: name, eps: float32(m.config.NormEps)}
	var err error
	if of.weight, err = vector(ck, name+".weight", n); err != nil || !m.config.LayerNorm {
		return of, err
	}
	of.ones = ones(nil, n)
	of.bias, err = vector(ck, name+".bias", n)
	return of, err
}

// optionalNorm is loadNorm, or nil for the name "".
func (m *Model) optionalNorm(ck *model.Checkpoint, name string, n int) (*norm, error) {
	if name == "" {
		return nil, nil
	}
	of, err := m.loadNorm(ck, name, n)
	return &of, err
}

// loadPositions decodes the embeddings of positions.
func loadPositions(ck *model.Checkpoint, c model.Config) (*positions, error) {
	t, err := tensor(ck, c.PositionTensor(), c.MaxPositions, c.Hidden)
	if err != nil {
		return nil, err
	}
	p := &positions{name: c.PositionTensor(), data: make([]float32, c.MaxPositions*c.Hidden)}
	t.DecodeRows(0, c.MaxPositions, p.data)
	if at := notFinite(p.data); at >= 0 {
		return nil, fault.NotFinite("engine: tensor %s: row %d holds a weight that is NaN or infinite", p.name, at/c.Hidden)
	}
	return p, nil
}

// tensor finds a tensor and checks its shape.
func tensor(ck *model.Checkpoint, name string, shape ...int) (model.Tensor, error) {
	t, err := ck.Tensor(name)
	if err != nil {
		return model.Tensor{}, err
	}
	if !slices.Equal(t.Shape, shape) {
		return model.Tensor{}, fmt.Errorf("engine: tensor %s has shape %v; the model needs %v", name, t.Shape, shape)
	}
	return t, nil
}

// vector decodes a one-dimensional tensor.
func vector(ck *model.Checkpoint, name string, n int) ([]float32, error) {
	t, err := tensor(ck, name, n)
	if err != nil {
		return nil, err
	}
	x := make([]float32, n)
	t.DecodeRows(0, 1, x)
	if at := notFinite(x); at >= 0 {
		return nil, fault.NotFinite("engine: tensor %s: element %d is NaN or infinite", name, at)
	}
	return x, nil
}

// Config returns the model's configuration.
func (m *Model) Config() model.Config { return m.config }

// Numerics returns the model's arithmetic.
func (m *Model) Numerics() Numerics { return m.numerics }

// Close stops the model's threads and frees its memory. The model must not be used afterwards.
func (m *Model) Close() {
	m.pool.Close()
	m.branches, m.decoded, m.spare, m.states, m.free = nil, nil, nil, nil, nil
	m.work, m.inputs, m.scratch, m.back = nil, tap{}, nil, nil
}

// Supports reports whether [Load] takes models of a configuration, forward and backward. Package
// model describes more: some only well enough to convert and to round them.
func Supports(c model.Config) bool { return !c.Listed() }
