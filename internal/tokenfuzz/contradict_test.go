package tokenfuzz

import (
	"slices"
	"strconv"
)

// contradict damages the checkpoint in one of the ways that fit it. Each function reports whether
// it fits, and sets the expectation.
func (c *checkpoint) contradict() {
	ways := []struct {
		name  string
		apply func() bool
	}{
		{"missing rows", c.missRows}, {"lost spaces", c.loseSpaces}, {"Llama 3's pattern", c.mistakePattern},
		{"other class", c.nameOtherClass}, {"other flags", c.changeFlags}, {"renamed token", c.renameToken},
		{"gap", c.leaveGap}, {"ignored file", c.listInOlderFile}, {"other end token", c.nameOtherEnd},
		{"other template", c.addOtherTemplate}, {"BOS flag", c.flipBOS}, {"other first token", c.postOtherToken},
		{"unlisted token", c.unlistToken}, {"other pattern", c.nameOtherPattern},
	}
	for _, i := range c.rng.Perm(len(ways)) {
		if ways[i].apply() {
			c.features = append(c.features, ways[i].name)
			return
		}
	}
}

// newest returns the added token with the last id, if there is one and it has a row of its own.
func (c *checkpoint) newest() (token, bool) {
	t := c.added[len(c.added)-1]
	return t, t.ID == c.size-1 && t.ID >= len(c.vocab.tokens)
}

func (c *checkpoint) decoder() object {
	decoder, _ := c.config[keyDecoder].(object)
	return decoder
}

func (c *checkpoint) missRows() bool {
	t, ok := c.newest()
	if !ok || t.Content == endOfText && c.eos != endOfText || slices.Contains(fragments, t.Content) {
		return false
	}
	c.rows = t.ID
	c.words = slices.DeleteFunc(c.words, func(word string) bool { return word == t.Content })
	c.warning = strconv.Quote(t.Content)
	if t.Content == c.eos {
		c.refusal, c.otherEnds = c.warning, true
	}
	return true
}

func (c *checkpoint) loseSpaces() bool {
	if c.source != jsonFile {
		return false
	}
	c.setRules(!c.pieces)
	c.refusal = "loses the spaces"
	return true
}

func (c *checkpoint) mistakePattern() bool {
	if c.source != jsonFile || !slices.Contains(c.words, "[INST]") {
		return false
	}
	c.splitBy(patternLlama3)
	c.loader, c.warning = "tekken", "Tekken"
	return true
}

func (c *checkpoint) nameOtherClass() bool {
	if c.source != jsonFile || c.family != "llama" || !c.pieces {
		return false
	}
	c.config["tokenizer_class"] = "GPT2Tokenizer"
	c.config["unk_token"] = "<unk>"
	c.loader, c.warning = "plain", "GPT2Tokenizer"
	return true
}

// nameOtherPattern names GPT-2's class for another pre-tokenizer, as SmolLM2 does.
func (c *checkpoint) nameOtherPattern() bool {
	if c.family != "llama" || !slices.Contains(c.features, "pre-tokenizer=tekken") {
		return false
	}
	c.config["tokenizer_class"] = "GPT2Tokenizer"
	c.loader, c.warning = "plain", "GPT2Tokenizer"
	return true
}

// unlistToken removes a token of tokenizer.json from added_tokens_decoder.
func (c *checkpoint) unlistToken() bool {
	t, ok := c.newest()
	listed, _ := c.json["added_tokens"].([]token)
	if !ok || c.decoder() == nil || c.source != jsonFile || len(listed) < len(c.added) || c.family != "gemma3" {
		return false
	}
	delete(c.decoder(), strconv.Itoa(t.ID))
	if c.class != generic {
		c.loader, c.warning = "plain", strconv.Quote(t.Content)
	}
	return true
}

// changeFlags lets added_tokens_decoder override a flag of tokenizer.json, which is how transformers
// saves a changed flag.
func (c *checkpoint) changeFlags() bool {
	t, ok := c.newest()
	if !ok || c.decoder() == nil {
		return false
	}
	t.RStrip = !t.RStrip
	c.decoder()[strconv.Itoa(t.ID)] = t.settings()
	return true
}

// renameToken renames a token in tokenizer_config.json alone, as people do with reserved tokens.
func (c *checkpoint) renameToken() bool {
	t, ok := c.newest()
	listed, _ := c.json["added_tokens"].([]token)
	if !ok || c.decoder() == nil || c.source != jsonFile || len(listed) < len(c.added) {
		return false
	}
	if c.family == "llama" && c.pieces || c.family == "qwen2" || c.family == "qwen3" {
		return false // These classes have rules that the plain loader lacks.
	}
	t.Content = "<renamed>"
	c.decoder()[strconv.Itoa(t.ID)] = t.settings()
	c.words = append(c.words, t.Content)
	c.rows++
	c.loader, c.warning = "plain", t.Content
	return true
}

func (c *checkpoint) leaveGap() bool {
	if _, ok := c.newest(); !ok || c.decoder() == nil {
		return false
	}
	t := token{ID: c.size + 3, Content: "<late>", Special: true}
	c.decoder()[strconv.Itoa(t.ID)] = t.settings()
	c.words = append(c.words, t.Content)
	c.rows += 4
	c.warning = t.Content
	return true
}

func (c *checkpoint) listInOlderFile() bool {
	if c.decoder() == nil {
		return false
	}
	c.files[addedFile] = object{"<old>": c.size}
	c.words = append(c.words, "<old>")
	c.rows++
	c.warning = "<old>"
	return true
}

func (c *checkpoint) nameOtherEnd() bool {
	if c.decoder() == nil || c.added[0].Content == c.eos {
		return false
	}
	c.files[specialFile] = object{"eos_token": c.added[0].Content}
	c.warning = specialFile
	return true
}

func (c *checkpoint) addOtherTemplate() bool {
	if c.files["chat_template.jinja"] == nil || c.source == tekkenFile {
		return false
	}
	c.config["chat_template"] = "{{ messages[0].content }}"
	c.warning = "different chat templates"
	return true
}

func (c *checkpoint) flipBOS() bool {
	add, ok := c.config["add_bos_token"].(bool)
	if !ok || c.source != jsonFile || c.bos == "" {
		return false
	}
	c.config["add_bos_token"] = !add
	c.warning, c.otherEnds = "add_bos_token", c.json["post_processor"] == nil
	return true
}

func (c *checkpoint) postOtherToken() bool {
	if c.source != jsonFile || c.bos == "" || c.bos == c.eos {
		return false
	}
	delete(c.config, "add_bos_token")
	delete(c.config, "add_eos_token")
	c.json["post_processor"] = c.postProcessor(c.eos, "")
	c.warning = "post-processor"
	return true
}
