package model

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// Config is the structure of a model. It is read from a Hugging Face config.json or from the
// metadata of a GGUF file.
type Config struct {
	Arch         string // model_type in config.json, such as llama
	Layers       int    // transformer blocks
	Hidden       int    // width of the residual stream
	Heads        int    // query heads
	KVHeads      int    // key and value heads; divides Heads
	HeadDim      int    // width of a head; even, and not always Hidden/Heads
	FFN          int    // width of the feed-forward layer
	Vocab        int    // rows of the embedding; may exceed the tokenizer's vocabulary
	MaxPositions int    // length of the longest sequence in training

	NormEps     float64      // added to the mean square in RMSNorm
	RopeTheta   float64      // base of the rotary frequencies
	RopeScaling *RopeScaling // nil: none

	TieEmbeddings bool // the head is the embedding, without a tensor lm_head.weight
	QKVBias       bool // q_proj, k_proj and v_proj add a bias
	OutBias       bool // o_proj adds a bias
	QKNorm        bool // each head of q and k passes an RMSNorm before rotation (Qwen3)
	MLPBias       bool // the modules of the MLP add a bias
	FusedQKV      bool // queries, keys and values are one matrix
	FusedGateUp   bool // gate and up of the MLP are one matrix
	Ungated       bool // the MLP is down(act(up(x))), without a gate

	Activation       Activation
	LayerNorm        bool // norms subtract the mean, and add a bias; otherwise they are RMSNorms
	LearnedPositions bool // each position has an embedding, and nothing is rotated

	NormAfter      bool    // the output of each branch passes a norm before it is added
	NormAfterEps   float64 // replaces NormEps in those norms; 0: NormEps
	EmbeddingNorm  bool    // the embedding of a token passes an RMSNorm without weights
	EmbeddingScale float64 // factor of the embeddings of tokens where they are looked up; 0: 1
	AttentionScale float64 // factor of the products of queries and keys; 0: 1/sqrt(HeadDim)
	ResidualScale  float64 // factor of each branch's output; 0: 1
	LogitDivisor   float64 // 0: 1
	LogitCap       float64 // a logit x becomes LogitCap·tanh(x/LogitCap); 0: it stays
	ValueNorm      bool    // each head of values passes an RMSNorm without weights
	PairedHeads    bool    // element 2i of a head is rotated with 2i+1, and not element i with i+HeadDim/2
	RotaryDim      int     // first elements of a head that are rotated; 0: all
	GatedAttention bool    // each head's query is followed by gates of its output
	SeparateGate   bool    // such gates have a matrix of their own instead
	// QueryNormScale, unless it is 0, means that each head of q and k passes an RMSNorm without
	// weights. The queries are then multiplied by it.
	QueryNormScale float64

	DeltaNet  DeltaNet
	SharedFFN int // width of an expert that all tokens pass; 0: there is none

	SlidingWindow int     // number of positions visible to a query, itself included; 0: all before it
	FullLayers    int     // number of first layers without the sliding window
	WindowEvery   int     // every layer of this number has no sliding window: 6, 12, … for 6; 0: none
	LocalTheta    float64 // base of the rotary frequencies of layers with a sliding window, which are not scaled; 0: RopeTheta
	LocalHeadDim  int     // width of a head in layers with a sliding window; 0: HeadDim
	Windowed      []bool  // which layers have the sliding window; nil: see FullLayers and WindowEvery

	// Absent marks the sub-blocks that the model lacks: element 2b is for the attention of block b,
	// element 2b+1 for its MLP. The residual stream passes them unchanged. nil: the model has all.
	Absent []bool

	// SortedMLPs is set if the channels of each MLP are in the order of their importance, so that a
	// narrower MLP has the first ones.
	SortedMLPs bool
	// SortedHeads is set if the KV heads of each attention, with the query heads that share them,
	// are in the order of their importance.
	SortedHeads bool

	// Widths are the numbers of heads and the width of the MLP of each block; Heads, KVHeads and
	// FFN are then the maxima. nil: all blocks have these. See SetWidths.
	Widths []Width

	Experts      Experts // zero: the model has none
	ExpertFFN    int     // width of an expert; FFN may then be 0
	FusedExperts bool    // gate and up of the experts are one stack

	Unrotated      []bool // which layers have no rotary positions; nil: all have them
	RopeSections   []int  // pairs of a head for each axis of a picture; without effect on text
	SharedKVLayers int    // number of last layers that reuse the keys and values of an earlier one
	KeysAreValues  bool   // layers with full attention have one matrix for keys and values
	PerLayerDim    int    // width of each block's own embedding of a token; 0: there is none
	LayerScale     bool   // each block multiplies the residual stream by a number
	MTPLayers      int    // number of last layers that are MTP heads; their sub-blocks are Absent

	fullInterval int    // Qwen3.5's full_attention_interval, which DeltaNet.Blocks overrides
	deepstack    int    // number of first layers to which Qwen3-VL's vision encoder adds features
	table        *table // see GGUFLayout
}

// Summary describes a model that is called name for people, as "SmolLM2-135M llama 134.5 M
// parameters".
func (c Config) Summary(name string) string {
	return fmt.Sprintf("%s %s %.1f M parameters", name, c.Arch, float64(c.Parameters())/1e6)
}

// Family names the architecture for messages, as "architecture gemma4". GGUF files call Mixtral's
// llama too, so a mixture is said to be one.
func (c Config) Family() string {
	if c.Listed() && slices.ContainsFunc(families, func(f *family) bool { return f.gguf == c.Arch }) {
		return "this variant of architecture " + c.Arch
	}
	if c.Experts.Count > 0 {
		return "a mixture-of-experts (MoE) model of architecture " + c.Arch
	}
	return "architecture " + c.Arch
}

// Parameters returns the number of weights of the model, counting a tied embedding once.
func (c Config) Parameters() int64 {
	var n int64
	for _, t := range c.Tensors() {
		size := int64(1)
		for _, d := range t.Shape {
			size *= int64(d)
		}
		n += size
	}
	return n
}

// FixedParameters returns the number of weights outside the linear modules: embeddings, norms,
// biases and head.
func (c Config) FixedParameters() int64 {
	n := c.Parameters()
	for _, m := range c.Modules() {
		n -= int64(m.Rows) * int64(m.Cols)
	}
	return n
}

// Within caps a number of tokens at the model's number of positions, if that is known.
func (c Config) Within(tokens int) int {
	if c.MaxPositions > 0 {
		return min(tokens, c.MaxPositions)
	}
	return tokens
}

// Window returns the number of positions visible to a query in the block, itself included; 0 means
// all positions before it.
func (c Config) Window(block int) int {
	if block < c.FullLayers || c.WindowEvery > 0 && (block+1)%c.WindowEvery == 0 || c.Windowed != nil && !c.Windowed[block] {
		return 0
	}
	return c.SlidingWindow
}

// Rotates reports whether the attention of a block has rotary positions.
func (c Config) Rotates(block int) bool {
	return !c.LearnedPositions && (c.Unrotated == nil || !c.Unrotated[block])
}

// HeadDimOf returns the width of a head of attention in the block.
func (c Config) HeadDimOf(block int) int {
	if c.LocalHeadDim > 0 && c.Window(block) > 0 {
		return c.LocalHeadDim
	}
	return c.HeadDim
}

// Activation is the function between the modules of an MLP.
type Activation int

// The activations.
const (
	SiLU Activation = iota // x/(1+e^-x)
	GELU                   // x·Φ(x), with tanh in place of the normal distribution
)

// Limits on the numbers of a Config: far above any existing model, and low enough that no product
// of two of them overflows and no list of layers exhausts memory.
const (
	maxLayers = 1 << 12
	maxWidth  = 1 << 24
	maxVocab  = 1 << 26
)

// check returns an error that names the first invalid number of c.
func (c Config) check() error {
	for _, n := range []struct {
		name       string
		value, max int
	}{
		{"number of layers", c.Layers, maxLayers},
		{"hidden size", c.Hidden, maxWidth},
		{"number of attention heads", c.Heads, maxWidth},
		{"number of key-value heads", c.KVHeads, maxWidth},
		{"head dimension", c.HeadDim, maxWidth},
		{"feed-forward size", cmp.Or(c.FFN, c.ExpertFFN), maxWidth},
		{"vocabulary size", c.Vocab, maxVocab},
		{"number of positions", c.MaxPositions, math.MaxInt32},
	} {
		if n.value < 1 || n.value > n.max {
			return fault.Malformed("%s is %d, want 1 to %d", n.name, n.value, n.max)
		}
	}
	switch {
	case c.HeadDim%2 != 0 && !c.LearnedPositions:
		return fault.Malformed("head dimension %d is odd, which rotary positions do not allow", c.HeadDim)
	case c.Heads*c.HeadDim > maxWidth:
		return fault.Malformed("%d heads of width %d are more than %d in all", c.Heads, c.HeadDim, maxWidth)
	case !(c.NormEps >= 0 && c.NormEps < 1):
		return fault.Malformed("epsilon of the norms is %v, want 0 to 1", c.NormEps)
	case !c.LearnedPositions && !(c.RopeTheta > 0 && c.RopeTheta <= math.MaxFloat32):
		return fault.Malformed("rotary base is %v, want a positive number", c.RopeTheta)
	case c.SlidingWindow < 0 || c.FullLayers < 0 || c.WindowEvery < 0 || c.LocalTheta < 0 || c.LocalTheta > math.MaxFloat32:
		return fault.Malformed("sliding window of %d positions after %d full layers", c.SlidingWindow, c.FullLayers)
	}
	if err := c.checkWidths(); err != nil {
		return err
	}
	return c.RopeScaling.check(cmp.Or(c.RotaryDim, c.HeadDim))
}
