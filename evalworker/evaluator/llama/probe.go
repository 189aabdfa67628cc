package llama

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model/gguf"
)

// probe is a model that one type is timed on: a Llama whose blocks have that type, with next to no
// vocabulary.
type probe struct {
	turn
	shape   device.Shape
	kind    packed.GGMLType
	cache   packed.GGMLType            // type of the cache, if the turn has a depth
	lacking bool                       // llama.cpp does not load it
	tiles   map[packed.GGMLType][]byte // that its tensors repeat
}

// String names what is timed.
func (p *probe) String() string {
	if p.depth > 0 {
		return "KV cache in " + p.cache.String()
	}
	return p.kind.String()
}

// tile returns random weights in a type, which a tensor repeats. Zeros would be faster than real
// weights, since llama.cpp looks scales up in a table that is larger than the first cache.
func tile(kind packed.GGMLType) (data []byte, err error) {
	const rows, cols = 32, 2048
	rng, w := rand.New(rand.NewPCG(1, 2)), make([]float32, rows*cols)
	for i := range w {
		w[i] = float32(rng.NormFloat64() * float64(rows+i/cols*4) / 4000) // rows differ in size
	}
	if kind == packed.F32 || kind == packed.F16 {
		for _, x := range w {
			if kind == packed.F32 { // norms and embeddings
				data = binary.LittleEndian.AppendUint32(data, math.Float32bits(40*x))
			} else {
				data = binary.LittleEndian.AppendUint16(data, float16.EncodeF16(x))
			}
		}
		return data, nil
	}
	made, err := level.OfGGML(kind).Build(w, rows, cols, nil)
	if err != nil {
		return nil, err
	}
	return made.(*packed.GGML).Data(), nil
}

// write writes the probe as a GGUF file.
func (p *probe) write(path string) (err error) {
	if p.tiles == nil {
		p.tiles = map[packed.GGMLType][]byte{}
		for _, kind := range []packed.GGMLType{packed.F32, p.kind} {
			if p.tiles[kind], err = tile(kind); err != nil {
				return err
			}
		}
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	m, tensors := layout(p.shape, p.kind)
	w := bufio.NewWriterSize(f, 1<<20) // keeps its first error for Flush
	_, _ = w.Write(gguf.Header(m, tensors))
	for _, t := range tensors {
		for left, tile := gguf.Padded(t.Bytes()), p.tiles[t.Type]; left > 0; left -= int64(len(tile)) {
			_, _ = w.Write(tile[:min(left, int64(len(tile)))])
		}
	}
	return errors.Join(w.Flush(), f.Close())
}

// layout returns the keys and tensors of a probe.
func layout(s device.Shape, kind packed.GGMLType) (gguf.Metadata, []gguf.Tensor) {
	const words, headDim = 32, 64
	var m gguf.Metadata
	m.Set("general.architecture", "llama")
	m.Set("tokenizer.ggml.model", "no_vocab")
	m.Set("llama.attention.layer_norm_rms_epsilon", float32(1e-5))
	for _, n := range []struct {
		key   string
		value int
	}{
		{"vocab_size", words}, {"context_length", 512}, {"block_count", s.Blocks}, {"embedding_length", s.Hidden}, {"feed_forward_length", s.FFN},
		{"attention.head_count", s.Hidden / headDim}, {"attention.head_count_kv", s.Hidden / headDim / 4},
	} {
		m.Set("llama."+n.key, uint32(n.value))
	}
	var tensors []gguf.Tensor
	add := func(name string, kind packed.GGMLType, shape ...int) {
		tensors = append(tensors, gguf.Tensor{Name: name + ".weight", Type: kind, Shape: shape})
	}
	add("token_embd", packed.F32, words, s.Hidden)
	add("output_norm", packed.F32, s.Hidden)
	for i := range s.Blocks {
		block := fmt.Sprintf("blk.%d.", i)
		add(block+"attn_norm", packed.F32, s.Hidden)
		add(block+"attn_q", kind, s.Hidden, s.Hidden)
		add(block+"attn_k", kind, s.Hidden/4, s.Hidden)
		add(block+"attn_v", kind, s.Hidden/4, s.Hidden)
		add(block+"attn_output", kind, s.Hidden, s.Hidden)
		add(block+"ffn_norm", packed.F32, s.Hidden)
		add(block+"ffn_gate", kind, s.FFN, s.Hidden)
		add(block+"ffn_up", kind, s.FFN, s.Hidden)
		add(block+"ffn_down", kind, s.Hidden, s.FFN)
	}
	return m, tensors
}
