package corpus

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Windows are pieces of a text that all have the same length L in tokens, with their numbers:
// window i of a text holds its tokens [i·L, (i+1)·L). In a file of instructions, each instruction
// is a window of at most L tokens.
type Windows struct {
	Numbers []int
	Tokens  [][]int32
	Of      []int    // if the text has several parts, the part that each window is from
	Counted [][]bool // of instructions: for each window, which of its tokens belong to answers and count; nil: all
}

// Len returns the number of windows.
func (w Windows) Len() int { return len(w.Numbers) }

// First returns the first n windows, or all if there are fewer.
func (w Windows) First(n int) Windows {
	n = min(n, w.Len())
	first := Windows{Numbers: w.Numbers[:n], Tokens: w.Tokens[:n]}
	if w.Of != nil {
		first.Of = w.Of[:n]
	}
	if w.Counted != nil {
		first.Counted = w.Counted[:n]
	}
	return first
}

// Spread returns the indices of n windows that are evenly spread, or of all if there are fewer.
func (w Windows) Spread(n int) []int { return Spread(w.Len(), n) }

// Spread returns n of the indices below the given length, evenly spread, or all if there are fewer.
func Spread(length, n int) []int {
	n = min(n, length)
	list := make([]int, n)
	for i := range list {
		list[i] = (2*i + 1) * length / (2 * n)
	}
	return list
}

// Pick returns the windows with the given indices.
func (w Windows) Pick(indices []int) Windows {
	var p Windows
	for _, i := range indices {
		p.Numbers = append(p.Numbers, w.Numbers[i])
		p.Tokens = append(p.Tokens, w.Tokens[i])
		if w.Of != nil {
			p.Of = append(p.Of, w.Of[i])
		}
		if w.Counted != nil {
			p.Counted = append(p.Counted, w.Counted[i])
		}
	}
	return p
}

// HeldOut returns the windows that are held out: every fourth of the text, see [Divide].
func (w Windows) HeldOut() Windows { return w.ofFour(3) }

// ofFour returns the windows that have the given places, from 0, among every four of the text.
func (w Windows) ofFour(places ...int) Windows {
	var list []int
	for i, number := range w.Numbers {
		if slices.Contains(places, number%4) {
			list = append(list, i)
		}
	}
	return w.Pick(list)
}

// Encode returns the tokens of all windows as little-endian 32-bit integers, one after the other.
func (w Windows) Encode() []byte {
	var b []byte
	for _, tokens := range w.Tokens {
		for _, id := range tokens {
			b = binary.LittleEndian.AppendUint32(b, uint32(id))
		}
	}
	return b
}

// Decode is the inverse of [Windows.Encode] for windows of seqLen tokens with the given numbers.
func Decode(b []byte, numbers []int, seqLen int) (Windows, error) {
	if len(b) != 4*seqLen*len(numbers) {
		return Windows{}, fmt.Errorf("%d bytes of tokens, want %d windows of %d tokens", len(b), len(numbers), seqLen)
	}
	w := Windows{Numbers: numbers}
	for range numbers {
		tokens := make([]int32, seqLen)
		for i := range tokens {
			tokens[i] = int32(binary.LittleEndian.Uint32(b[4*i:]))
		}
		w.Tokens = append(w.Tokens, tokens)
		b = b[4*seqLen:]
	}
	return w, nil
}

// Cut cuts the tokens of a text into windows of seqLen tokens, numbered from the start. Tokens left
// over at the end are not used. name is the text's name in errors; limit, if not 0, is the maximum
// number of windows. It fails if the text is shorter than one window.
func Cut(name string, ids []int32, seqLen, limit int) (Windows, error) {
	n := len(ids) / seqLen
	if n == 0 {
		return Windows{}, fmt.Errorf("text %s has %d tokens, less than one window of --seq-len %d", name, len(ids), seqLen)
	}
	if limit > 0 {
		n = min(n, limit)
	}
	var w Windows
	for i := range n {
		w.Numbers = append(w.Numbers, i)
		w.Tokens = append(w.Tokens, ids[i*seqLen:(i+1)*seqLen])
	}
	return w, nil
}

// Split is a division of a text's windows by purpose. No window serves two purposes.
type Split struct {
	Calibration Windows // Hessians are summed over these
	Search      Windows // candidates are scored on these
	HeldOut     Windows // final scores come from these, which the search never saw
}

// minHeldOut is the minimum number of held-out windows: a standard error needs two.
const minHeldOut = 2

// Divide splits windows by purpose: of every four, the first two are for calibration, the third is
// for the search and the fourth is held out. It fails if there are too few for two held-out
// windows.
func Divide(name string, all Windows, seqLen int) (Split, error) {
	if want := 4 * minHeldOut; all.Len() < want {
		return Split{}, fmt.Errorf("text %s gives %d windows (%d tokens) of --seq-len %d; calibration, search and held-out text need %d windows (%d tokens): give a longer text or a smaller --seq-len",
			name, all.Len(), all.Len()*seqLen, seqLen, want, want*seqLen)
	}
	return Split{Calibration: all.ofFour(0, 1), Search: all.ofFour(2), HeldOut: all.HeldOut()}, nil
}
