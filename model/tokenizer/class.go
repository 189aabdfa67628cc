package tokenizer

import (
	"cmp"
	"slices"
	"strings"
)

// tokenizerClass is what a tokenizer class of transformers knows and its files do not say.
type tokenizerClass struct {
	pattern  string            // splits text for byte-level BPE; empty: the class is of SentencePiece's kind
	nfc      bool              // text is brought to normalization form C
	defaults map[string]string // special tokens by their keys
}

const (
	classLlama  = "LlamaTokenizer"
	classGemma  = "GemmaTokenizer"
	classGPT2   = "GPT2Tokenizer"
	classQwen2  = "Qwen2Tokenizer"
	classQwen35 = "Qwen3_5Tokenizer"

	endOfText = "<|endoftext|>"
	keyClass  = "tokenizer_class"
)

var qwenDefaults = map[string]string{"eos_token": endOfText, "unk_token": endOfText, "pad_token": endOfText}

// classes has the classes with rules of their own. All others take their rules from tokenizer.json.
var classes = map[string]tokenizerClass{
	classLlama: {defaults: map[string]string{"bos_token": "<s>", "eos_token": "</s>", "unk_token": "<unk>"}},
	classGemma: {defaults: map[string]string{
		"bos_token": "<bos>", "eos_token": "<eos>", "unk_token": "<unk>", "pad_token": "<pad>", "mask_token": "<mask>",
	}},
	classGPT2: {
		pattern:  patternGPT2,
		defaults: map[string]string{"bos_token": endOfText, "eos_token": endOfText, "unk_token": endOfText},
	},
	classQwen2:  {pattern: patternQwen2, nfc: true, defaults: qwenDefaults},
	classQwen35: {pattern: patternQwen35, nfc: true, defaults: qwenDefaults},
}

// namedClass returns the class that the files name, or "" if they name none.
func (c *combined) namedClass() string {
	return strings.TrimSuffix(cmp.Or(c.config.text(keyClass), c.model.text(keyClass)), "Fast")
}

// chooseClass returns the key of classes that AutoTokenizer chooses, or "" if it chooses a class
// without rules of its own. For some families it ignores the class that the files name
// (models/auto/tokenization_auto.py).
func (c *combined) chooseClass() string {
	name := c.namedClass()
	is := func(families ...string) bool {
		return slices.ContainsFunc(families, func(f string) bool { return strings.HasPrefix(c.Arch, f) })
	}
	switch {
	case is("qwen3_5"):
		return classQwen35
	case is("qwen2"):
		return classQwen2
	case is("phi3", "granite", "mistral", "ministral", "mixtral"):
		return ""
	case is("qwen"):
		name = cmp.Or(name, classQwen2)
	case is("gemma3"):
		name = cmp.Or(name, classGemma)
	case is("gpt2"):
		name = cmp.Or(name, classGPT2)
	}
	if _, ok := classes[name]; !ok {
		return ""
	}
	return name
}

// applySpacePrefix applies the settings add_prefix_space and legacy to a tokenizer of SentencePiece's
// kind. They say whether a space is put before a text, and after each added token too.
func (c *combined) applySpacePrefix() {
	stored, err := c.spec.spacePrefix()
	if !c.spec.chars || err != nil || c.class != classLlama && c.pieces == nil {
		return
	}
	prefix, given := c.config.flag("add_prefix_space")
	if !given {
		prefix = stored
	}
	if prefix != stored {
		c.warn("add_prefix_space is %v in %s, which is followed, but %s has the opposite rule: remove that "+
			"setting if it is wrong", prefix, configFile, c.source)
	}
	legacy, given := c.config.flag("legacy")
	if c.class != classLlama {
		for i := range c.spec.added { // A normalized token would match only after the leading space.
			c.spec.added[i].normalized = c.spec.added[i].normalized && !prefix
		}
		if legacy || !given || !prefix {
			c.spec.normal = spmNormalizer(prefix)
			return
		}
	}
	c.spec.normal = nil
	c.spec.meta = &metaspace{space: spmSpace, always: prefix && legacy, first: prefix && !legacy}
}

// classSample shows the differences between pre-tokenizers that matter in ordinary text.
const classSample = "It's 1704, and I'M McAdam's DON'T-care guest (naïve, cafe\u0301): 12345 or 3.14!\n\nहिन्दी में, 数据模型.\n"

// warnOfClass reports a class whose rules split ordinary text differently from tokenizer.json.
// transformers 5 then follows the class. This package follows the file, as transformers 4 and
// llama.cpp do, because a class is often named only for its file format.
func (c *combined) warnOfClass(tok *Tokenizer) {
	if _, named := classes[c.namedClass()]; !named || c.class == "" {
		return
	}
	if c.class == classLlama && !c.spec.chars { // transformers follows the file in this case too.
		return
	}
	class, other := classes[c.class], *tok
	other.normal, other.meta, other.stages, other.bpe.whole = nil, nil, nil, false
	prefix, given := c.config.flag("add_prefix_space")
	if class.nfc {
		other.normal = normalizer{{nfc: true}}
	}
	switch {
	case c.class == classGPT2:
		other.stages = stages{{space: prefix, next: nextGPT2}}
	case class.pattern != "":
		other.stages = stages{{next: scanners[class.pattern].next}, {space: prefix}}
	default:
		other.meta = &metaspace{space: spmSpace, first: c.class == classLlama && (prefix || !given)}
	}
	if !slices.Equal(tok.Encode([]byte(classSample)), other.Encode([]byte(classSample))) {
		c.warn("the tokenizer class %s splits text differently from %s; the file is followed here, as in llama.cpp, "+
			"but transformers 5 follows the class unless the tokenizer is loaded with PreTrainedTokenizerFast", c.class, c.source)
	}
}
