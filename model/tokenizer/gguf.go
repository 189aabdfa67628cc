package tokenizer

import (
	"maps"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
)

// GGUF is the tokenizer of a GGUF file.
type GGUF struct {
	File *gguf.File
	Rows int // rows of the embedding
}

// Tokenizer reads the tokenizer.
func (t *GGUF) Tokenizer() (*Tokenizer, error) {
	v, err := readGGUF(t.File)
	if err != nil {
		return nil, err
	}
	tok, err := v.Tokenizer()
	if err != nil {
		return nil, err
	}
	if err := tok.checkSpaces(); err != nil {
		return nil, err
	}
	return tok, nil
}

// Vocabulary reads the tokenizer in neutral form.
func (t *GGUF) Vocabulary() (*Vocabulary, error) {
	v, err := readGGUF(t.File)
	if err != nil {
		return nil, err
	}
	return v, v.complete(t.Rows)
}

// readGGUF reads the tokenizer from the metadata.
func readGGUF(g *gguf.File) (*Vocabulary, error) {
	model, err := g.String("tokenizer.ggml.model", "")
	if err != nil {
		return nil, err
	}
	var v *Vocabulary
	switch model {
	case "gpt2":
		v = newVocabulary(BPE)
	case "llama":
		v = newVocabulary(SentencePiece)
		v.BOS, v.EOS, v.Unknown, v.AddBOS = 1, 2, 0, true // defaults of the file format
	case "gemma4":
		v = newVocabulary(Gemma4)
	case "":
		return nil, fault.Malformed("the file has no tokenizer")
	default:
		return nil, fault.Unsupported("tokenizer model %q (want gpt2, byte-level BPE, or llama or gemma4, SentencePiece)", model)
	}
	if v.Kind == BPE {
		if v.Pre, err = g.String("tokenizer.ggml.pre", "default"); err != nil {
			return nil, err
		}
		if _, ok := ggufPre[v.Pre]; !ok {
			return nil, fault.Unsupported("pre-tokenizer %q", v.Pre)
		}
		v.AddBOS = ggufPre[v.Pre].whole // default of llama.cpp: true for Llama 3 and tekken
		v.NFC = g.Bool("tokenizer.ggml."+keyNFC, ggufPre[v.Pre].nfc)
	}
	if err := v.takeTokens(g); err != nil {
		return nil, err
	}
	if v.Kind != SentencePiece {
		if v.Merges, err = g.Strings("tokenizer.ggml.merges"); err != nil {
			return nil, err
		}
	}
	ids := map[string]*int{"bos": &v.BOS, "eos": &v.EOS, "unknown": &v.Unknown, "padding": &v.Pad}
	if v.Kind == Gemma4 {
		ids["mask"] = &v.Mask
	}
	for key, id := range ids {
		// A number outside the vocabulary means none: some converters have written -1.
		if n, err := g.Int("tokenizer.ggml."+key+"_token_id", -1); err == nil && n >= 0 && n < len(v.Tokens) {
			*id = n
		}
	}
	v.AddSpacePrefix = v.Kind == SentencePiece && g.Bool("tokenizer.ggml.add_space_prefix", true)
	v.phi3 = v.Kind == SentencePiece && phi3Name.MatchString(g.Metadata.String(keyName))
	// llama.cpp adds BOS for Gemma 4 whatever the file says.
	v.AddBOS = v.Kind == Gemma4 || g.Bool("tokenizer.ggml.add_bos_token", v.AddBOS)
	v.AddEOS = g.Bool("tokenizer.ggml.add_eos_token", v.AddEOS)
	return v, v.takeTemplates(g)
}

// takeTokens reads the tokens with their types and scores.
func (v *Vocabulary) takeTokens(g *gguf.File) error {
	tokens, err := g.Strings("tokenizer.ggml.tokens")
	if err != nil {
		return err
	}
	v.Tokens = make([]Token, len(tokens))
	for id, text := range tokens {
		v.Tokens[id] = Token{Text: text, Type: TokenNormal}
	}
	if g.Has("tokenizer.ggml.token_type") {
		kinds, err := g.Ints("tokenizer.ggml.token_type")
		if err != nil {
			return err
		}
		if len(kinds) != len(tokens) {
			return fault.Malformed("%d token types for %d tokens", len(kinds), len(tokens))
		}
		for id, kind := range kinds {
			v.Tokens[id].Type = TokenType(kind)
		}
	}
	if v.Kind == SentencePiece || g.Has("tokenizer.ggml.scores") {
		scores, err := g.Floats("tokenizer.ggml.scores")
		if err != nil && v.Kind == BPE {
			return nil // Mistral's own files have integer scores, which byte-level BPE does not use.
		}
		if err != nil {
			return err
		}
		if len(scores) != len(tokens) {
			return fault.Malformed("%d token scores for %d tokens", len(scores), len(tokens))
		}
		for id, score := range scores {
			v.Tokens[id].Score = score
		}
	}
	return nil
}

// takeTemplates reads the chat templates.
func (v *Vocabulary) takeTemplates(g *gguf.File) (err error) {
	const key = "tokenizer.chat_template"
	if v.ChatTemplate, err = g.String(key, ""); err != nil || !g.Has(key+"s") {
		return err
	}
	names, err := g.Strings(key + "s")
	if err != nil {
		return err
	}
	for _, name := range names {
		text, err := g.String(key+"."+name, "")
		if err != nil {
			return err
		}
		if text != "" {
			v.addTemplate(name, text)
		}
	}
	return nil
}

// addTemplate adds a named chat template; the one named default is the ChatTemplate.
func (v *Vocabulary) addTemplate(name, text string) {
	if name == "" || name == "default" {
		v.ChatTemplate = text
		return
	}
	if v.ChatTemplates == nil {
		v.ChatTemplates = map[string]string{}
	}
	v.ChatTemplates[name] = text
}

// keyNFC is the key for [Vocabulary.NFC]. Without it llama.cpp splits decomposed text otherwise
// than the model was trained.
const keyNFC = "normalizer.nfc"

// WriteGGUF sets the metadata of a tokenizer as llama.cpp's converter does. They are wrong if
// [Vocabulary.CheckGGUF] returns an error.
func (v *Vocabulary) WriteGGUF(m *gguf.Metadata) {
	tokens, kinds, scores := make([]string, len(v.Tokens)), make([]int, len(v.Tokens)), make([]float32, len(v.Tokens))
	for i, t := range v.Tokens {
		tokens[i], kinds[i], scores[i] = t.Text, int(t.Type), t.Score
	}
	setName(m, m.String(keyName), v.phi3)
	set := func(key string, value any) { m.Set("tokenizer."+key, value) }
	switch v.Kind {
	case SentencePiece:
		set("ggml.model", "llama")
	case Gemma4:
		set("ggml.model", "gemma4")
	default:
		set("ggml.model", "gpt2")
	}
	spm := v.Kind == SentencePiece || v.Kind == Gemma4
	if v.Kind != Gemma4 {
		set("ggml.pre", v.Pre)
	}
	set("ggml.tokens", tokens)
	set("ggml.token_type", kinds)
	if spm {
		set("ggml.scores", scores)
	}
	if v.Kind != SentencePiece {
		set("ggml.merges", v.Merges)
	}
	for _, id := range []struct {
		key string
		id  int
	}{{"bos", v.BOS}, {"eos", v.EOS}, {"unknown", v.Unknown}, {"padding", v.Pad}} {
		if id.id >= 0 {
			set("ggml."+id.key+"_token_id", uint32(id.id))
		}
	}
	if v.Kind == Gemma4 && v.Mask >= 0 {
		set("ggml.mask_token_id", uint32(v.Mask))
	}
	set("ggml.add_bos_token", v.AddBOS)
	if v.Kind != Gemma4 || v.AddEOS {
		set("ggml.add_eos_token", v.AddEOS)
	}
	if spm {
		set("ggml.add_space_prefix", v.AddSpacePrefix)
	}
	if v.NFC || !spm && ggufPre[v.Pre].nfc {
		set("ggml."+keyNFC, v.NFC)
	}
	if v.ChatTemplate != "" {
		set("chat_template", v.ChatTemplate)
	}
	names := slices.Sorted(maps.Keys(v.ChatTemplates))
	if len(names) > 0 {
		set("chat_templates", names)
	}
	for _, name := range names {
		set("chat_template."+name, v.ChatTemplates[name])
	}
}
