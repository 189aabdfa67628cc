package tokenizer

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// These members of tokenizer_config.json list tokens.
const (
	keyDecoder    = "added_tokens_decoder"
	keyExtra      = "extra_special_tokens"
	keyAdditional = "additional_special_tokens"
)

// roleKeys name the special tokens that every tokenizer may have, in the order in which transformers
// numbers those that are new.
var roleKeys = []string{"bos_token", "eos_token", "unk_token", "sep_token", "pad_token", "cls_token", "mask_token"}

// addTokens gives c.json the added tokens of all files.
func (c *combined) addTokens() error {
	older, olderErr := c.settings(specialFile)
	numbered, numberedErr := c.readAddedFile()
	// added_tokens_decoder has replaced these two files. Where it exists, transformers ignores
	// them, even if they cannot be read.
	if !c.config.has(keyDecoder) {
		if err := cmp.Or(olderErr, numberedErr); err != nil {
			return err
		}
		special := c.specialTokens(older)
		for i, a := range numbered {
			isSpecial := slices.ContainsFunc(special, func(s addedJSON) bool { return s.Content == a.Content })
			numbered[i].Special, numbered[i].Normalized = isSpecial, !isSpecial
		}
		c.merge(numbered, special)
		c.warnOfOlderNames(older, specialFile)
		return nil
	}
	decoder, err := c.readDecoder()
	if err != nil {
		return err
	}
	c.merge(decoder, c.specialTokens(nil))
	c.warnOfOlderNames(older, configFile)
	c.warnOfIgnored(addedFile, numbered)
	c.warnOfIgnored(specialFile, older.tokens(keyAdditional))
	return nil
}

func byID(a, b addedJSON) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Content, b.Content))
}

// readAddedFile returns the tokens of added_tokens.json in the order of their ids.
func (c *combined) readAddedFile() (list []addedJSON, err error) {
	var ids map[string]int64
	err = c.decode(addedFile, &ids)
	for text, id := range ids {
		list = append(list, addedJSON{ID: id, Content: text, file: addedFile})
	}
	slices.SortFunc(list, byID)
	return list, err
}

// readDecoder returns the tokens of added_tokens_decoder in the order of their ids.
func (c *combined) readDecoder() (list []addedJSON, err error) {
	var decoder settings
	if err := json.Unmarshal(c.config[keyDecoder], &decoder); err != nil {
		return nil, inFile(configFile, fault.Malformed("%s: %v", keyDecoder, err))
	}
	for _, key := range slices.Sorted(maps.Keys(decoder)) {
		a := parseToken(decoder[key], false)
		if a.ID, err = strconv.ParseInt(key, 10, 32); err != nil {
			return nil, inFile(configFile, fault.Malformed("%s has the number %q", keyDecoder, key))
		}
		a.file = configFile
		list = append(list, a)
	}
	slices.SortFunc(list, byID)
	return list, nil
}

// specialTokens returns the tokens that the settings name without an id, and sets c.names. The
// members of older, which may be nil, override those of tokenizer_config.json.
func (c *combined) specialTokens(older settings) (list []addedJSON) {
	all := settings{}
	maps.Copy(all, c.config)
	maps.Copy(all, older)
	c.names = map[string]string{}
	take := func(key string, value json.RawMessage) {
		if a := parseToken(value, true); a.Content != "" {
			a.Special = true
			c.names[key] = a.Content
			list = append(list, a)
		}
	}
	for _, key := range roleKeys {
		if _, given := all[key]; given {
			take(key, all[key])
		} else if text := classes[c.class].defaults[key]; c.json.id(text) >= 0 {
			// transformers also invents a default that is no token, but no model was trained with it.
			list = append(list, addedJSON{ID: -1, Content: text, Special: true})
		}
	}
	// A family can have further roles, such as image_token. Their order in the file counts.
	data, _ := c.read(configFile) // readSettings has read it.
	members, _ := ordered.Parse(data)
	roles, _ := ordered.Parse(all[keyExtra]) // The member is optional, and may be a list.
	for _, m := range members {
		if strings.HasSuffix(m.Key, "_token") && !slices.Contains(roleKeys, m.Key) {
			take(m.Key, m.Value)
		}
	}
	for _, m := range roles {
		take(m.Key, m.Value)
	}
	for _, more := range [][]addedJSON{all.tokens(keyExtra), c.config.tokens(keyAdditional), older.tokens(keyAdditional)} {
		if len(more) > 0 {
			return append(list, more...)
		}
	}
	return list
}

// merge adds tokens to those of the vocabulary's file: first the numbered ones, then the special
// ones that are still missing.
func (c *combined) merge(numbered, special []addedJSON) {
	own := c.json.Added
	c.json.Added = nil
	if c.pieces != nil {
		own, numbered = c.renamePieces(own, numbered)
	}
	if c.class != "" { // The other classes number the tokens in the order of the file.
		slices.SortFunc(own, byID)
	}
	list := newAddedList(c.json.Model.Vocab)
	moved := map[string][]addedJSON{} // by the file that gives them another id
	for _, a := range slices.Concat(own, numbered) {
		if a.Content == "" {
			continue
		}
		// Only added_tokens_decoder has flags that can override those of tokenizer.json.
		if id := list.add(a, a.file == configFile); id != a.ID {
			file := cmp.Or(a.file, c.source)
			moved[file] = append(moved[file], a)
		}
	}
	for _, file := range slices.Sorted(maps.Keys(moved)) {
		a := moved[file][0]
		c.warn("the ids that %s gives to %s do not fit the other tokens, so they are numbered as transformers does (%q is %d, "+
			"not %d): if the model was trained with other ids, copy all tokenizer files from the checkpoint that was trained",
			file, listTokens(contents(moved[file])), a.Content, list.add(a, false), a.ID)
	}
	for _, a := range special {
		if c.class == classQwen2 { // That class adds its special tokens again, without their flags.
			a = addedJSON{ID: -1, Content: a.Content, Special: true}
		}
		if a.Content != "" {
			list.add(a, c.class == classQwen2)
		}
	}
	c.json.Added = list.tokens
	c.warnOfUnlisted(own)
}

// renamePieces lets numbered tokens replace the pieces of tokenizer.model that have their ids, which
// is how models give names to reserved pieces. It returns the remaining added pieces, and the
// numbered tokens spelled as the pieces are.
func (c *combined) renamePieces(own, numbered []addedJSON) (remaining, spelled []addedJSON) {
	vocab, pieces := c.json.Model.Vocab, c.pieces.vocabulary().Tokens
	for i := range numbered {
		a := &numbered[i]
		a.Content = addedVocabularyToken(a.Content, a.Special).Text
		if _, known := vocab[a.Content]; known || a.ID < 0 || a.ID >= int64(len(pieces)) {
			continue
		}
		delete(vocab, pieces[a.ID].Text)
		vocab[a.Content] = a.ID
		c.pieces.pieces[a.ID] = addedVocabularyToken(a.Content, a.Special)
		own = slices.DeleteFunc(own, func(b addedJSON) bool { return b.ID == a.ID })
	}
	return own, numbered
}

// addedList numbers added tokens as the tokenizers library does, which ignores the ids in the files:
// a token keeps its id in the vocabulary, or else it gets the next free id.
type addedList struct {
	vocab  map[string]int64
	taken  map[int64]bool
	next   int64
	index  map[string]int // into tokens
	tokens []addedJSON
}

func newAddedList(vocab map[string]int64) *addedList {
	l := &addedList{vocab: vocab, taken: make(map[int64]bool, len(vocab)), index: map[string]int{}}
	for _, id := range vocab {
		l.taken[id], l.next = true, max(l.next, id+1)
	}
	return l
}

// add adds a token and returns its id. If the list has the token, override replaces its flags.
func (l *addedList) add(a addedJSON, override bool) int64 {
	if i, ok := l.index[a.Content]; ok {
		a.ID = l.tokens[i].ID
		if override {
			a.file = cmp.Or(a.file, l.tokens[i].file)
			l.tokens[i] = a
		}
		return a.ID
	}
	id, ok := l.vocab[a.Content]
	switch {
	case ok:
	case a.ID >= 0 && a.ID < l.next && !l.taken[a.ID]: // The vocabulary has a gap for it.
		id = a.ID
	default:
		id = l.next
		l.next++
	}
	a.ID, l.taken[id] = id, true
	l.index[a.Content] = len(l.tokens)
	l.tokens = append(l.tokens, a)
	return id
}

func contents(list []addedJSON) (texts []string) {
	for _, a := range list {
		texts = append(texts, a.Content)
	}
	return texts
}

// addedTexts returns the set of the added tokens' texts for which keep returns true.
func (j *tokenizerJSON) addedTexts(keep func(addedJSON) bool) map[string]bool {
	set := map[string]bool{}
	for _, a := range j.Added {
		set[a.Content] = keep(a)
	}
	return set
}

// warnOfUnlisted reports the tokens of tokenizer.json that a class of transformers 5 loses, because
// it takes its added tokens from added_tokens_decoder alone.
func (c *combined) warnOfUnlisted(own []addedJSON) {
	if c.class == "" || c.source != jsonFile || !c.config.has(keyDecoder) {
		return
	}
	listed := c.json.addedTexts(func(a addedJSON) bool { return a.file == configFile })
	own = slices.DeleteFunc(own, func(a addedJSON) bool { return listed[a.Content] })
	if len(own) > 0 {
		c.warn("%s has the added tokens %s, which are missing from %s in %s: they are used here, but "+
			"transformers 5 loses them unless they are listed there too", jsonFile, listTokens(contents(own)), keyDecoder, configFile)
	}
}

// warnOfIgnored reports the tokens of an older file that no other file lists.
func (c *combined) warnOfIgnored(file string, list []addedJSON) {
	used := c.json.addedTexts(func(addedJSON) bool { return true })
	list = slices.DeleteFunc(list, func(a addedJSON) bool {
		return used[a.Content] || used[strings.ReplaceAll(a.Content, spmSpace, " ")]
	})
	if len(list) > 0 {
		c.warn("%s lists the tokens %s, but %s in %s does not, so they are ignored, as in transformers: "+
			"add them there if the model was trained with them", file, listTokens(contents(list)), keyDecoder, configFile)
	}
}

// warnOfOlderNames reports where special_tokens_map.json, whose members are older, names another
// token to begin or end a text than tokenizer_config.json. followed is the file that counts.
func (c *combined) warnOfOlderNames(older settings, followed string) {
	for _, key := range []string{"bos_token", "eos_token"} {
		if a, b := c.config.text(key), older.text(key); a != b && a != "" && b != "" {
			c.warn("%s is %q in %s and %q in %s; %s is followed, as in transformers: correct the other "+
				"file, or this one if it is wrong", key, a, configFile, b, specialFile, followed)
		}
	}
}
