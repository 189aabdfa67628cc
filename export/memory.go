package export

import (
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// Memory is what llama.cpp holds while a model runs, in bytes, for one text at a time and flash
// attention, or what vLLM does.
type Memory struct {
	Weights int64 `json:"weights_bytes"`
	Cache   int64 `json:"cache_bytes"`   // keys and values of the context, and the states of recurrent layers
	Compute int64 `json:"compute_bytes"` // for the activations of a batch and its logits; 0 for vLLM
}

// Total returns the sum.
func (m Memory) Total() int64 { return m.Weights + m.Cache + m.Compute }

// CacheTypes are the types that llama.cpp stores keys and values in, the largest first. A type
// applies to all layers.
var CacheTypes = level.GGMLCacheTypes

// CacheType is how a runtime stores keys or values: one of [CacheTypes], or another one for vLLM.
type CacheType interface {
	// Block returns how many numbers are stored together.
	Block() int
	// Bytes returns the size of rows x cols numbers.
	Bytes(rows, cols int) int64
	// Quantized reports whether they have fewer than 16 bits.
	Quantized() bool
}

// ParseCacheType returns the type of keys or values with a name of llama.cpp's, such as q8_0.
func ParseCacheType(name string) (packed.GGMLType, error) {
	var names []string
	for _, t := range CacheTypes {
		if t.String() == name {
			return t, nil
		}
		names = append(names, t.String())
	}
	return 0, fmt.Errorf("llama.cpp has no KV cache of type %q: want %s", name, strings.Join(names, ", "))
}

// Numbers of llama.cpp's defaults and of its buffers.
const (
	batchTokens  = 512 // -ub
	cellMultiple = 256 // of tokens that a cache has room for
	hiddenCopies = 6.1 // of a batch's hidden states that are alive beside the logits, at most
	textsAtOnce  = 4   // whose last logits llama-server keeps
	valueBlock   = 64  // numbers of a head that are rotated together, of values
)

// Numbers of vLLM 0.32: the tokens of a page, and of those that are computed while a window slides,
// with the defaults of its server on cards of less than 70 GB.
const (
	pageTokens    = 16
	slidingTokens = 4096
)

// Holding says how the memory that llama.cpp needs for a model depends on its context and on the
// types of its cache.
type Holding struct {
	weights int64
	state   int64 // of recurrent layers
	layers  []cached
	widest  int64 // numbers for each token of a batch where most are alive
	words   int64
	hidden  int64
	beside  int64 // numbers for each token that are alive all the time
	batch   int   // tokens that are computed together
	paged   bool  // by vLLM
	mlx     bool  // it is held by mlx-lm
	scales  int64 // bytes of the scales of an FP8 cache
}

// cached is a layer that keeps keys and values.
type cached struct {
	keys, values       int // numbers for a token
	keyHead, valueHead int // numbers of a head
	window             int // tokens that it sees; 0: all
}

// MemoryOf returns what llama.cpp holds of a model, whose weights are as in its GGUF file or as
// [GGUF] would write it. The cache is that which llama.cpp makes: of layers with a sliding window
// so many tokens, of latent attention one vector, of recurrent layers a state whatever the context.
func MemoryOf(ck *model.Checkpoint) (Holding, error) {
	meta, tensors := ck.Metadata(), []gguf.Tensor{}
	for _, part := range ck.Parts() {
		tensors = append(tensors, part.Tensors...)
	}
	if ck.Config().GGUFLayout() {
		meta = ck.Parts()[0].Metadata
	}
	if meta == nil {
		f, err := plan(ck, nil, GGUFOptions{})
		if err != nil {
			return Holding{}, err
		}
		meta = f.meta
		for _, t := range f.tensors {
			tensors = append(tensors, gguf.Tensor{Name: t.name, Shape: t.shape, Type: t.kind})
		}
	}
	g, err := gguf.Parse(gguf.Header(meta, nil))
	if err != nil {
		return Holding{}, err
	}
	return holding(g, tensors)
}

// VLLMMemoryOf returns what vLLM holds of a model whose weights are in a Hugging Face folder,
// without the buffers, which vLLM measures when it starts.
func VLLMMemoryOf(ck *model.Checkpoint) (Holding, error) {
	h, err := MemoryOf(ck)
	if err != nil {
		return h, err
	}
	h.paged = true
	h.scales, err = hfCacheBytes(ck)
	return h, err
}

// At returns the memory at a context of n tokens, whose keys and values have the given types. It
// returns an error if the heads are not whole blocks of them.
func (h Holding) At(n int, keys, values CacheType) (Memory, error) {
	if h.paged {
		return h.pages(n, keys, values), nil
	}
	if h.mlx {
		return h.inMLX(n), nil
	}
	m := Memory{Weights: h.weights, Cache: h.state}
	cells := padded(n)
	batch := int64(min(h.batch, n))
	seen := map[int]bool{} // lengths of caches, each with a mask of its own
	for _, l := range h.layers {
		if l.values == 0 && keys != values {
			return m, fmt.Errorf("keys in %v and values in %v: latent attention needs the same KV cache type for both", keys, values)
		}
		if l.keyHead%keys.Block() != 0 || l.valueHead%values.Block() != 0 {
			return m, fmt.Errorf("the head dimension %d is not a multiple of the block sizes of %v keys and %v values; use f16", l.keyHead, keys, values)
		}
		room := cells
		if l.window > 0 {
			room = min(cells, padded(l.window+h.batch))
		}
		seen[room] = true
		m.Cache += keys.Bytes(room, l.keys) + values.Bytes(room, l.values)
		if keys.Quantized() && l.keyHead%valueBlock == 0 {
			m.Cache += 4 * square(rotated(l.keyHead))
		}
		if values.Quantized() && l.values > 0 && l.valueHead%valueBlock == 0 {
			m.Cache += 4 * square(valueBlock)
		}
	}
	for room := range seen {
		m.Compute += 2 * batch * int64(room)
	}
	m.Compute += 4*batch*(max(h.words, h.widest)+h.beside) + int64(hiddenCopies*float64(4*batch*h.hidden)) + 4*textsAtOnce*h.words
	return m, nil
}

// pages returns what vLLM needs for one text: pages of its tokens, and one page that stays free.
func (h Holding) pages(n int, keys, values CacheType) Memory {
	m := Memory{Weights: h.weights, Cache: h.state}
	if keys.Quantized() {
		m.Cache += h.scales
	}
	for _, l := range h.layers {
		room := n
		if l.window > 0 {
			room = min(n, l.window+slidingTokens)
		}
		room = (room+pageTokens-1)/pageTokens*pageTokens + pageTokens
		m.Cache += keys.Bytes(room, l.keys) + values.Bytes(room, l.values)
	}
	return m
}

// Longest returns the longest context, at most limit, at which all takes no more than a number of
// bytes, in steps of 256 tokens; 0 if there is none.
func (h Holding) Longest(bytes int64, limit int, keys, values CacheType) int {
	steps := sort.Search(limit/cellMultiple, func(i int) bool {
		m, err := h.At((i+1)*cellMultiple, keys, values)
		return err != nil || m.Total() > bytes
	})
	return steps * cellMultiple
}

// Latent reports whether keys and values are one vector, and so have one type.
func (h Holding) Latent() bool {
	return slices.ContainsFunc(h.layers, func(l cached) bool { return l.values == 0 })
}

// Single reports whether several texts at a time take more memory than one, since each has sliding
// windows or states of its own.
func (h Holding) Single() bool {
	return h.state > 0 || slices.ContainsFunc(h.layers, func(l cached) bool { return l.window > 0 })
}

// Batch returns the same for batches of n tokens, llama-server's -ub, in place of 512: buffers are
// smaller then, and long texts are read more slowly.
func (h Holding) Batch(n int) Holding {
	h.batch = n
	return h
}

// With returns the same for weights of another size.
func (h Holding) With(weights int64) Holding {
	h.weights = weights
	return h
}

func padded(tokens int) int { return (tokens + cellMultiple - 1) / cellMultiple * cellMultiple }

func square(n int) int64 { return int64(n) * int64(n) }

// rotated returns the number of keys that are rotated together: the greatest power of two that
// divides a head.
func rotated(head int) int { return head & -head }

// slidingEvery has the periods of architectures whose files do not say which layers slide: of so
// many layers one sees all tokens.
var slidingEvery = map[string]int{
	"gemma2": 2, "gemma3": 6, "gemma3n": 5, "cohere2": 4, "olmo2": 4, "gpt-oss": 2, "llama4": 4, "exaone-moe": 4, "smallthinker": 4, "afmoe": 4,
	"muse-glimmer": 4,
}

// architecture reads the numbers of a model from the metadata of its file.
type architecture struct {
	*gguf.File
	name string
}

// number returns a block's value of a metadata key, which holds either one number for all blocks or
// a list with a number for each.
func (a architecture) number(key string, block, def int) int {
	key = a.name + "." + key
	if a.IsArray(key) {
		if list, err := a.Ints(key); err == nil && block < len(list) {
			return list[block]
		}
		return def
	}
	n, err := a.Int(key, def)
	if err != nil {
		return def
	}
	return n
}

// window returns the sliding window of a block, 0 if it has none or if nobody knows.
func (a architecture) window(block int) int {
	const pattern = "attention.sliding_window_pattern"
	window := a.number("attention.sliding_window", block, map[string]int{"gemma2": 4096, "llama4": 8192}[a.name])
	if a.IsArray(a.name + "." + pattern) {
		return window * min(1, a.number(pattern, block, 0))
	}
	every := a.number(pattern, block, slidingEvery[a.name])
	if slidingEvery[a.name] == 0 || every > 0 && block%every == every-1 {
		return 0
	}
	return window
}

// holding adds up what is alive of a model.
func holding(g *gguf.File, tensors []gguf.Tensor) (Holding, error) {
	name, err := g.String("general.architecture", "")
	if err != nil {
		return Holding{}, err
	}
	a := architecture{g, name}
	h := Holding{batch: batchTokens, hidden: int64(a.number("embedding_length", 0, 0))}
	rows, recurrent := map[string]int{}, map[int]string{} // of matrices; of blocks
	blocks := 0
	for _, t := range tensors {
		h.weights += t.Bytes()
		n := 1
		for _, d := range t.Shape[:len(t.Shape)-1] {
			n *= d
		}
		rows[t.Name] = n
		if t.Name == "token_embd.weight" {
			h.words = int64(n)
		}
		if in := blockTensor.FindStringSubmatch(t.Name); in != nil {
			block, err := strconv.Atoi(in[1])
			if err != nil {
				return h, err
			}
			blocks = max(blocks, block+1)
			if kind := stateful.FindString(in[2]); kind != "" {
				recurrent[block] = kind
			}
		}
	}
	if !g.Bool(name+".attention.causal", true) { // it reads texts as a whole, and writes none
		return h, nil
	}
	blocks -= a.number("nextn_predict_layers", 0, 0)
	own := blocks - a.number("attention.shared_kv_layers", 0, 0) // the others read the cache of these
	for b := range blocks {
		if kind := recurrent[b]; kind != "" {
			h.state += 4 * a.state(kind, b)
			h.widest = max(h.widest, int64(8*(a.number("ssm.inner_size", b, 0)+a.number("ssm.group_count", b, 0)*a.number("ssm.state_size", b, 0))))
		}
		if l := a.cached(b, rows, recurrent[b] != ""); b < own && l.keys > 0 {
			h.layers = append(h.layers, l)
		}
		ffn, experts := int64(a.number("feed_forward_length", b, 0)), int64(a.number("expert_used_count", b, 0))
		h.widest = max(h.widest, 3*ffn, experts*(3*int64(a.number("expert_feed_forward_length", b, 0))+2*h.hidden))
		h.beside += 2 * int64(a.number("embedding_length_per_layer_input", b, 0))
	}
	return h, nil
}

// blockTensor finds the number of a block and the rest in the name of a tensor.
var blockTensor = regexp.MustCompile(`^blk\.(\d+)\.(.*)`)

// stateful matches the tensors of layers that carry a state from token to token.
var stateful = regexp.MustCompile(`^(?:ssm_|time_mix|shortconv)`)

// cached returns what a block keeps for each token, given the rows of the model's matrices.
func (a architecture) cached(block int, rows map[string]int, recurrent bool) cached {
	of := func(part string) int { return rows[fmt.Sprintf("blk.%d.%s.weight", block, part)] }
	heads := a.number("attention.head_count", block, 1)
	kvHeads := a.number("attention.head_count_kv", block, heads)
	hidden := a.number("embedding_length", block, 0)
	l := cached{window: a.window(block), keys: of("attn_k"), values: of("attn_v")}
	length := func(kind string) int {
		n := a.number("attention."+kind+"_length", block, hidden/max(1, heads))
		if l.window > 0 {
			n = a.number("attention."+kind+"_length_swa", block, n)
		}
		return n
	}
	l.keyHead, l.valueHead = length("key"), length("value")
	switch latent := of("attn_kv_a_mqa"); {
	case latent > 0 && a.Has(a.name+".attention.key_length_mla"): // the values are a part of the keys
		l.keys, l.values, l.keyHead = latent, 0, latent
	case latent > 0:
		l.keys, l.values = heads*l.keyHead, heads*l.valueHead
	case l.keys > 0 && l.values == 0: // one matrix for both
		l.values = l.keys
	case l.keys == 0 && of("attn_qkv") > 0 && !recurrent:
		l.keys, l.values = kvHeads*l.keyHead, kvHeads*l.valueHead
	}
	return l
}

// state returns the numbers that a recurrent layer keeps, whatever the length of a text.
func (a architecture) state(kind string, block int) int64 {
	n := func(key string) int64 { return int64(a.number(key, block, 0)) }
	hidden := n("embedding_length")
	switch kind {
	case "time_mix":
		return max(1, n("token_shift_count"))*hidden + hidden*n("wkv.head_size")
	case "shortconv":
		return (n("shortconv.l_cache") - 1) * hidden
	}
	if head := n("kda.head_dim"); head > 0 {
		inner := n("attention.head_count") * head
		return 3*(n("ssm.conv_kernel")-1)*inner + head*inner
	}
	inner, size := n("ssm.inner_size"), n("ssm.state_size")
	return (n("ssm.conv_kernel")-1)*(inner+2*n("ssm.group_count")*size) + size*inner
}
