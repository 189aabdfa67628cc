package objective

import (
	"maps"
	"math"
	"slices"
)

// Positions counts the scored positions of a text by how near a model's prediction is to the dense
// model's.
type Positions struct {
	SameTop int `json:"same_top"` // with the same most probable token
	// KL has the number of positions with a KL divergence in each bin: see [klBin].
	KL map[uint16]int `json:"kl"`
	// Of a mixture that the engine computes: the choices of experts, one for each position and
	// block, and those in which at least one expert is not the dense model's.
	Choices      int `json:"choices,omitempty"`
	OtherChoices int `json:"other_choices,omitempty"`
}

// klBin returns the bin of a KL divergence: the exponent and the first 6 bits of the mantissa of
// a float32, so that a bin reaches over at most 1/64 of its values. Bin 0 is for 0 and for what
// rounding made negative.
func klBin(kl float32) uint16 { return uint16(math.Float32bits(max(kl, 0)) >> 17) }

// Add adds the KL divergences of some positions, of which sameTop have the same most probable token.
func (p *Positions) Add(kl []float32, sameTop int) {
	if p.KL == nil {
		p.KL = map[uint16]int{}
	}
	for _, v := range kl {
		p.KL[klBin(v)]++
	}
	p.SameTop += sameTop
}

// PerToken summarises the predictions of a model at single positions beside the dense model's, in
// the numbers that llama-perplexity --kl-divergence prints. Quantiles are right within 1 %.
type PerToken struct {
	Median  float64 `json:"kl_median"` // nats
	P99     float64 `json:"kl_p99"`    // 99 % of the positions have at most this KL divergence
	P999    float64 `json:"kl_p999"`   // 99.9 %
	SameTop float64 `json:"same_top"`  // share of the positions with the same most probable token
	// Rerouted is the share of a mixture's choices of experts that differ: see [Positions]. It is 0
	// where it is not known.
	Rerouted float64 `json:"rerouted,omitempty"`
}

// Summary returns nil if no position was counted.
func (p *Positions) Summary() *PerToken {
	if p == nil || len(p.KL) == 0 {
		return nil
	}
	n := 0
	for _, count := range p.KL {
		n += count
	}
	return &PerToken{p.quantile(0.5, n), p.quantile(0.99, n), p.quantile(0.999, n), float64(p.SameTop) / float64(n), float64(p.OtherChoices) / float64(max(p.Choices, 1))}
}

// quantile returns the middle of the bin that has the position at a share of all n.
func (p *Positions) quantile(share float64, n int) float64 {
	at := int(float64(share * float64(n)))
	for _, bin := range slices.Sorted(maps.Keys(p.KL)) {
		if at -= p.KL[bin]; at < 0 {
			if bin == 0 {
				return 0
			}
			return float64(math.Float32frombits(uint32(bin)<<17 | 1<<16))
		}
	}
	return math.Inf(1)
}
