package tokenizer

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// TekkenFile is the name of Mistral's own tokenizer file, which some checkpoints have instead of
// tokenizer.json.
const TekkenFile = "tekken.json"

// tekkenJSON is the content of a tekken.json. The special tokens have the first ids, and the other
// tokens follow in the order in which they merge.
//
// https://github.com/mistralai/mistral-common/blob/main/src/mistral_common/tokens/tokenizers/tekken.py
type tekkenJSON struct {
	Config struct {
		Pattern string `json:"pattern"`
		Size    int    `json:"default_vocab_size"` // The file may list more tokens than the model uses.
		Special int    `json:"default_num_special_tokens"`
	} `json:"config"`
	Special []struct {
		Rank int    `json:"rank"`
		Text string `json:"token_str"`
	} `json:"special_tokens"`
	Vocab []struct {
		Bytes []byte `json:"token_bytes"`
	} `json:"vocab"`
}

// tekkenSpecial has the special tokens of the older files, which list none.
var tekkenSpecial = []string{
	"<unk>", "<s>", "</s>", "[INST]", "[/INST]", "[AVAILABLE_TOOLS]", "[/AVAILABLE_TOOLS]", "[TOOL_RESULTS]",
	"[/TOOL_RESULTS]", "[TOOL_CALLS]", "[IMG]", "<pad>", "[IMG_BREAK]", "[IMG_END]", "[PREFIX]", "[MIDDLE]", "[SUFFIX]",
	"[SYSTEM_PROMPT]", "[/SYSTEM_PROMPT]", "[TOOL_CONTENT]",
}

// tekkenRoles has the tokens that Mistral's library uses for each role.
var tekkenRoles = map[string]string{"bos_token": "<s>", "eos_token": "</s>", "unk_token": "<unk>", "pad_token": "<pad>"}

// tekkenFiller begins the names of special tokens that are reserved for later.
const tekkenFiller = "<SPECIAL_"

// maxTekkenSpecial limits the memory that a damaged file can ask for. Real files have 1,000.
const maxTekkenSpecial = 1 << 16

// specialTokens returns the texts of the special tokens by their ids.
func (k *tekkenJSON) specialTokens() ([]string, error) {
	texts := slices.Clone(tekkenSpecial)
	if k.Special != nil {
		texts = make([]string, len(k.Special))
	}
	for _, t := range k.Special {
		if t.Rank < 0 || t.Rank >= len(texts) || texts[t.Rank] != "" {
			return nil, fault.Malformed("special token %q has the rank %d, which is taken or out of range", t.Text, t.Rank)
		}
		texts[t.Rank] = t.Text
	}
	count := cmp.Or(k.Config.Special, len(texts))
	if count < len(texts) || count > maxTekkenSpecial {
		return nil, fault.Malformed("default_num_special_tokens is %d, and there are %d special tokens", count, len(texts))
	}
	for id := len(texts); id < count; id++ {
		texts = append(texts, fmt.Sprintf("%s%d>", tekkenFiller, id))
	}
	return texts, nil
}

// readTekken returns the tokenizer.json that is equivalent to a tekken.json.
func readTekken(data []byte) (*tokenizerJSON, error) {
	var k tekkenJSON
	if err := json.Unmarshal(data, &k); err != nil {
		return nil, fault.Malformed("%v", err)
	}
	special, err := k.specialTokens()
	if err != nil {
		return nil, err
	}
	if used := k.Config.Size - len(special); used > 0 && used < len(k.Vocab) {
		k.Vocab = k.Vocab[:used]
	}
	j := byteLevelJSON(k.Config.Pattern)
	ids := make(map[string]int64, len(special)+len(k.Vocab))
	tokens := make([]string, len(k.Vocab))
	for rank, t := range k.Vocab {
		if len(t.Bytes) > maxPiece {
			return nil, fault.Unsupported("token %d has %d bytes, more than %d", rank, len(t.Bytes), maxPiece)
		}
		tokens[rank] = newVocabulary(BPE).Spell(string(t.Bytes))
		ids[tokens[rank]] = int64(len(special) + rank)
	}
	for _, token := range tokens {
		j.Model.Merges = append(j.Model.Merges, mergesInto(token, ids)...)
	}
	for id, text := range special {
		ids[text] = int64(id)
		j.Added = append(j.Added, addedJSON{ID: int64(id), Content: text, Special: true})
	}
	j.Model.Vocab, j.Model.IgnoreMerges = ids, true
	return j, nil
}

// mergesInto returns all pairs of tokens that make a token, in the order of their left ids.
func mergesInto(token string, ids map[string]int64) (pairs []mergeJSON) {
	for cut := range token {
		_, hasLeft := ids[token[:cut]]
		_, hasRight := ids[token[cut:]]
		if hasLeft && hasRight {
			pairs = append(pairs, mergeJSON{token[:cut], token[cut:]})
		}
	}
	slices.SortFunc(pairs, func(a, b mergeJSON) int { return cmp.Compare(ids[a[0]], ids[b[0]]) })
	return pairs
}

// correctTekkenPattern replaces Llama 3's pattern in a tokenizer.json that has Tekken's vocabulary.
// The converter of transformers 4 wrote that pattern into Mistral Small 3.1 and its relatives,
// although they were trained with Tekken's own.
//
// https://github.com/huggingface/transformers/pull/42299
func (c *combined) correctTekkenPattern() error {
	split := c.json.PreTokenizer
	if c.source != jsonFile || split == nil || len(split.PreTokenizers) == 0 {
		return nil
	}
	split = &split.PreTokenizers[0]
	if split.Pattern.Regex != patternLlama3 {
		return nil
	}
	isTekken, err := c.hasTekkenVocabulary()
	if err != nil || !isTekken {
		return err
	}
	split.Pattern.Regex, c.patternCorrected = patternTekken, true
	if asked, _ := c.config.flag("fix_mistral_regex"); !asked {
		c.warn("%s has Mistral's Tekken vocabulary but Llama 3's pre-tokenizer, which is a known error; Tekken's "+
			"pre-tokenizer is used instead, as with fix_mistral_regex=True in transformers", jsonFile)
	}
	return nil
}

// hasTekkenVocabulary reports whether the tokenizer has Tekken's special tokens, or a tekken.json
// with Tekken's pattern lies beside it. Fine-tuned models often lack that file.
func (c *combined) hasTekkenVocabulary() (bool, error) {
	typical := func(a addedJSON) bool {
		return a.ID == 3 && a.Content == tekkenSpecial[3] || a.Content == fmt.Sprintf("%s%d>", tekkenFiller, a.ID)
	}
	if asked, _ := c.config.flag("fix_mistral_regex"); asked && strings.Contains(c.Arch, "stral") {
		return true, nil
	}
	if slices.ContainsFunc(c.json.Added, typical) {
		return true, nil
	}
	var k tekkenJSON
	err := c.decode(TekkenFile, &k)
	return k.Config.Pattern == patternTekken, err
}
