package pairing

import (
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// none stands for the id of a token that the other model lacks.
const none = -1

// leastShared is the share of the smaller vocabulary whose texts the larger one must have too.
// Fine-tunes rename up to 3% of the tokens, and related families share about 85%.
const leastShared = 0.9

// Match pairs the tokens of a file with those of its original. The file may be in any format. A
// Match is valid while both checkpoints are open, and the slices that it returns must not be
// changed.
type Match struct {
	// Kept is nil unless the file is a copy of the original with a pruned vocabulary.
	Kept vocab.Kept

	original, file side
	renamed        []int32 // ids, which are the same in both models
}

// side is one of the two models.
type side struct {
	*model.Checkpoint
	tokens []tokenizer.Token // one for each row of the embedding; nil if they cannot be read
	other  []int32           // for each row, the id of its token in the other model, or none
}

// Compare pairs the tokens of two models. It returns an error that matches [fault.ErrJob] if they
// cannot be versions of one model, because their widths or most of their tokens differ. If one of
// them does not list its tokens, their rows are paired in order, and must be equally many.
func Compare(original, file *model.Checkpoint) (*Match, error) {
	m := &Match{original: newSide(original), file: newSide(file)}
	a, b := original.Config(), file.Config()
	listed := m.original.tokens != nil && m.file.tokens != nil
	if a.Hidden != b.Hidden || !listed && a.Vocab != b.Vocab {
		return nil, fault.Job("the original's head is %d x %d, and the other model's %d x %d: "+
			"they are not versions of one model", a.Vocab, a.Hidden, b.Vocab, b.Hidden)
	}
	if !listed {
		for id := range int32(a.Vocab) {
			m.pair(id, id)
		}
		return m, nil
	}
	shared := m.pairByText()
	fewer := min(m.original.size(), m.file.size())
	if float64(shared) < leastShared*float64(fewer) {
		return nil, fault.Job("it has a different vocabulary: the two models have %d and %d tokens, and share only %d, "+
			"so they are not versions of one model", m.original.size(), m.file.size(), shared)
	}
	m.pairRenamed()
	if len(m.original.unpaired()) > 0 {
		m.Kept = vocab.Match(original, file)
	}
	return m, nil
}

// Own pairs a model with itself, which leaves out only its padding.
func Own(ck *model.Checkpoint) *Match {
	m, _ := Compare(ck, ck) // A model has its own width and tokens.
	return m
}

func newSide(ck *model.Checkpoint) side {
	rows := ck.Config().Vocab
	s := side{Checkpoint: ck, other: slices.Repeat([]int32{none}, rows)}
	if v, err := ck.Vocabulary(); err == nil {
		s.tokens = v.Tokens
	} else if parts := ck.Parts(); len(parts) > 0 {
		// A GGUF file lists its tokens even if its pre-tokenizer is unknown.
		texts, _ := parts[0].Strings("tokenizer.ggml.tokens")
		for _, text := range texts {
			s.tokens = append(s.tokens, tokenizer.Token{Text: text, Type: tokenizer.TokenNormal})
		}
	}
	if s.tokens != nil && len(s.tokens) != rows {
		all := make([]tokenizer.Token, rows)
		copy(all, s.tokens)
		s.tokens = all
	}
	return s
}

// placeholder matches the names that converters give to rows without a token.
var placeholder = regexp.MustCompile(`^(\[PAD\d+\]|<dummy\d+>)$`)

func isPlaceholder(text string) bool {
	return text == "" || (text[0] == '[' || text[0] == '<') && placeholder.MatchString(text)
}

// spelling returns a token's text in a form that is the same in all formats, or "" if it has none.
func (s side) spelling(id int32) string {
	text := s.tokens[id].Text
	if isPlaceholder(text) {
		return ""
	}
	return strings.ReplaceAll(text, " ", "▁")
}

// pads reports whether a row is padding.
func (s side) pads(id int32) bool {
	return int(id) < len(s.tokens) && (s.tokens[id].Type == tokenizer.TokenUnused || isPlaceholder(s.tokens[id].Text))
}

// size returns the number of tokens, without padding.
func (s side) size() (n int) {
	for id := range int32(len(s.other)) {
		if !s.pads(id) {
			n++
		}
	}
	return n
}

// isUnpaired reports whether a row has a token that the other model lacks.
func (s side) isUnpaired(id int32) bool { return s.other[id] == none && !s.pads(id) }

// unpaired returns the tokens that the other model lacks.
func (s side) unpaired() (ids []int32) {
	for id := range int32(len(s.other)) {
		if s.isUnpaired(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (m *Match) pair(original, file int32) {
	m.original.other[original], m.file.other[file] = file, original
}

// pairByText pairs the tokens with equal texts, and returns their number. Equal ids go first,
// because two tokens of one model can have the same spelling.
func (m *Match) pairByText() (n int) {
	a, b := m.original, m.file
	pair := func(original, file int32) {
		// Converters disagree about which named tokens are unused, so only both together make
		// padding.
		if a.tokens[original].Type != tokenizer.TokenUnused || b.tokens[file].Type != tokenizer.TokenUnused {
			m.pair(original, file)
			n++
		}
	}
	left := map[string]int32{}
	for id := range int32(len(a.tokens)) {
		switch text := a.spelling(id); {
		case text == "":
		case int(id) < len(b.tokens) && text == b.spelling(id):
			pair(id, id)
		default:
			left[text] = id
		}
	}
	for id := range int32(len(b.tokens)) {
		if b.other[id] != none {
			continue
		}
		if original, ok := left[b.spelling(id)]; ok {
			pair(original, id)
			delete(left, b.spelling(id))
		}
	}
	return n
}

// pairRenamed pairs the remaining tokens that have the same id.
func (m *Match) pairRenamed() {
	for _, id := range m.file.unpaired() {
		if int(id) < len(m.original.other) && m.original.isUnpaired(id) {
			m.pair(id, id)
			m.renamed = append(m.renamed, id)
		}
	}
}

// moved returns the file's tokens that have another id in the original.
func (m *Match) moved() (ids []int32) {
	for id, original := range m.file.other {
		if original != none && int(original) != id {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// Reordered reports whether any token has different ids in the two models.
func (m *Match) Reordered() bool { return len(m.moved()) > 0 }

// SameRows reports whether the two embeddings have equally many rows, in the same order.
func (m *Match) SameRows() bool { return len(m.original.other) == len(m.file.other) && !m.Reordered() }

// OriginalRows returns the original's row for each row of the file, or -1 if there is none.
func (m *Match) OriginalRows() []int32 { return m.file.other }

// FileRows returns the file's row for each row of the original, or -1 if there is none.
func (m *Match) FileRows() []int32 { return m.original.other }

// Shared returns the ids that the paired tokens have in each model, in the file's order.
func (m *Match) Shared() (original, file []int32) {
	for id, other := range m.file.other {
		if other != none {
			original, file = append(original, other), append(file, int32(id))
		}
	}
	return original, file
}

// Unpaired returns the indices at which a result of [Match.OriginalRows], [Match.FileRows] or
// [Match.TeacherRows] has no row, in ascending order.
func Unpaired(rows []int32) (ids []int32) {
	for id, row := range rows {
		if row == none {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// TeacherRows is like [Match.OriginalRows] for a run or a training, where the original is the
// teacher. Their text is in the file's own tokens, so the teacher needs a row for each of them; the
// error matches [fault.ErrJob] otherwise. Models with the same rows keep their padding, so that a
// job has the same figures with a copy of its model as the teacher as without a teacher.
func (m *Match) TeacherRows() ([]int32, error) {
	rows := slices.Clone(m.file.other)
	if m.SameRows() {
		for id := range rows {
			rows[id] = int32(id)
		}
		return rows, nil
	}
	extra := m.file.unpaired()
	for _, id := range extra {
		if int(id) >= len(m.original.other) || m.original.other[id] != none {
			return nil, fault.Job("it lacks %s of the model, such as %q, so it cannot read the model's text; "+
				"use a teacher with the model's vocabulary", count(len(extra)), m.file.tokens[id].Text)
		}
		rows[id] = id // The token was added in a row that pads the teacher.
	}
	return rows, nil
}
