package tokenizer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/paretopress/paretopress/internal/fault"
)

// spmSpace represents a space in the tokens of SentencePiece (U+2581).
const spmSpace = "▁"

// byteToken returns the name of the token of a byte in tokenizers of SentencePiece's kind.
func byteToken(b byte) string { return fmt.Sprintf("<0x%02X>", b) }

// normalizer changes a text step by step.
type normalizer []normalStep

// normalStep is one step of a normalizer: Unicode normalization form C, a replacement, or a prefix
// for texts that are not empty.
type normalStep struct {
	nfc      bool
	from, to string // if from is empty, to is the prefix
}

func (n normalizer) apply(s string) string {
	for _, step := range n {
		switch {
		case s == "":
		case step.nfc:
			s = nfc(s)
		case step.from != "":
			s = strings.ReplaceAll(s, step.from, step.to)
		default:
			s = step.to + s
		}
	}
	return s
}

// removes reports whether no normalised text contains a string, because one of its characters is
// always replaced by others.
func (n normalizer) removes(text string) bool {
	for i, step := range n {
		if utf8.RuneCountInString(step.from) != 1 || !strings.Contains(text, step.from) {
			continue
		}
		back := func(s normalStep) bool { return s.nfc || strings.Contains(s.to, step.from) }
		if !slices.ContainsFunc(n[i:], back) {
			return true
		}
	}
	return false
}

// isNFC reports whether the normalizer consists only of NFC.
func (n normalizer) isNFC() bool {
	return len(n) > 0 && !slices.ContainsFunc(n, func(step normalStep) bool { return !step.nfc })
}

// spmNormalizer returns SentencePiece's normalizer as in llama.cpp and older files of Hugging Face:
// it puts a space before each piece of text, whatever its first character.
func spmNormalizer(prefix bool) normalizer {
	if prefix {
		return normalizer{{to: spmSpace}, {from: " ", to: spmSpace}}
	}
	return normalizer{{from: " ", to: spmSpace}}
}

// metaspace is the pre-tokenizer that replaces spaces by another character and puts one before
// texts that do not start with it.
type metaspace struct {
	space string
	// The pieces of text between added tokens that get a prefix: only the first piece of the text,
	// or all.
	first, always bool
}

func (m *metaspace) apply(s string, first bool) string {
	s = strings.ReplaceAll(s, " ", m.space)
	if (m.always || m.first && first) && s != "" && !strings.HasPrefix(s, m.space) {
		s = m.space + s
	}
	return s
}

// nextMeta returns the scanner of words that each start with the space of Metaspace.
func nextMeta(space string) func(s string) int {
	return func(s string) int {
		_, n := utf8.DecodeRuneInString(s)
		if at := strings.Index(s[n:], space); at >= 0 {
			return n + at
		}
		return len(s)
	}
}

// maxPiece is the maximum length in bytes of tokens for scoreMerges, whose work grows with the
// square of the length.
const maxPiece = 1024

// scoreMerges returns the pairs of tokens that SentencePiece may merge, with their ranks.
// SentencePiece merges the pair whose result has the highest score, leftmost first. Pairs that make
// the same token have the same rank and are adjacent, the one with the longest left part first.
func (v *Vocabulary) scoreMerges() (pairs [][2]string, ranks []int32, err error) {
	ids := make(map[string]int32, len(v.Tokens))
	order := make([]int32, 0, len(v.Tokens))
	for id, t := range v.Tokens {
		if !t.Type.merges() {
			continue
		}
		if t.Score != t.Score {
			return nil, nil, fault.Malformed("the score of token %d is NaN", id)
		}
		if len(t.Text) > maxPiece {
			return nil, nil, fault.Unsupported("token %d has %d bytes, more than %d", id, len(t.Text), maxPiece)
		}
		ids[t.Text] = int32(id)
		order = append(order, int32(id))
	}
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(v.Tokens[b].Score, v.Tokens[a].Score) })
	rank := int32(0)
	for i, id := range order {
		t := v.Tokens[id]
		if i > 0 && v.Tokens[order[i-1]].Score != t.Score {
			rank++
		}
		if ids[t.Text] != id {
			continue // duplicate: the later one counts
		}
		for cut := len(t.Text) - 1; cut > 0; cut-- {
			if !utf8.RuneStart(t.Text[cut]) {
				continue
			}
			left, right := t.Text[:cut], t.Text[cut:]
			_, okLeft := ids[left]
			_, okRight := ids[right]
			if okLeft && okRight {
				pairs, ranks = append(pairs, [2]string{left, right}), append(ranks, rank)
			}
		}
	}
	return pairs, ranks, nil
}
