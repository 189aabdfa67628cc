package model

// DeltaNet describes the gated delta nets that some blocks have in place of attention. Value head h
// reads key head h mod KeyHeads, as in GGUF files.
//
// S. Yang, J. Kautz and A. Hatamizadeh, Gated Delta Networks, arXiv 2412.06464.
type DeltaNet struct {
	Blocks     []bool // which blocks have one; nil: none has
	Kernel     int    // positions that the causal convolution reads
	HeadDim    int    // of queries, keys and values
	KeyHeads   int
	ValueHeads int  // a multiple of KeyHeads
	Joined     bool // two modules, and not four, read the residual stream
}

// Channels returns the number of queries, keys and values of a position, which pass the
// convolution.
func (n DeltaNet) Channels() int { return (2*n.KeyHeads + n.ValueHeads) * n.HeadDim }

// Indices in [Branch.Tensors] of a delta net.
const (
	NetConvolution = iota // [Channels, Kernel], the current position last
	NetDecay              // [ValueHeads], not positive
	NetStepBias           // [ValueHeads]
	NetNorm               // [HeadDim]
)

// deltaNet describes a block's delta net. The rows of all modules but the last are, in this order:
// the channels, the gates of the output, and for each value head the strength of an update and the
// step of the decay.
func (c Config) deltaNet(b int) Branch {
	n, values := c.DeltaNet, c.DeltaNet.ValueHeads*c.DeltaNet.HeadDim
	br := c.newBranch(b, Attention)
	br.Kind = KindDeltaNet
	if n.Joined {
		c.addModule(&br, "attn_qkv_gate", QKV, n.Channels()+values, c.Hidden)
		c.addModule(&br, "ssm_beta_alpha", "beta_alpha", 2*n.ValueHeads, c.Hidden)
	} else {
		c.addModule(&br, "attn_qkv", QKV, n.Channels(), c.Hidden)
		c.addModule(&br, "attn_gate", OutputGate, values, c.Hidden)
		c.addModule(&br, "ssm_beta", "beta", n.ValueHeads, c.Hidden)
		c.addModule(&br, "ssm_alpha", "alpha", n.ValueHeads, c.Hidden)
	}
	c.addModule(&br, "ssm_out", O, c.Hidden, values)
	br.Tensors = []TensorSpec{
		NetConvolution: {c.name(b, "ssm_conv1d.weight"), []int{n.Channels(), n.Kernel}},
		NetDecay:       {c.name(b, "ssm_a"), []int{n.ValueHeads}},
		NetStepBias:    {c.name(b, "ssm_dt.bias"), []int{n.ValueHeads}},
		NetNorm:        {c.name(b, "ssm_norm.weight"), []int{n.HeadDim}},
	}
	return br
}

// tiled returns the order of numbers in GGUF files, of which each value head has width after the
// first skip. In a checkpoint the value heads of one key head are neighbors; ggml repeats all key
// heads in turn.
func (n DeltaNet) tiled(skip, width int) func(int) int {
	return func(i int) int {
		if i < skip {
			return i
		}
		head := (i - skip) / width
		return skip + (head%n.KeyHeads*(n.ValueHeads/n.KeyHeads)+head/n.KeyHeads)*width + (i-skip)%width
	}
}

func tiledHeads(c Config) func(int) int  { return c.DeltaNet.tiled(0, 1) }
func tiledValues(c Config) func(int) int { return c.DeltaNet.tiled(0, c.DeltaNet.HeadDim) }

func tiledChannels(c Config) func(int) int {
	return c.DeltaNet.tiled(2*c.DeltaNet.KeyHeads*c.DeltaNet.HeadDim, c.DeltaNet.HeadDim)
}
