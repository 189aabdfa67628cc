package tokenizer

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// added holds the tokens that are matched in the text itself, in two sets: those searched in the
// original text, and those searched after normalisation.
type added struct{ raw, normal matcher }

// addedToken is a token that is matched in the text.
type addedToken struct {
	id             int32
	single         bool // only between non-word characters
	lstrip, rstrip bool // it includes the white space before or after it
}

// matcher finds the leftmost-longest match of a set of strings, using a trie.
type matcher struct {
	tokens []addedToken
	nodes  []trieNode
}

// trieNode is a node of the trie; node 0 is the root.
type trieNode struct {
	next  map[byte]int32
	token int32 // index of the token that ends here; -1: none
}

// add adds a token; the first of several with equal text counts.
func (m *matcher) add(text string, t addedToken) {
	if len(m.nodes) == 0 {
		m.nodes = []trieNode{{token: -1}}
	}
	at := int32(0)
	for i := range len(text) {
		to, ok := m.nodes[at].next[text[i]]
		if !ok {
			to = int32(len(m.nodes))
			m.nodes = append(m.nodes, trieNode{token: -1})
			if m.nodes[at].next == nil {
				m.nodes[at].next = map[byte]int32{}
			}
			m.nodes[at].next[text[i]] = to
		}
		at = to
	}
	if m.nodes[at].token < 0 {
		m.nodes[at].token = int32(len(m.tokens))
		m.tokens = append(m.tokens, t)
	}
}

// longest returns the longest token at the start of s.
func (m *matcher) longest(s string) (t addedToken, length int, ok bool) {
	at := int32(0)
	for i := range len(s) {
		to, found := m.nodes[at].next[s[i]]
		if !found {
			break
		}
		at = to
		if k := m.nodes[at].token; k >= 0 {
			t, length, ok = m.tokens[k], i+1, true
		}
	}
	return t, length, ok
}

// split calls token for each token found in s and rest for each piece of text between them, in
// order.
func (m *matcher) split(s string, token func(id int32), rest func(string)) {
	if len(m.tokens) == 0 {
		rest(s)
		return
	}
	done := 0 // end of the processed part of s
	for i := 0; i < len(s); {
		t, n, ok := m.longest(s[i:])
		if !ok {
			i++
			continue
		}
		from, to := i, i+n
		i = to
		if t.single {
			before, _ := utf8.DecodeLastRuneInString(s[:from])
			after, _ := utf8.DecodeRuneInString(s[to:])
			if from > 0 && wordRune(before) || to < len(s) && wordRune(after) {
				continue
			}
		}
		if t.lstrip {
			from = done + len(strings.TrimRightFunc(s[done:max(from, done)], unicode.IsSpace))
		}
		if t.rstrip {
			to += runOf(s[to:], unicode.IsSpace, true)
		}
		if done < from {
			rest(s[done:from])
		}
		token(t.id)
		done = to
	}
	if done < len(s) {
		rest(s[done:])
	}
}

// wordRune reports whether a regular expression's \w matches r (Unicode TR18, annex C).
func wordRune(r rune) bool {
	return unicode.In(r, unicode.L, unicode.Nl, unicode.Other_Alphabetic, unicode.M, unicode.Nd, unicode.Pc, unicode.Join_Control)
}
