package tokenizer

import (
	"math"
	"unicode/utf8"
)

// bpe holds the vocabulary and the merges. Words are UTF-8; their symbols are bytes or characters.
type bpe struct {
	chars    bool               // symbols are characters
	fallback bool               // characters that are not tokens become the tokens of their bytes
	ids      map[string]int32   // tokens that can occur in words, by their bytes
	merges   map[[2]int32]merge // result of merging two neighbouring tokens
	bytes    [256]int32         // the token of each byte; -1: none
	unk      int32              // token for unknown symbols; -1: they are omitted
	fuse     bool               // neighbouring unknown symbols become one unk
	whole    bool               // a word that is a token is not split, whatever the merges
}

// merge is the rank of a merge, lower first, and the resulting token.
type merge struct{ rank, id int32 }

// merger is the working memory of bpe.encode.
type merger struct {
	symbols []symbol
	heap    []candidate
}

// symbol is a node in the linked list of a word's symbols. A symbol that was merged into the one
// before it has id -1.
type symbol struct{ id, prev, next int32 }

// candidate is a possible merge of the symbol at pos with the next one; id is the resulting token
// when it was proposed.
type candidate struct{ rank, pos, id int32 }

func (c candidate) less(d candidate) bool {
	return c.rank < d.rank || c.rank == d.rank && c.pos < d.pos
}

// encode appends the tokens of a word. It applies the merge of lowest rank, leftmost first, until
// none applies. It takes O(n log n) for n bytes.
func (b *bpe) encode(ids []int32, word string, m *merger) []int32 {
	if b.whole {
		if id, ok := b.ids[word]; ok {
			return append(ids, id)
		}
	}
	if len(word) > math.MaxInt32 {
		panic("engine: a word of 2 GiB")
	}
	m.symbols, m.heap = m.symbols[:0], m.heap[:0]
	if b.chars {
		m.startChars(b, word)
	} else {
		m.startBytes(b, word)
	}
	if n := len(m.symbols); n > 0 {
		m.symbols[n-1].next = -1
	}
	for i := range len(m.symbols) - 1 {
		m.propose(b, int32(i))
	}
	for len(m.heap) > 0 {
		c := m.pop()
		left := &m.symbols[c.pos]
		if left.id < 0 || left.next < 0 {
			continue
		}
		right := m.symbols[left.next]
		// An outdated candidate still counts if the present pair makes the same token. The
		// reference accepts it too, which matters if two pairs make one token.
		if now, ok := b.merges[[2]int32{left.id, right.id}]; !ok || now.id != c.id {
			continue
		}
		m.symbols[left.next].id = -1
		left.id, left.next = c.id, right.next
		if right.next >= 0 {
			m.symbols[right.next].prev = c.pos
			m.propose(b, c.pos)
		}
		if left.prev >= 0 {
			m.propose(b, left.prev)
		}
	}
	for _, s := range m.symbols {
		if s.id >= 0 {
			ids = append(ids, s.id)
		}
	}
	return ids
}

// add appends a symbol to the list.
func (m *merger) add(id int32) {
	n := int32(len(m.symbols))
	m.symbols = append(m.symbols, symbol{id, n - 1, n + 1})
}

// startBytes creates the list of symbols of a word: one token for each byte.
func (m *merger) startBytes(b *bpe, word string) {
	unknown := false // the previous symbol is unk
	for i := range len(word) {
		id := b.bytes[word[i]]
		if id < 0 && (b.unk < 0 || unknown && b.fuse) {
			continue
		}
		if unknown = id < 0; unknown {
			id = b.unk
		}
		m.add(id)
	}
}

// startChars creates the list of symbols of a word: one token for each character, or the tokens of
// its bytes, or unk.
func (m *merger) startChars(b *bpe, word string) {
	unknown := false // an unk is pending
	flush := func() {
		if unknown {
			m.add(b.unk)
		}
		unknown = false
	}
	for len(word) > 0 {
		_, n := utf8.DecodeRuneInString(word)
		char := word[:n]
		word = word[n:]
		if id, ok := b.ids[char]; ok {
			flush()
			m.add(id)
			continue
		}
		if b.fallback && b.hasBytes(char) {
			// A pending unk comes later, as in the reference.
			for i := range len(char) {
				m.add(b.bytes[char[i]])
			}
			continue
		}
		if b.unk >= 0 {
			if !b.fuse {
				flush()
			}
			unknown = true
		}
	}
	flush()
}

// hasBytes reports whether every byte of s has a token.
func (b *bpe) hasBytes(s string) bool {
	for i := range len(s) {
		if b.bytes[s[i]] < 0 {
			return false
		}
	}
	return true
}

// propose adds the merge of the symbol at pos with the next to the heap, if there is one.
func (m *merger) propose(b *bpe, pos int32) {
	s := m.symbols[pos]
	to, ok := b.merges[[2]int32{s.id, m.symbols[s.next].id}]
	if !ok {
		return
	}
	m.heap = append(m.heap, candidate{to.rank, pos, to.id})
	for i := len(m.heap) - 1; i > 0; {
		up := (i - 1) / 2
		if !m.heap[i].less(m.heap[up]) {
			break
		}
		m.heap[i], m.heap[up] = m.heap[up], m.heap[i]
		i = up
	}
}

// pop removes and returns the first candidate of the heap.
func (m *merger) pop() candidate {
	h := m.heap
	first, last := h[0], len(h)-1
	h[0] = h[last]
	h = h[:last]
	for i := 0; ; {
		down := 2*i + 1
		if down >= len(h) {
			break
		}
		if down+1 < len(h) && h[down+1].less(h[down]) {
			down++
		}
		if !h[down].less(h[i]) {
			break
		}
		h[i], h[down] = h[down], h[i]
		i = down
	}
	m.heap = h
	return first
}

// byteRune maps bytes to the characters that represent them in the files of byte-level BPE:
// printable Latin-1 characters to themselves, the other 68 bytes to the characters from U+0100 on.
var byteRune = func() (table [256]rune) {
	next := rune(0x100)
	for b := range rune(256) {
		if b >= '!' && b <= '~' || b >= 0xa1 && b <= 0xac || b >= 0xae {
			table[b] = b
			continue
		}
		table[b] = next
		next++
	}
	return table
}()

// runeByte is the inverse of byteRune.
var runeByte = func() map[rune]byte {
	table := map[rune]byte{}
	for b, r := range byteRune {
		table[r] = byte(b)
	}
	return table
}()

// pieceBytes returns the bytes that a token in a file represents; ok is false if a character
// represents none.
func pieceBytes(token string) (b []byte, ok bool) {
	b = make([]byte, 0, len(token))
	for _, r := range token {
		c, ok := runeByte[r]
		if !ok {
			return nil, false
		}
		b = append(b, c)
	}
	return b, true
}
