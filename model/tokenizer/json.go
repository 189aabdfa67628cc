package tokenizer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/paretopress/paretopress/internal/fault"
)

// tokenizerJSON is the part of tokenizer.json that determines encoding and decoding.
type tokenizerJSON struct {
	Added         []addedJSON     `json:"added_tokens"`
	Normalizer    *stepJSON       `json:"normalizer"`
	PreTokenizer  *stepJSON       `json:"pre_tokenizer"`
	PostProcessor json.RawMessage `json:"post_processor"`
	Decoder       *stepJSON       `json:"decoder"`
	Model         struct {
		Type         string           `json:"type"`
		Dropout      float64          `json:"dropout"`
		Unk          string           `json:"unk_token"`
		Prefix       string           `json:"continuing_subword_prefix"`
		Suffix       string           `json:"end_of_word_suffix"`
		FuseUnk      bool             `json:"fuse_unk"`
		ByteFallback bool             `json:"byte_fallback"`
		IgnoreMerges bool             `json:"ignore_merges"`
		Vocab        map[string]int64 `json:"vocab"`
		Merges       []mergeJSON      `json:"merges"`
	} `json:"model"`
}

// addedJSON is a token that is matched in the text itself.
type addedJSON struct {
	ID         int64  `json:"id"`
	Content    string `json:"content"`
	Single     bool   `json:"single_word"`
	LStrip     bool   `json:"lstrip"`
	RStrip     bool   `json:"rstrip"`
	Normalized bool   `json:"normalized"`
	Special    bool   `json:"special"`

	file string // the file of a checkpoint that its flags come from; empty: that of the vocabulary
}

// stepJSON is a normalizer, pre-tokenizer or decoder; its type determines which members are used.
type stepJSON struct {
	Type          string     `json:"type"`
	Normalizers   []stepJSON `json:"normalizers"`
	PreTokenizers []stepJSON `json:"pretokenizers"`
	Decoders      []stepJSON `json:"decoders"`

	Pattern struct { // Split, Replace
		Regex  string  `json:"Regex"`
		String *string `json:"String"`
	} `json:"pattern"`
	Behavior string `json:"behavior"`
	Invert   bool   `json:"invert"`
	Content  string `json:"content"` // Replace
	Prepend  string `json:"prepend"` // Prepend

	Individual  bool   `json:"individual_digits"` // Digits
	Space       *bool  `json:"add_prefix_space"`  // ByteLevel, Metaspace
	UseRegex    *bool  `json:"use_regex"`
	Replacement string `json:"replacement"` // Metaspace
	Scheme      string `json:"prepend_scheme"`
	Split       *bool  `json:"split"`
}

// list returns the steps of a Sequence, or the step itself.
func (p *stepJSON) list() []stepJSON {
	switch {
	case p == nil:
		return nil
	case p.Type != "Sequence":
		return []stepJSON{*p}
	}
	return slices.Concat(p.Normalizers, p.PreTokenizers, p.Decoders)
}

// mergeJSON is a merge, written "a b" or ["a", "b"].
type mergeJSON [2]string

func (m *mergeJSON) UnmarshalJSON(b []byte) error {
	// Almost all merges are two strings without escapes. Decoding each as JSON again would take
	// about half of the time that the whole file takes to parse.
	if parts := bytes.Split(b, []byte(`"`)); len(parts) == 5 && isPlainPair(parts) {
		*m = mergeJSON{string(parts[1]), string(parts[3])}
		return nil
	}
	if len(b) > 0 && b[0] == '[' {
		var pair []string
		if err := json.Unmarshal(b, &pair); err != nil {
			return err
		}
		if len(pair) != 2 {
			return fault.Malformed("a merge of %d tokens", len(pair))
		}
		*m = mergeJSON(pair)
		return nil
	}
	var s string
	if err := json.Unmarshal(b, &s); err != nil {
		return err
	}
	pair, ok := splitMerge(s)
	if !ok {
		return fault.Malformed("merge %q is not two tokens with a space between", s)
	}
	*m = pair
	return nil
}

// isPlainPair reports whether a JSON list that was cut at its four quotes holds just two strings,
// which stand for themselves.
func isPlainPair(parts [][]byte) bool {
	is := func(part []byte, mark string) bool { return string(bytes.TrimSpace(part)) == mark }
	plain := func(text []byte) bool { return utf8.Valid(text) && bytes.IndexByte(text, '\\') < 0 }
	return is(parts[0], "[") && plain(parts[1]) && is(parts[2], ",") && plain(parts[3]) && is(parts[4], "]")
}

// Parse parses a tokenizer.json. It ignores truncation, padding and the post-processor, which do
// not affect the encoding of text without added tokens.
func Parse(data []byte) (*Tokenizer, error) {
	var j tokenizerJSON
	if err := json.Unmarshal(data, &j); err != nil {
		return nil, fault.Malformed("%v", err)
	}
	s, err := j.spec()
	if err != nil {
		return nil, err
	}
	return s.build()
}

// spec returns the content of the file.
func (j *tokenizerJSON) spec() (*tokenizerSpec, error) {
	m := &j.Model
	switch {
	case m.Type != "BPE" && m.Type != "":
		return nil, fault.Unsupported("tokenizer model %q (want BPE)", m.Type)
	case len(m.Vocab) == 0:
		return nil, fault.Malformed("the tokenizer has no vocabulary")
	case m.Dropout != 0:
		return nil, fault.Unsupported("BPE dropout")
	case m.Prefix != "" || m.Suffix != "":
		return nil, fault.Unsupported("continuing_subword_prefix or end_of_word_suffix")
	}
	s := &tokenizerSpec{
		vocab: make(map[string]int32, len(m.Vocab)), unk: m.Unk, fuse: m.FuseUnk, whole: m.IgnoreMerges, fallback: m.ByteFallback,
	}
	count := len(m.Vocab) + len(j.Added)
	for _, token := range slices.Sorted(maps.Keys(m.Vocab)) {
		if err := s.place(token, m.Vocab[token], count); err != nil {
			return nil, err
		}
		s.vocab[token] = int32(m.Vocab[token])
	}
	for _, a := range j.Added {
		if id, ok := m.Vocab[a.Content]; ok && id != a.ID {
			return nil, fault.Malformed("added token %q has number %d and in the vocabulary %d", a.Content, a.ID, id)
		}
		if err := s.place(a.Content, a.ID, count); err != nil {
			return nil, err
		}
		s.added = append(s.added, addedSpec{a.Content, a.Normalized, addedToken{int32(a.ID), a.Single, a.LStrip, a.RStrip}})
	}
	for _, m := range m.Merges {
		s.merges = append(s.merges, m)
	}
	for _, n := range j.Normalizer.list() {
		step, err := n.normal()
		if err != nil {
			return nil, err
		}
		s.normal = append(s.normal, step)
	}
	if d := j.Decoder.list(); len(d) == 1 && d[0].Type == "ByteLevel" {
		return s, j.byteSteps(s)
	}
	return s, j.charSteps(s)
}

// normal returns the step of a normalizer.
func (p *stepJSON) normal() (normalStep, error) {
	switch from := p.Pattern.String; {
	case p.Type == "NFC":
		return normalStep{nfc: true}, nil
	case p.Type == "Prepend":
		return normalStep{to: p.Prepend}, nil
	case p.Type == "Replace" && from != nil && *from != "":
		return normalStep{from: *from, to: p.Content}, nil
	case p.Type == "Replace" && from == nil:
		return normalStep{}, fault.Unsupported("normalizer Replace of the expression %s", p.Pattern.Regex)
	}
	return normalStep{}, fault.Unsupported("normalizer %q (NFC, Prepend and Replace are supported)", p.Type)
}

// byteSteps reads the pre-tokenizer of byte-level BPE.
func (j *tokenizerJSON) byteSteps(s *tokenizerSpec) error {
	if s.fallback {
		return fault.Unsupported("byte_fallback in byte-level BPE")
	}
	if j.PreTokenizer == nil {
		return fault.Unsupported("a decoder ByteLevel without pre-tokenizer ByteLevel")
	}
	list := j.PreTokenizer.list()
	for i, p := range list {
		st, err := p.stage()
		if err != nil {
			return err
		}
		if last := i == len(list)-1; last != (p.Type == "ByteLevel") {
			return fault.Unsupported("a pre-tokenizer that does not end in its only ByteLevel")
		}
		if st.space || st.next != nil {
			s.stages = append(s.stages, st)
		}
	}
	if len(list) == 0 {
		return fault.Unsupported("an empty pre-tokenizer (want byte-level BPE)")
	}
	return nil
}

// charSteps reads the pre-tokenizer and the decoder of a tokenizer of SentencePiece's kind.
func (j *tokenizerJSON) charSteps(s *tokenizerSpec) error {
	s.chars = true
	for _, d := range j.Decoder.list() {
		switch d.Type {
		case "Replace", "ByteFallback", "Fuse", "Strip", "Metaspace":
		default:
			return fault.Unsupported("decoder %q (want ByteLevel, or SentencePiece's Replace, ByteFallback, Fuse, Strip)", d.Type)
		}
	}
	for i, p := range j.PreTokenizer.list() {
		switch {
		case p.Type == "ByteLevel":
			return fault.Unsupported("a decoder that is not ByteLevel after pre-tokenizer ByteLevel")
		case p.Type == "Metaspace" && i == 0:
			if err := p.metaspace(s); err != nil {
				return err
			}
		case p.Type == "Metaspace":
			return fault.Unsupported("pre-tokenizer Metaspace after another")
		default:
			if p.Type == "Split" && p.Pattern.String != nil && s.normal.removes(*p.Pattern.String) {
				continue // Gemma's splits at spaces, which the normalizer has replaced
			}
			st, err := p.stage()
			if err != nil {
				return err
			}
			s.stages = append(s.stages, st)
		}
	}
	return nil
}

// metaspace reads the pre-tokenizer Metaspace. The older format has add_prefix_space instead of a
// scheme.
func (p *stepJSON) metaspace(s *tokenizerSpec) error {
	if utf8.RuneCountInString(p.Replacement) != 1 {
		return fault.Malformed("pre-tokenizer Metaspace with the replacement %q, want one character", p.Replacement)
	}
	s.meta = &metaspace{space: p.Replacement}
	switch scheme := p.Scheme; {
	case scheme == "" && unlessFalse(p.Space), scheme == "always":
		s.meta.always = true
	case scheme == "first":
		s.meta.first = true
	case scheme != "" && scheme != "never":
		return fault.Unsupported("pre-tokenizer Metaspace with prepend_scheme %q", scheme)
	}
	if unlessFalse(p.Split) {
		s.stages = append(s.stages, stage{name: "Metaspace", next: nextMeta(p.Replacement)})
	}
	return nil
}

// stage returns the step of a pre-tokenizer.
func (p *stepJSON) stage() (stage, error) {
	switch p.Type {
	case "ByteLevel":
		st := stage{space: unlessFalse(p.Space)}
		if unlessFalse(p.UseRegex) {
			st.name, st.next = patternGPT2, nextGPT2
		}
		return st, nil
	case "Digits":
		if p.Individual {
			return stage{name: digitsSingle, next: nextDigit}, nil
		}
		return stage{name: digitsRuns, next: nextDigits}, nil
	case "Split":
		if p.Pattern.String != nil {
			return p.literal()
		}
		scanner, ok := scanners[p.Pattern.Regex]
		if !ok || p.Pattern.Regex == digitsSingle || p.Pattern.Regex == digitsRuns {
			return stage{}, fault.Unsupported("pre-tokenizer Split with the expression %s", p.Pattern.Regex)
		}
		if p.Behavior != "Isolated" && !(p.Behavior == "Removed" && p.Invert && scanner.whole) {
			return stage{}, fault.Unsupported("pre-tokenizer Split with behavior %q", p.Behavior)
		}
		return stage{name: p.Pattern.Regex, next: scanner.next}, nil
	}
	return stage{}, fault.Unsupported("pre-tokenizer %q (ByteLevel, Digits, Metaspace and Split are supported)", p.Type)
}

// literal returns the step of a Split at a string.
func (p *stepJSON) literal() (stage, error) {
	at := *p.Pattern.String
	next := nextLiteral(at, p.Behavior)
	if at == "" || next == nil || p.Invert {
		return stage{}, fault.Unsupported("pre-tokenizer Split at the string %q with behavior %q, invert %v", at, p.Behavior, p.Invert)
	}
	return stage{name: fmt.Sprintf("Split at %q, %s", at, p.Behavior), next: next}, nil
}

// unlessFalse returns the value of an option that defaults to true.
func unlessFalse(b *bool) bool { return b == nil || *b }
