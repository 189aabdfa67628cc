// Command largemodel writes a Hugging Face folder with a model of random weights, by default a
// Llama of the shape of a 7B model (13.5 GB in bfloat16). `make large` uses it to check that models
// larger than memory can be evaluated.
//
//	go run ./bench/largemodel -out /tmp/7b [-layers 32] [-hidden 4096] [-ffn 11008] [-heads 32] [-kv-heads 32] [-vocab 32000]
//	go run ./bench/largemodel -out /tmp/35b -like qwen3.6-35b-a3b [-layers 32] [-vocab 32000]
package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// model is the shape of a model. In a Llama, the width of a head is hidden/heads.
type model struct {
	layers, hidden, ffn, heads, kvHeads, vocab int

	valueHeads int // of the delta nets of Qwen3.5; 0: a Llama
	experts    int // each with ffn channels, like the shared one; 0: a dense MLP
}

// tensor is a vector of ones, a matrix or a stack of matrices.
type tensor struct {
	name  string
	shape []int
}

func of(name string, shape ...int) tensor { return tensor{name, shape} }

func main() {
	log.SetFlags(0)
	var m model
	out := flag.String("out", "", "folder to make")
	flag.IntVar(&m.layers, "layers", 32, "")
	flag.IntVar(&m.hidden, "hidden", 4096, "")
	flag.IntVar(&m.ffn, "ffn", 11008, "")
	flag.IntVar(&m.heads, "heads", 32, "")
	flag.IntVar(&m.kvHeads, "kv-heads", 32, "")
	flag.IntVar(&m.vocab, "vocab", 32000, "at least 256")
	like := flag.String("like", "", "take the blocks of qwen3.6-35b-a3b or qwen3.8-27b")
	flag.Parse()
	if blocks, ok := qwens[*like]; ok {
		blocks.layers, blocks.vocab = m.layers, m.vocab
		m = blocks
	} else if *like != "" {
		log.Fatalf("largemodel: -like %s is not known", *like)
	}
	if *out == "" {
		log.Fatal("largemodel: -out names no folder")
	}
	if err := m.write(*out); err != nil {
		log.Fatalf("largemodel: %v", err)
	}
}

// write writes the folder: a shard for each layer, one for the tensors outside the layers, and the
// files beside them.
func (m model) write(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	index := map[string]string{}
	var bytes int64
	for l := range m.layers + 1 {
		name := fmt.Sprintf("model-%05d-of-%05d.safetensors", l+1, m.layers+1)
		tensors := m.layer(l)
		if l == m.layers {
			tensors = []tensor{of("lm_head.weight", m.vocab, m.hidden), of("model.embed_tokens.weight", m.vocab, m.hidden), of("model.norm.weight", m.hidden)}
		}
		for _, t := range tensors {
			index[t.name] = name
			bytes += t.bytes()
		}
		if err := writeShard(filepath.Join(dir, name), tensors, uint64(l)); err != nil {
			return err
		}
	}
	list, err := json.Marshal(map[string]any{"metadata": map[string]any{"total_size": bytes}, "weight_map": index})
	if err != nil {
		return err
	}
	for name, data := range map[string][]byte{"config.json": m.configJSON(), "tokenizer.json": modeltest.ByteTokenizer(), "model.safetensors.index.json": list} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// configJSON returns the config.json.
func (m model) configJSON() []byte {
	if m.valueHeads > 0 {
		return m.qwenJSON()
	}
	c := modeltest.Model{
		Arch: "llama", Layers: m.layers, Hidden: m.hidden, Heads: m.heads, KVHeads: m.kvHeads, HeadDim: m.hidden / m.heads, FFN: m.ffn, Vocab: m.vocab,
		NormEps: 1e-5, Theta: 10000, Positions: 4096, BF16: true,
	}
	return c.ConfigJSON()
}

func (m model) layer(l int) []tensor {
	p := fmt.Sprintf("model.layers.%d.", l)
	all := []tensor{of(p+"input_layernorm.weight", m.hidden), of(p+"post_attention_layernorm.weight", m.hidden)}
	if m.valueHeads > 0 {
		return append(all, m.qwenLayer(p, l)...)
	}
	return slices.Concat(all, m.attention(p, m.hidden/m.heads, 1), m.mlp(p+"mlp."))
}

// attention returns the matrices of attention. q_proj has so many times the width of its heads.
func (m model) attention(p string, headDim, times int) []tensor {
	q, kv := m.heads*headDim, m.kvHeads*headDim
	return []tensor{
		of(p+"self_attn.q_proj.weight", times*q, m.hidden), of(p+"self_attn.k_proj.weight", kv, m.hidden),
		of(p+"self_attn.v_proj.weight", kv, m.hidden), of(p+"self_attn.o_proj.weight", m.hidden, q),
	}
}

func (m model) mlp(p string) []tensor {
	return []tensor{of(p+"gate_proj.weight", m.ffn, m.hidden), of(p+"up_proj.weight", m.ffn, m.hidden), of(p+"down_proj.weight", m.hidden, m.ffn)}
}

func (t tensor) bytes() int64 {
	n := int64(2)
	for _, d := range t.shape {
		n *= int64(d)
	}
	return n
}

// writeShard writes a safetensors file. Weights have a standard deviation of 1/√cols.
func writeShard(path string, tensors []tensor, seed uint64) error {
	header := map[string]any{}
	var at int64
	for _, t := range tensors {
		header[t.name] = map[string]any{"dtype": "BF16", "shape": t.shape, "data_offsets": []int64{at, at + t.bytes()}}
		at += t.bytes()
	}
	head, err := json.Marshal(header)
	if err != nil {
		return err
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	w := bufio.NewWriterSize(f, 1<<20)
	w.Write(binary.LittleEndian.AppendUint64(nil, uint64(len(head)))) // w keeps an error until Flush
	w.Write(head)
	rng := rand.New(rand.NewPCG(seed, 7))
	for _, t := range tensors {
		cols := t.shape[len(t.shape)-1]
		deviation, row := 1/math.Sqrt(float64(cols)), make([]byte, 2*cols)
		for range t.bytes() / int64(len(row)) {
			for j := 0; j < len(row); j += 2 {
				x := float32(1)
				if len(t.shape) > 1 {
					// The sum of four uniform numbers is close enough to normal, and fast to
					// compute.
					u := rng.Uint64()
					s := float64(u&0xffff) + float64(u>>16&0xffff) + float64(u>>32&0xffff) + float64(u>>48)
					x = float32((s/0xffff - 2) * math.Sqrt(3) * deviation)
				}
				binary.LittleEndian.PutUint16(row[j:], uint16(math.Float32bits(x)>>16))
			}
			w.Write(row)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return f.Close()
}
