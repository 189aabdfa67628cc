package model

import "slices"

// RopeTensors returns the float32 vectors in which a GGUF file stores the factors of the model's
// rope scaling. It returns nil if there is no scaling, or if keys express it.
func (c Config) RopeTensors() []Tensor {
	if factors := c.RopeFactors(); factors != nil {
		return []Tensor{namedVector(ropeFreqs, factors)}
	}
	if s := c.RopeScaling; s != nil && s.LongFactors != nil {
		return []Tensor{namedVector(ropeLong, s.LongFactors), namedVector(ropeShort, s.Factors)}
	}
	return nil
}

func namedVector(name string, x []float32) Tensor {
	t := vectorOf(x)
	t.Name = name
	return t
}

// derivedTensors returns the vectors that a GGUF file has in place of parameters of config.json.
// They are not weights, so they are neither trained nor stored in a checkpoint.
func (c Config) derivedTensors() []Tensor {
	list := c.RopeTensors()
	add := func(name string, x []float32) { list = append(list, namedVector(name, x)) }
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
