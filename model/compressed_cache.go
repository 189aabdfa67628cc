package model

import (
	"encoding/json"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// cacheJSON is the kv_cache_scheme: how a runtime stores keys and values.
type cacheJSON struct {
	Bits      int             `json:"num_bits"`
	Type      string          `json:"type"`
	Strategy  string          `json:"strategy"`
	Symmetric bool            `json:"symmetric"`
	Dynamic   json.RawMessage `json:"dynamic"` // a word in some schemes
}

// check returns an error unless keys and values are FP8 numbers with a scale for each layer.
func (c *cacheJSON) check() error {
	if c == nil || c.Bits == 8 && c.Type == "float" && c.Strategy == "tensor" && c.Symmetric && string(c.Dynamic) == "false" {
		return nil
	}
	return fault.Unsupported("kv_cache_scheme of type %s with %d bits and strategy %q (float with 8 and tensor are supported)", c.Type, c.Bits, c.Strategy)
}

// CachePeaks returns, if the model's runtime stores keys and values as FP8 numbers, the largest
// ones that each block's scales leave room for; nil if it does not.
func (c *Checkpoint) CachePeaks() []CachePeaks { return c.cache }

// CacheModule returns the module of a checkpoint that has the k_scale and v_scale of a block.
func (c Config) CacheModule(block int) string {
	if c.family() == &gpt2 { // vLLM appends the inner ".attn" itself only to names that do not end in it.
		return fmt.Sprint(c.blockPrefix(), block, ".attn.attn")
	}
	return SubBlock(block, Attention)
}

// takeCache reads the scales of the cache and removes them from the tensors of the model. A scale
// that is missing is 1, as in vLLM.
func (c *Checkpoint) takeCache() error {
	c.cache = make([]CachePeaks, c.config.Layers)
	for i := range c.cache {
		of := c.config.CacheModule(i)
		for end, to := range map[string]*[]float32{".k": &c.cache[i].Keys, ".v": &c.cache[i].Values, ".q": nil} {
			name, scale := of+end+"_scale", []float32{1}
			if t, ok := c.tensors[name]; ok {
				if elements(t.Shape) != 1 || !t.kind.Known() {
					return fault.Malformed("tensor %s has type %s and shape %v, want one number", name, t.Type, t.Shape)
				}
				t.kind.Decode(scale, t.data)
				if s := float64(scale[0]); !(s > 0) || math.IsInf(s, 0) {
					return fault.Malformed("tensor %s is %v, want a scale above 0", name, s)
				}
			}
			if to != nil { // scales of queries are for attention in 8 bits
				*to = []float32{scale[0] * packed.MaxE4M3}
			}
			delete(c.tensors, name)
			delete(c.tensors, of+end+"_zero_point") // 0, as the scheme is symmetric
		}
	}
	return nil
}
