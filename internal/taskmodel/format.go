package taskmodel

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/examples"
)

const (
	// maxPhrase is the length in bytes of the longest new token.
	maxPhrase = 200
	// minFollowed is how often an atom must occur before it counts as always followed by another.
	minFollowed = 10
)

// format is what the training examples reveal about the structure of answers.
type format struct {
	slots   slots
	closed  bool                // Answers come from a closed set, and copy nothing.
	opening []string            // the atoms that begin every answer
	next    map[string]follower // by atom
}

// follower is the atom that always follows another one. It is empty if there is no such atom.
type follower struct {
	atom  string
	count int
}

// learnFormat analyzes the training examples, and marks the values in their samples.
func learnFormat(list []examples.Example, training []sample) *format {
	f := &format{slots: learnSlots(training), next: map[string]follower{}}
	f.slots.mark(training)
	withValues := 0
	for _, s := range training {
		withValues += min(1, len(s.values))
	}
	// Labels often repeat words of their prompts, so a few values mean nothing.
	f.closed = withValues < len(training)/4 && examples.Closed(list)
	if f.closed {
		f.slots = nil
		for i := range training {
			training[i].values = nil
		}
	}
	for i, s := range training {
		f.learnAtoms(s, i == 0)
	}
	return f
}

func (f *format) learnAtoms(s sample, first bool) {
	literals := s.literals()
	start := literalAtoms(literals[0])
	if first {
		f.opening = start
	}
	for !slices.Equal(f.opening, start[:min(len(start), len(f.opening))]) {
		f.opening = f.opening[:len(f.opening)-1]
	}
	for _, literal := range literals {
		list := append(literalAtoms(literal), "")
		for i, next := range list[1:] {
			known, seen := f.next[list[i]]
			if seen && known.atom != next {
				next = ""
			}
			f.next[list[i]] = follower{next, known.count + 1}
		}
	}
}

// literalAtoms leaves a final space to the value that follows, which has it in the prompt too.
func literalAtoms(literal string) []string { return atoms(strings.TrimSuffix(literal, " ")) }

// piece is a part of an answer that is encoded by itself.
type piece struct {
	text string
	kind pieceKind
}

type pieceKind int

const (
	phrase   pieceKind = iota // literal text, which may have a token of its own
	plain                     // a value that is encoded as it stands
	unspaced                  // a value that lacks the space that it has in the prompt
)

// pieces splits an answer.
func (f *format) pieces(s sample) (all []piece) {
	if f.closed && len(s.answer) <= maxPhrase {
		return []piece{{s.answer, phrase}}
	}
	opening := len(f.opening)
	for i, literal := range s.literals() {
		all = append(all, f.phrases(literalAtoms(literal), opening)...)
		opening = 0
		text := ""
		if i < len(s.values) {
			text = s.values[i].of(s.answer)
		}
		switch at := find(s.prompt, text); {
		case strings.HasSuffix(literal, " "):
			all = append(all, piece{" " + text, plain})
		case at != nil && !strings.HasSuffix(s.prompt[:at[0]], " "):
			all = append(all, piece{text, plain})
		case text != "":
			all = append(all, piece{text, unspaced})
		}
	}
	return all
}

// phrases joins atoms so that the model spends no token on text that involves no decision. The
// first atoms, as many as opening says, are joined with the next one whatever that is.
func (f *format) phrases(list []string, opening int) (all []piece) {
	for i, atom := range list {
		last := len(all) - 1
		if i > 0 && len(all[last].text+atom) <= maxPhrase && (i <= opening || f.alwaysFollows(list[i-1], atom)) {
			all[last].text += atom
		} else {
			all = append(all, piece{atom, phrase})
		}
	}
	return all
}

func (f *format) alwaysFollows(atom, next string) bool {
	return f.next[atom].atom == next && f.next[atom].count >= minFollowed
}
