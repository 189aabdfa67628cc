package tokenizer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// addedScore is the score of tokens matched in the text, as in llama.cpp's converter.
const addedScore = -1000

// addedVocabularyToken returns a token that is matched in the text itself. A token that looks like
// a control token becomes one, whatever the files say.
func addedVocabularyToken(text string, special bool) Token {
	between := func(from, to string) bool { return strings.HasPrefix(text, from) && strings.HasSuffix(text, to) }
	switch {
	case special, between("<|", "|>"), between("<｜", "｜>"), between("<unused", ">"),
		slices.Contains([]string{"<pad>", "<mask>", "<2mass>", "[@BOS@]"}, text):
		return Token{Text: text, Type: TokenControl, Score: addedScore}
	}
	return Token{Text: strings.ReplaceAll(text, spmSpace, " "), Type: TokenUserDefined, Score: addedScore}
}

// vocabulary returns the tokenizer in neutral form.
func (c *combined) vocabulary() (*Vocabulary, error) {
	v, err := c.tokens()
	if err != nil {
		return nil, err
	}
	c.setSpecialTokens(v)
	v.ChatTemplate = c.defineTokens(c.templates.ChatTemplate)
	for name, template := range c.templates.ChatTemplates {
		v.addTemplate(name, c.defineTokens(template))
	}
	v.unusable = c.unusable
	return v, v.complete(c.Rows)
}

// tokens returns the tokens and their merges.
func (c *combined) tokens() (*Vocabulary, error) {
	j, s := c.json, c.spec
	if !s.chars {
		v := j.bytesVocabulary(s, familyPre[c.Arch])
		v.beyond = c.inSource(v.beyond)
		return v, nil
	}
	if c.source != piecesFile && strings.HasPrefix(c.Arch, "gemma4") {
		return j.gemma4Vocabulary(s), nil
	}
	pieces, err := c.agreeingPieces()
	if err != nil {
		return nil, err
	}
	var v *Vocabulary
	if pieces == nil {
		v = j.charsVocabulary(s)
	} else {
		v = pieces.vocabulary()
	}
	v.AddSpacePrefix, err = s.spacePrefix()
	v.beyond = c.inSource(cmp.Or(v.beyond, err))
	j.addTokens(v)
	v.phi3 = j.isPhi3()
	return v, nil
}

// agreeingPieces returns the content of tokenizer.model, which has the true scores. It returns nil
// if the file is missing or holds another tokenizer.
func (c *combined) agreeingPieces() (*spmModel, error) {
	if c.pieces != nil {
		return c.pieces, nil
	}
	data, err := c.read(piecesFile)
	if err != nil {
		return nil, err
	}
	if m, err := parseSentencePiece(data); err == nil && m.agrees(c.spec) {
		return m, nil
	}
	return nil, nil
}

// warnOfOtherPieces reports a tokenizer.model whose pieces are not the tokens of tokenizer.json.
func (c *combined) warnOfOtherPieces() {
	data, _ := c.read(piecesFile) // The file is optional, and may be in tiktoken's format.
	if m, err := parseSentencePiece(data); err == nil && c.source == jsonFile && !m.agrees(c.spec) {
		c.warn("%s and %s have different vocabularies; %[1]s is used, as in transformers: remove the file "+
			"that does not belong to the model", jsonFile, piecesFile)
	}
}

// agrees reports whether the pieces equal the tokens of a tokenizer.json, except for added ones.
func (m *spmModel) agrees(s *tokenizerSpec) bool {
	added := map[int32]bool{}
	for _, a := range s.added {
		added[a.id] = true
	}
	for id := range max(len(m.pieces), len(s.tokens)) {
		switch {
		case added[int32(id)]:
		case id >= len(m.pieces) || id >= len(s.tokens) || s.tokens[id] != m.pieces[id].Text:
			return false
		}
	}
	return true
}

// vocabulary returns the vocabulary of a tokenizer.model, without the tokens of other files.
func (m *spmModel) vocabulary() *Vocabulary {
	v := newVocabulary(SentencePiece)
	v.BOS, v.EOS, v.Unknown, v.Pad = m.bos, m.eos, m.unk, m.pad
	v.Tokens = slices.Clone(m.pieces)
	for id := range v.Tokens {
		if t := &v.Tokens[id]; t.Type == TokenUserDefined {
			t.Text = strings.ReplaceAll(t.Text, spmSpace, " ")
		}
	}
	return v
}

// addTokens sets the added tokens that are missing in the vocabulary or have another type there.
// As in llama.cpp's converter, tokenizer_config.json always decides the type and the score.
func (j *tokenizerJSON) addTokens(v *Vocabulary) {
	for _, a := range j.Added {
		id := int(a.ID)
		for len(v.Tokens) <= id {
			v.Tokens = append(v.Tokens, padToken(len(v.Tokens)))
		}
		if t := v.Tokens[id]; t.Text != a.Content || !t.Type.matched() || a.file == configFile {
			v.Tokens[id] = addedVocabularyToken(a.Content, a.Special)
		}
	}
}

// bytesVocabulary returns the vocabulary of byte-level BPE. usual is the family's entry in familyPre.
func (j *tokenizerJSON) bytesVocabulary(s *tokenizerSpec, usual string) *Vocabulary {
	v := newVocabulary(BPE)
	v.NFC = s.normal.isNFC()
	if usual != "" && slices.EqualFunc(ggufPre[usual].steps, s.stages, isStage) {
		v.Pre = usual
	} else if v.Pre, v.beyond = ggufPreName(s.stages, v.NFC, s.whole); v.beyond != nil {
		if other, err := ggufPreName(s.stages, v.NFC, !s.whole); err == nil && s.reached() {
			v.Pre, v.beyond = other, nil // ignore_merges makes no difference
		}
	}
	if len(s.normal) > 0 && !v.NFC {
		v.beyond = fault.Unsupported("a normalizer of byte-level BPE that GGUF has no name for")
	}
	v.Tokens = s.vocabularyTokens()
	for _, a := range j.Added {
		// This kind has no scores, and ▁ does not stand for a space in it.
		v.Tokens[a.ID] = Token{Text: a.Content, Type: addedVocabularyToken(a.Content, a.Special).Type}
	}
	for _, m := range s.merges {
		if strings.Contains(m[0]+m[1], " ") {
			v.beyond = fault.Unsupported("a merge of %q and %q, which GGUF cannot represent", m[0], m[1])
		}
		v.Merges = append(v.Merges, m[0]+" "+m[1])
	}
	return v
}

// reached reports whether the merges produce every token of byte-level BPE from its bytes, except
// for added ones. Then it makes no difference whether a word that is a token is split.
func (s *tokenizerSpec) reached() bool {
	t, err := s.build()
	if err != nil {
		return false
	}
	t.bpe.whole = false
	added := map[int32]bool{}
	for _, a := range s.added {
		added[a.id] = true
	}
	var m merger
	for word, id := range t.bpe.ids {
		if ids := t.bpe.encode(nil, word, &m); !added[id] && (len(ids) != 1 || ids[0] != id) {
			return false
		}
	}
	return true
}

// vocabularyTokens returns the tokens by number; missing numbers become unused tokens.
func (s *tokenizerSpec) vocabularyTokens() []Token {
	tokens := make([]Token, len(s.tokens))
	for id, text := range s.tokens {
		tokens[id] = Token{Text: text, Type: TokenNormal}
		if text == "" {
			tokens[id] = Token{Text: padToken(id).Text, Type: TokenUnused}
		}
	}
	return tokens
}

// charsVocabulary returns the vocabulary of a tokenizer of SentencePiece's kind without its
// tokenizer.model. Scores follow the order in which merges produce the tokens, like SentencePiece's
// own. There are merges that scores cannot express.
func (j *tokenizerJSON) charsVocabulary(s *tokenizerSpec) *Vocabulary {
	v := newVocabulary(SentencePiece)
	if id, ok := s.vocab[s.unk]; ok && s.unk != "" {
		v.Unknown = int(id)
	}
	v.Tokens = s.vocabularyTokens()
	for id := range v.Tokens {
		v.Tokens[id].Score = padToken(id).Score
	}
	for b := range 256 {
		if id := s.id(byteToken(byte(b))); id >= 0 {
			v.Tokens[id].Type, v.Tokens[id].Score = TokenByte, 0
		} else if s.fallback && v.beyond == nil {
			v.beyond = fault.Unsupported("byte_fallback without the token %s", byteToken(byte(b)))
		}
	}
	if !s.fallback {
		v.beyond = fault.Unsupported("a SentencePiece tokenizer without byte_fallback, which GGUF cannot represent")
	}
	for _, a := range j.Added {
		v.Tokens[a.ID] = addedVocabularyToken(a.Content, a.Special)
	}
	v.BOS, v.EOS = int(s.id("<s>")), int(s.id("</s>")) // defaults if no file gives them
	next := float32(0)
	scored := make([]bool, len(v.Tokens))
	score := func(id int32) {
		if t := &v.Tokens[id]; !scored[id] && t.Type == TokenNormal {
			t.Score, scored[id] = 0-next, true
			next++
		}
	}
	for _, m := range s.merges {
		if id := s.id(m[0] + m[1]); id >= 0 {
			score(id)
		}
	}
	for id := range v.Tokens {
		score(int32(id))
	}
	if v.beyond == nil {
		v.beyond = v.sameMerges(slices.DeleteFunc(slices.Clone(s.merges), s.involvesAdded()))
	}
	return v
}

// involvesAdded returns whether a merge needs or makes an added token. In GGUF such a token is
// matched in the text before anything is merged, so the merge does not count. Examples are Gemma's
// runs of spaces, and words that were added although the vocabulary had them.
func (s *tokenizerSpec) involvesAdded() func(merge [2]string) bool {
	added := map[string]bool{}
	for _, a := range s.added {
		added[a.text] = true
	}
	return func(m [2]string) bool { return added[m[0]] || added[m[1]] || added[m[0]+m[1]] }
}

// sameMerges returns an error if the merges differ from those that the scores express, or in their
// order.
func (v *Vocabulary) sameMerges(merges [][2]string) error {
	pairs, ranks, err := v.scoreMerges()
	if err != nil {
		return err
	}
	rank := make(map[[2]string]int32, len(pairs))
	for i, p := range pairs {
		rank[p] = ranks[i]
	}
	last := int32(0)
	for _, m := range merges {
		r, ok := rank[m]
		if !ok || r < last {
			return fault.Unsupported("it merges %q and %q in an order that no token scores reproduce, which GGUF cannot represent", m[0], m[1])
		}
		last = r
		delete(rank, m)
	}
	for _, p := range pairs {
		if _, ok := rank[p]; ok {
			return fault.Unsupported("it does not merge %q and %q, which GGUF cannot represent", p[0], p[1])
		}
	}
	return nil
}

// spacePrefix reports whether a space is put before a text. It returns an error for any other
// change of the text except writing spaces as ▁, because GGUF cannot express it.
func (s *tokenizerSpec) spacePrefix() (bool, error) {
	prefix, spaces := false, false
	for _, step := range s.normal {
		switch {
		case !step.nfc && step.from == "" && (step.to == spmSpace || step.to == " ") && !prefix:
			prefix = true
		case !step.nfc && step.from == " " && step.to == spmSpace:
			spaces = true
		default:
			return false, fault.Unsupported("a SentencePiece normalizer that GGUF cannot represent")
		}
	}
	if m := s.meta; m != nil {
		spaces = spaces || m.space == spmSpace
		prefix = prefix || m.first || m.always
	}
	if !spaces {
		return false, fault.Unsupported("a tokenizer that does not write spaces as %s, which GGUF cannot represent", spmSpace)
	}
	for _, st := range s.stages {
		if st.name != "Metaspace" {
			return false, fault.Unsupported("a SentencePiece pre-tokenizer that GGUF cannot represent")
		}
		for _, m := range s.merges {
			if strings.LastIndex(m[0]+m[1], spmSpace) > 0 {
				return false, fault.Unsupported("pre-tokenizer Metaspace that splits, with %s inside token %d, which GGUF cannot represent", spmSpace, s.id(m[0]+m[1]))
			}
		}
	}
	return prefix, nil
}
