package tokenizer

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// ends has the tokens that are put before and after a text. An empty string means none.
type ends struct{ first, last string }

// postJSON is a post-processor: it adds tokens to an encoded text.
type postJSON struct {
	Type       string      `json:"type"`
	Processors []postJSON  `json:"processors"`
	Single     []pieceJSON `json:"single"` // TemplateProcessing
	Special    map[string]struct {
		IDs []int64 `json:"ids"`
	} `json:"special_tokens"`
	// RobertaProcessing and BertProcessing give the first and the last token as a text and an id.
	First [2]any `json:"cls"`
	Last  [2]any `json:"sep"`
}

// pieceJSON is a piece of a template: a token, or else the text.
type pieceJSON struct {
	Special *struct {
		ID string `json:"id"`
	} `json:"SpecialToken"`
}

// readEnds decides which tokens are put around a text. The post-processor of tokenizer.json counts,
// as in transformers 5. The flags of tokenizer_config.json count only where there is none.
func (c *combined) readEnds() error {
	if c.source == TekkenFile {
		for key, text := range tekkenRoles {
			if c.names[key] == "" && c.json.id(text) >= 0 {
				c.names[key] = text
			}
		}
	}
	var post *postJSON
	if raw := c.json.PostProcessor; len(raw) > 0 {
		if err := json.Unmarshal(raw, &post); err != nil {
			return c.inSource(fault.Malformed("post_processor: %v", err))
		}
	}
	if post != nil {
		c.ends = c.postEnds(post)
	}
	// Models of SentencePiece and Tekken begin every text with BOS, and their files need not say so.
	usual := c.source == piecesFile || c.source == TekkenFile
	c.ends.first = c.chooseEnd("bos_token", c.ends.first, post != nil, usual)
	c.ends.last = c.chooseEnd("eos_token", c.ends.last, post != nil, false)
	return nil
}

// postEnds returns the tokens that a post-processor puts around a text.
func (c *combined) postEnds(post *postJSON) (e ends) {
	list := post.Processors
	if post.Type != "Sequence" {
		list = []postJSON{*post}
	}
	for _, p := range list {
		if first, ok := p.First[0].(string); ok {
			e.first = first
			e.last, _ = p.Last[0].(string)
		}
		n := len(p.Single)
		if p.Type != "TemplateProcessing" || n < 2 {
			continue
		}
		e = ends{c.postToken(p, p.Single[0]), c.postToken(p, p.Single[n-1])}
		if added := slices.DeleteFunc(p.Single, func(piece pieceJSON) bool { return piece.Special == nil }); len(added) > e.count() {
			c.warn("the post-processor of %s puts several tokens before or after a text, but only the outermost ones are "+
				"used here and in GGUF files: let the chat template write the others", jsonFile)
		}
	}
	return e
}

func (e ends) count() int { return min(len(e.first), 1) + min(len(e.last), 1) }

// postToken returns the token of a piece of a template, or "" if the piece stands for the text.
func (c *combined) postToken(p postJSON, piece pieceJSON) string {
	if piece.Special == nil {
		return ""
	}
	text := piece.Special.ID
	id, stated := c.json.id(text), p.Special[text].IDs
	if id >= 0 && len(stated) > 0 && stated[0] != int64(id) {
		c.warn("the post-processor of %s gives %q the id %d, but the token has the id %d, which is used here: correct "+
			"the post-processor, because transformers follows it", jsonFile, text, stated[0], id)
	}
	return text
}

// chooseEnd returns the token that is added to a text in a role, "bos_token" or "eos_token". If
// decided is set, there is a post-processor, and posted is the token that it adds. usual says
// whether a token is added if no file says.
func (c *combined) chooseEnd(key, posted string, decided, usual bool) string {
	flag, given := c.config.flag("add_" + key)
	named := c.roleToken(key)
	if !decided {
		if !flag && (given || !usual) {
			return ""
		}
		if c.source == jsonFile && named != "" {
			c.warn("add_%s is true in %s, which is followed, but %s has no post-processor, so transformers 5 does "+
				"not add %q: set the flag to false if the model was trained without that token", key, configFile, jsonFile, named)
		}
		return named
	}
	switch {
	case given && flag != (posted != "") && named != "":
		c.warn("add_%s is %v in %s, but the post-processor of %s says the opposite, and is followed, as in "+
			"transformers 5: correct the post-processor if the flag is right", key, flag, configFile, jsonFile)
	case posted != "" && c.names[key] != "" && posted != named:
		c.warn("%s is %q, but the post-processor of %s adds %q to every text, so that token is used: correct "+
			"the post-processor if it is wrong", key, named, jsonFile, posted)
	}
	return posted
}

// roleToken returns the text of the token for "bos_token" or "eos_token", or "" if there is none.
func (c *combined) roleToken(key string) string {
	if text := c.names[key]; text != "" {
		return text
	}
	id := c.model.number(key + "_id")
	if c.pieces != nil && id < 0 {
		id = map[string]int{"bos_token": c.pieces.bos, "eos_token": c.pieces.eos}[key]
	}
	if id < 0 {
		id = c.json.id(classes[c.class].defaults[key])
	}
	return c.json.text(id)
}

// setSpecialTokens sets the ids of the special tokens, and whether they are added to texts.
func (c *combined) setSpecialTokens(v *Vocabulary) {
	roles := []struct {
		key, added string
		id         *int
	}{
		{"bos_token", c.ends.first, &v.BOS}, {"eos_token", c.ends.last, &v.EOS},
		{"unk_token", "", &v.Unknown}, {"pad_token", "", &v.Pad},
	}
	for _, role := range roles {
		if id := c.json.id(cmp.Or(role.added, c.names[role.key])); id >= 0 {
			*role.id = id
		} else if id := c.model.number(role.key + "_id"); id >= 0 && id < c.Rows {
			*role.id = id
		}
	}
	v.AddBOS, v.AddEOS = c.ends.first != "", c.ends.last != ""
	if v.Kind == Gemma4 {
		// The model needs BOS, although its tokenizer.json may leave that to the chat template.
		v.AddBOS, v.Mask = true, c.json.id(c.names["mask_token"])
	}
}

// id returns the id of a token, or -1 if there is none.
func (j *tokenizerJSON) id(text string) int {
	if i := slices.IndexFunc(j.Added, func(a addedJSON) bool { return a.Content == text }); i >= 0 {
		return int(j.Added[i].ID)
	}
	if id, ok := j.Model.Vocab[text]; ok && text != "" {
		return int(id)
	}
	return -1
}

// text returns the text of a token, or "" if there is none.
func (j *tokenizerJSON) text(id int) string {
	if i := slices.IndexFunc(j.Added, func(a addedJSON) bool { return a.ID == int64(id) }); i >= 0 {
		return j.Added[i].Content
	}
	for text, other := range j.Model.Vocab {
		if other == int64(id) {
			return text
		}
	}
	return ""
}
