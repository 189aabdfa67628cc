package training

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
)

// examples are sequences of tokens to train on.
type examples struct {
	tokens  [][]int32
	counted [][]bool // for each example, which tokens count as predictions; nil: all
	cut     []bool   // which examples were truncated to a window; nil: none
	skipped int      // number of examples left out because they have nothing to predict
}

// truncated returns the number of examples that were truncated to a window.
func (e examples) truncated() (n int) {
	for _, cut := range e.cut {
		if cut {
			n++
		}
	}
	return n
}

// textExamples returns windows of a text as examples in which every token counts.
func textExamples(w corpus.Windows) examples { return examples{tokens: w.Tokens} }

// add adds an example, truncated to seqLen tokens.
func (e *examples) add(tokens []int32, counted []bool, seqLen int) {
	cut := len(tokens) > seqLen
	if cut {
		tokens, counted = tokens[:seqLen], counted[:seqLen]
	}
	if len(tokens) < 2 || !slices.Contains(counted[1:], true) {
		e.skipped++
		return
	}
	e.tokens, e.counted, e.cut = append(e.tokens, tokens), append(e.counted, counted), append(e.cut, cut)
}

// addText adds a text in windows of seqLen tokens, in which every token counts. Each starts with
// the token begin, unless that is negative.
func (e *examples) addText(tokens []int32, begin int32, seqLen int) {
	if begin < 0 {
		for window := range slices.Chunk(tokens, seqLen) {
			e.add(window, slices.Repeat([]bool{true}, len(window)), seqLen)
		}
		return
	}
	if len(tokens) > 0 && tokens[0] == begin {
		tokens = tokens[1:]
	}
	for part := range slices.Chunk(tokens, seqLen-1) {
		window := append([]int32{begin}, part...)
		e.add(window, slices.Repeat([]bool{true}, len(window)), seqLen)
	}
}

// split holds out every fourth example.
func (e examples) split() (train, heldOut examples) {
	var kept, held []int
	for i := range e.tokens {
		if i%4 == 3 {
			held = append(held, i)
		} else {
			kept = append(kept, i)
		}
	}
	train = e.pick(kept)
	train.skipped = e.skipped
	return train, e.pick(held)
}

// pick returns the examples with the given indices.
func (e examples) pick(numbers []int) examples {
	var p examples
	for _, i := range numbers {
		p.tokens = append(p.tokens, e.tokens[i])
		if e.counted != nil {
			p.counted = append(p.counted, e.counted[i])
		}
		if e.cut != nil {
			p.cut = append(p.cut, e.cut[i])
		}
	}
	return p
}

// digest returns the SHA-256 of the tokens and of which of them count.
func (e examples) digest() string {
	h := sha256.New()
	for i, tokens := range e.tokens {
		var b []byte
		for p, id := range tokens {
			b = binary.LittleEndian.AppendUint32(b, uint32(id)<<1)
			if e.counted == nil || e.counted[i][p] {
				b[len(b)-4] |= 1
			}
		}
		h.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(tokens))))
		h.Write(b)
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

// microbatchExamples returns the indices of the examples in microbatch n, of size examples each.
// All count examples are shuffled once per epoch. The result depends on the arguments alone, so
// that a training can resume anywhere.
func microbatchExamples(seed uint64, count, size, n int) []int {
	out := make([]int, 0, size)
	for at := n * size; len(out) < size; {
		epoch := at / count
		rng := rand.New(rand.NewPCG(seed, uint64(epoch)))
		turn := rng.Perm(count)
		take := min(size-len(out), count-at%count)
		out = append(out, turn[at%count:][:take]...)
		at += take
	}
	return out
}
