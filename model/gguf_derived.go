package model

import "slices"

// derivedTensors returns the vectors that a GGUF file has in place of parameters of config.json.
// They are not weights, so they are neither trained nor stored in a checkpoint.
func (c Config) derivedTensors() (list []Tensor) {
	add := func(name string, x []float32) {
		t := vectorOf(x)
		t.Name = name
		list = append(list, t)
	}
	if factors := c.RopeFactors(); factors != nil {
		add(ropeFreqs, factors)
	}
	if s := c.RopeScaling; s != nil && s.LongFactors != nil {
		add(ropeLong, s.LongFactors)
		add(ropeShort, s.Factors)
	}
	for b := 0; b < c.Layers && c.QueryNormScale != 0; b++ {
		add(ggml.of(b, "attn_q_norm.weight"), slices.Repeat([]float32{float32(c.QueryNormScale)}, c.HeadDim))
		add(ggml.of(b, "attn_k_norm.weight"), slices.Repeat([]float32{1}, c.HeadDim))
	}
	return list
}

// vector reads such a tensor from a GGUF file. The result has at least one element.
func (p *params) vector(name string) []float32 {
	t, ok := p.tensors[name]
	p.malformedIf(!ok, "tensor %s is missing", name)
	p.malformedIf(t.Type != "F32", "tensor %s is of type %s, want F32", name, t.Type)
	p.malformedIf(len(t.Shape) != 1 || t.Cols() < 1 || t.Cols() > maxWidth, "tensor %s has shape %v", name, t.Shape)
	return Decode(t.Weights()).Data
}
