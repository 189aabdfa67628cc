package model

// Replacement is a level that replaces a unit of the model: a linear module
// ("model.layers.0.mlp.up_proj"), a sub-block ("model.layers.0.mlp"), the embeddings
// ("model.embed_tokens", which include a tied head) or an untied head ("lm_head").
type Replacement struct {
	Name string // name of the level
	// Source identifies what else the weights depend on: the bank that they come from, or a delta
	// merged into them.
	Source string
	// Weights are the weights of a module. nil drops the unit: its output is 0, so the residual
	// stream passes a sub-block unchanged. Sub-blocks can only be dropped; embeddings and head
	// cannot be dropped. If the weights of all modules of a sub-block have fewer channels or heads
	// than the model, the sub-block becomes narrower: see Config.Narrowed.
	Weights Weights
	// Bias replaces the bias of a module whose weights have fewer rows than the model's, or the same
	// rows in another order. nil: the model's bias.
	Bias []float32
	// Inputs rounds the inputs of the module or the head; nil: they are not rounded.
	Inputs Rounding
	// Layers has, of a unit of the cache, what rounds each block's part of it, in place of Inputs. It
	// follows from Name and Source.
	Layers []Rounding
}

// Rounds returns what rounds the keys or the values of a block, for a unit of the cache; nil: they
// are not rounded.
func (r Replacement) Rounds(block int) Rounding {
	if r.Layers != nil {
		return r.Layers[block]
	}
	return r.Inputs
}

// Rounding rounds the inputs of a module in the way of a runtime that multiplies numbers of few
// bits. Its values are comparable: equal ones round alike.
type Rounding interface {
	// Round rounds the input features of one position in place.
	Round(x []float32)
	// String names the format.
	String() string
}

// Variant maps units to their replacements. Units that are not in the map are unchanged; nil is the
// dense model.
type Variant map[string]Replacement

// The units of a variant beside the model's own: the keys and the values of all layers, whose
// Inputs round the heads of each position as a runtime's cache stores them. They have no weights.
const (
	CacheKeys   = "cache.keys"
	CacheValues = "cache.values"
)

// CachePeaks are the largest magnitudes that the keys and the values of a block have on a text, of
// each channel of all heads: [KVHeads*HeadDim] each, keys after rotary embedding. They are nil for
// a block without attention.
type CachePeaks struct{ Keys, Values []float32 }

// Key identifies a replacement of a unit: replacements with equal keys have equal weights and round
// their inputs alike, as long as the model is loaded.
func (r Replacement) Key() string {
	key := r.Name
	if r.Source != "" {
		key += " " + r.Source
	}
	if r.Inputs != nil {
		key += " of " + r.Inputs.String()
	}
	return key
}
