package pairing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Report names the differences between the two tokenizers. It returns nil if there are none and the
// embeddings have equally many rows, or if the file differs only by its pruned vocabulary.
func (m *Match) Report() *Report {
	shared, _ := m.Shared()
	r := &Report{Compared: len(shared), Rows: len(m.file.other), OriginalRows: len(m.original.other), pruned: m.Kept != nil}
	m.compareTokens(r)
	original, errOriginal := readTokenizer(m.original)
	file, errFile := readTokenizer(m.file)
	switch {
	case errOriginal == nil && errFile == nil:
		t := tokenizers{m, original, file}
		t.compareSpecialTokens(r)
		t.compareSplitting(r)
		t.compareTemplates(r)
	case errOriginal == nil || errFile == nil:
		r.add(KindUnknown, "it may split text differently, because only one of the two tokenizers can be read (%s)",
			fault.OneLine(cmp.Or(errOriginal, errFile)))
	}
	if r.Differences == nil && r.Scope() == "" {
		return nil
	}
	return r
}

// compareTokens names the tokens that are not the same in both lists.
func (m *Match) compareTokens(r *Report) {
	original, file := m.original.tokens, m.file.tokens
	if m.Kept != nil {
		return
	}
	missing, extra := m.original.unpaired(), m.file.unpaired()
	shared, _ := m.Shared()
	onlyShifted := slices.IsSorted(shared) && len(missing)+len(extra) > 0 // by the tokens that are named below
	if ids := m.moved(); ids != nil && !onlyShifted {
		id := ids[0]
		r.add(KindOrder, "it has another order of tokens, with other ids for %s, such as %q (%d instead of %d); "+
			"tokens are paired by their text, so a large KL divergence can mean that its embedding was not reordered too",
			count(len(ids)), file[id].Text, id, m.file.other[id])
	}
	if m.renamed != nil {
		id := m.renamed[0]
		r.add(KindRenamed, "it has other names for %s, such as %q instead of %q; they are paired by their ids",
			count(len(m.renamed)), file[id].Text, original[id].Text)
	}
	if missing != nil {
		r.add(KindMissing, "it lacks %s of the original, such as %q", count(len(missing)), original[missing[0]].Text)
	}
	if extra != nil {
		r.add(KindExtra, "it has %s that the original lacks, such as %q", count(len(extra)), file[extra[0]].Text)
	}
}

// reader is a model's tokenizer with its settings.
type reader struct {
	*tokenizer.Vocabulary
	encode func(text []byte) []int32
}

func readTokenizer(s side) (reader, error) {
	v, err := s.Vocabulary()
	if err != nil {
		return reader{}, err
	}
	t, err := s.Tokenizer()
	return reader{v, t.Encode}, err
}

// name describes a special token, which may be absent.
func (r reader) name(id int) string {
	if id < 0 {
		return "none"
	}
	return fmt.Sprintf("%q (id %d)", r.Tokens[id].Text, id)
}

// tokenizers is a match of two models whose tokenizers can be read.
type tokenizers struct {
	match          *Match
	original, file reader
}

// special is the BOS or the EOS token of one model.
type special struct {
	id    int
	added bool
}

func (t tokenizers) compareSpecialTokens(r *Report) {
	a, b := t.original, t.file
	t.compareSpecial(r, "BOS", KindAddBOS, KindBOS, special{a.BOS, a.AddBOS}, special{b.BOS, b.AddBOS})
	t.compareSpecial(r, "EOS", KindAddEOS, KindEOS, special{a.EOS, a.AddEOS}, special{b.EOS, b.AddEOS})
}

func (t tokenizers) compareSpecial(r *Report, role, kindIfAdded, kind string, original, file special) {
	was, is := t.original.name(original.id), t.file.name(file.id)
	same := was == is // Both may name no token, or the same row of padding.
	if !same && original.id >= 0 && file.id >= 0 {
		same = int(t.match.file.other[file.id]) == original.id
	}
	switch {
	case original.added && !file.added:
		r.add(kindIfAdded, "it adds no %s token to a text, but the original adds %s", role, was)
	case !original.added && file.added:
		r.add(kindIfAdded, "it adds the %s token %s to a text, but the original adds none", role, is)
	case same:
	case original.added:
		r.add(kindIfAdded, "it adds the %s token %s to a text, but the original adds %s", role, is, was)
	default:
		r.add(kind, "its %s token is %s, but the original's is %s", role, is, was)
	}
}

func (t tokenizers) compareTemplates(r *Report) {
	sources := func(v reader) map[string]string {
		all := map[string]string{"default": strings.TrimSpace(v.ChatTemplate)}
		for name, source := range v.ChatTemplates {
			all[name] = strings.TrimSpace(source)
		}
		return all
	}
	original, file := sources(t.original), sources(t.file)
	switch {
	case original["default"] != "" && file["default"] == "":
		r.add(KindTemplate, "it has no chat template, but the original has one")
	case original["default"] == "" && file["default"] != "":
		r.add(KindTemplate, "it has a chat template, but the original has none")
	case original["default"] != file["default"]:
		r.add(KindTemplate, "its chat template differs from the original's")
	case !slices.Equal(slices.Sorted(maps.Values(original)), slices.Sorted(maps.Values(file))): // GGUF changes names.
		r.add(KindTemplate, "its named chat templates, such as the one for tools, differ from the original's")
	}
}
