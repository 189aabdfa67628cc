package tokenfuzz

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

const (
	patternLlama3 = `(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}{1,3}| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+`
	patternQwen2  = `(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+`
	patternQwen35 = `(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?[\p{L}\p{M}]+|\p{N}| ?[^\s\p{L}\p{M}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+`
	patternTekken = `[^\r\n\p{L}\p{N}]?[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]*[\p{Ll}\p{Lm}\p{Lo}\p{M}]+|[^\r\n\p{L}\p{N}]?[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]+[\p{Ll}\p{Lm}\p{Lo}\p{M}]*|\p{N}| ?[^\s\p{L}\p{N}]+[\r\n/]*|\s*[\r\n]+|\s+(?!\S)|\s+`

	endOfText = "<|endoftext|>"
	generic   = "PreTrainedTokenizerFast"

	jsonFile    = "tokenizer.json"
	piecesFile  = "tokenizer.model"
	vocabFile   = "vocab.json"
	tekkenFile  = "tekken.json"
	configFile  = "tokenizer_config.json"
	addedFile   = "added_tokens.json"
	specialFile = "special_tokens_map.json"
	keyDecoder  = "added_tokens_decoder"
)

// token is an added token.
type token struct {
	ID         int    `json:"id"`
	Content    string `json:"content"`
	Single     bool   `json:"single_word"`
	LStrip     bool   `json:"lstrip"`
	RStrip     bool   `json:"rstrip"`
	Normalized bool   `json:"normalized"`
	Special    bool   `json:"special"`
}

// settings returns the token as the files other than tokenizer.json write it.
func (t token) settings() object {
	return object{
		"content": t.Content, "single_word": t.Single, "lstrip": t.LStrip, "rstrip": t.RStrip,
		"normalized": t.Normalized, "special": t.Special,
	}
}

// checkpoint describes a generated checkpoint, and what is expected of paretopress for it.
type checkpoint struct {
	rng      *rand.Rand
	features []string // for the message of a failure

	family string
	class  string
	source string // the file that holds the vocabulary
	rows   int
	files  map[string]any // strings and bytes are written as they are, and other values as JSON

	vocab    *vocabulary
	pieces   bool   // the vocabulary is of SentencePiece's kind
	json     object // tokenizer.json, whether or not the checkpoint has it
	config   object // tokenizer_config.json
	added    []token
	size     int // the number of tokens, with the added ones
	bos, eos string
	words    []string // the added tokens that the texts contain
	template string

	expectation
}

// expectation says where paretopress must depart from AutoTokenizer, and what it must say.
type expectation struct {
	loader    string // how transformers gives the right tokens: see tokenize_by_peers.py
	warning   string // a part of a warning; if empty, there must be no warning
	refusal   string // a part of the error of every export; if empty, there must be none
	otherEnds bool   // transformers 5 puts the wrong tokens around a text
}

func (c *checkpoint) chance(p float64, feature string) bool {
	ok := c.rng.Float64() < p
	if ok && feature != "" {
		c.features = append(c.features, feature)
	}
	return ok
}

func (c *checkpoint) choose(what string, from ...string) string {
	choice := pick(c.rng, from...)
	c.features = append(c.features, what+"="+choice)
	return choice
}

// generate returns the checkpoint for a seed.
func generate(seed int) *checkpoint {
	c := &checkpoint{rng: rand.New(rand.NewPCG(uint64(seed), 1)), files: map[string]any{}, config: object{}}
	c.loader = "auto"
	pick(c.rng, c.byteLevel, c.byteLevel, c.qwen, c.tekken, c.llama, c.llama, c.phi3, c.gemma)()
	if c.class != "" {
		c.config["tokenizer_class"] = c.class
	}
	if c.source != tekkenFile {
		c.addTokens()
		c.nameTokens()
		c.setEnds()
		c.files[configFile] = c.config
	}
	c.addTemplate()
	c.writeVocabulary()
	c.rows = c.size
	if c.chance(0.5, "padding") {
		c.rows += 1 + c.rng.IntN(40)
	}
	if c.chance(0.35, "") {
		c.contradict()
	}
	return c
}

// texts returns the texts to compare on.
func (c *checkpoint) texts() []string {
	texts := []string{randomText(c.rng, 25, nil), " " + randomText(c.rng, 3, nil)}
	for range 4 {
		texts = append(texts, randomText(c.rng, 1+c.rng.IntN(12), c.words))
	}
	return append(texts, strings.Join(c.words, ""), strings.Join(c.words, " "))
}

// start sets the vocabulary, whose first tokens are special.
func (c *checkpoint) start(pieces bool, special ...string) {
	if c.pieces = pieces; pieces {
		c.vocab = pieceVocabulary(c.rng, special)
	} else {
		c.vocab = byteVocabulary(c.rng, special)
	}
	c.size = len(c.vocab.tokens)
	for _, text := range special {
		c.add(token{Content: text, Special: true})
	}
	model := object{"type": "BPE", "vocab": c.vocab.ids(), "merges": c.vocab.merges}
	if c.chance(0.3, "") {
		model["merges"] = c.vocab.mergeLines()
	}
	c.json = object{"version": "1.0", "model": model}
	c.setRules(pieces)
}

func (c *checkpoint) model() object { return c.json["model"].(object) }

// setRules gives tokenizer.json the usual rules of SentencePiece without a prefix, or of GPT-2.
func (c *checkpoint) setRules(pieces bool) {
	c.model()["byte_fallback"], c.model()["fuse_unk"] = pieces, pieces
	c.json["normalizer"], c.json["pre_tokenizer"], c.json["decoder"] = nil, byteLevel(true), byteLevel(true)
	if pieces {
		c.json["normalizer"], c.json["pre_tokenizer"] = replace(" ", "▁"), nil
		steps := []object{replace("▁", " "), {"type": "ByteFallback"}, {"type": "Fuse"}}
		c.json["decoder"] = object{"type": "Sequence", "decoders": steps}
	}
}

func replace(from, to string) object {
	return object{"type": "Replace", "pattern": object{"String": from}, "content": to}
}

func byteLevel(useRegex bool) object {
	return object{"type": "ByteLevel", "add_prefix_space": false, "trim_offsets": true, "use_regex": useRegex}
}

func (c *checkpoint) splitBy(pattern string) {
	split := object{"type": "Split", "pattern": object{"Regex": pattern}, "behavior": "Isolated", "invert": false}
	c.json["pre_tokenizer"] = object{"type": "Sequence", "pretokenizers": []object{split, byteLevel(false)}}
}

// add adds a token, with the id that the vocabulary has for it, or else the next one.
func (c *checkpoint) add(t token) {
	if t.ID = slices.Index(c.vocab.tokens, t.Content); t.ID < 0 {
		t.ID = c.size
		c.size++
	}
	c.added, c.words = append(c.added, t), append(c.words, t.Content)
}

func (c *checkpoint) byteLevel() {
	c.bos, c.eos, c.source = endOfText, endOfText, jsonFile
	if c.chance(0.5, "special tokens first") {
		c.start(false, endOfText)
	} else {
		c.start(false)
		c.add(token{Content: endOfText, Special: true})
	}
	c.family = c.choose("family", "llama", "smollm3", "granite", "phi4", "mistral")
	c.class = c.choose("class", generic, "TokenizersBackend", "LlamaTokenizerFast", "")
	switch c.choose("pre-tokenizer", "gpt2", "digits", "llama3", "qwen2", "tekken") {
	case "gpt2":
		c.family, c.class = c.choose("family", "gpt2", "llama"), c.choose("class", "GPT2Tokenizer", generic)
		if c.class != generic && c.chance(0.4, vocabFile) {
			c.source = vocabFile
		}
		return
	case "digits":
		digits := object{"type": "Digits", "individual_digits": true}
		c.json["pre_tokenizer"] = object{"type": "Sequence", "pretokenizers": []object{digits, byteLevel(true)}}
	case "llama3":
		c.splitBy(patternLlama3)
		c.model()["ignore_merges"] = c.chance(0.5, "ignore_merges")
	case "qwen2":
		c.splitBy(patternQwen2)
	case "tekken":
		c.splitBy(patternTekken)
		c.model()["ignore_merges"] = true
	}
	if c.chance(0.15, "NFC") {
		c.json["normalizer"] = object{"type": "NFC"}
	}
}

func (c *checkpoint) qwen() {
	c.start(false)
	c.add(token{Content: endOfText, Special: true})
	c.family, c.class = c.choose("family", "qwen2", "qwen3", "qwen3_5"), c.choose("class", "Qwen2Tokenizer", "Qwen2TokenizerFast", "")
	c.eos, c.source = endOfText, c.choose("source", jsonFile, jsonFile, vocabFile)
	c.json["normalizer"] = object{"type": "NFC"}
	c.splitBy(patternQwen2)
	if c.family == "qwen3_5" {
		c.splitBy(patternQwen35)
		c.loader, c.source = "qwen3_5", jsonFile // That class cannot read vocab.json.
	}
}

func (c *checkpoint) tekken() {
	special := strings.Fields(`<unk> <s> </s> [INST] [/INST] [AVAILABLE_TOOLS] [/AVAILABLE_TOOLS] [TOOL_RESULTS] [/TOOL_RESULTS]
		[TOOL_CALLS] [IMG] <pad> [IMG_BREAK] [IMG_END] [PREFIX] [MIDDLE] [SUFFIX] [SYSTEM_PROMPT] [/SYSTEM_PROMPT] [TOOL_CONTENT]
		<SPECIAL_20> <SPECIAL_21>`)
	c.start(false, special...)
	c.family, c.class, c.bos, c.eos = c.choose("family", "mistral", "mistral3", "ministral3"), "LlamaTokenizerFast", "<s>", "</s>"
	c.source = c.choose("source", jsonFile, tekkenFile)
	c.splitBy(patternTekken)
	c.model()["ignore_merges"] = true
	if c.source == tekkenFile || c.chance(0.5, tekkenFile) {
		c.files[tekkenFile] = c.vocab.tekken(c.chance(0.5, "listed special tokens"))
	}
	// Mistral's library adds BOS, and transformers without that library does not.
	c.otherEnds = c.source == tekkenFile
}

func (c *checkpoint) llama() {
	c.start(true, "<unk>", "<s>", "</s>")
	c.family = c.choose("family", "llama", "llama", "mistral")
	c.class = c.choose("class", "LlamaTokenizer", "LlamaTokenizerFast", generic)
	c.bos, c.eos, c.source = "<s>", "</s>", c.choose("source", jsonFile, jsonFile, piecesFile)
	c.model()["unk_token"] = "<unk>"
	scheme := c.choose("prefix", "normalizer", "normalizer", "first", "always", "never")
	c.setPrefix(scheme)
	if scheme == "never" || c.chance(0.5, "") {
		c.config["add_prefix_space"] = scheme != "never"
	}
	if legacy := c.choose("legacy", "", "true", "false"); legacy != "" {
		c.config["legacy"] = legacy == "true"
	}
	if c.source == piecesFile || c.chance(0.5, piecesFile) {
		c.files[piecesFile] = c.vocab.sentencePiece(scheme != "never", [3]int{0, 1, 2})
	}
}

func (c *checkpoint) setPrefix(scheme string) {
	if scheme == "normalizer" {
		steps := []object{{"type": "Prepend", "prepend": "▁"}, replace(" ", "▁")}
		c.json["normalizer"] = object{"type": "Sequence", "normalizers": steps}
		return
	}
	c.json["normalizer"] = nil
	c.json["pre_tokenizer"] = object{"type": "Metaspace", "replacement": "▁", "prepend_scheme": scheme, "split": c.chance(0.3, "split")}
}

func (c *checkpoint) phi3() {
	c.start(true, "<unk>", "<s>", "</s>")
	c.family, c.class, c.bos, c.eos, c.source = c.choose("family", "phi3"), "LlamaTokenizer", "<s>", endOfText, jsonFile
	c.model()["unk_token"] = "<unk>"
	c.setPrefix("normalizer")
	c.added[2].RStrip, c.added[2].Special = true, false
	c.add(token{Content: endOfText, Special: true})
	for _, text := range []string{"<|assistant|>", "<|end|>", "<|user|>"} {
		c.add(token{Content: text, RStrip: true, Special: true})
	}
}

func (c *checkpoint) gemma() {
	c.start(true, "<pad>", "<eos>", "<bos>", "<unk>", "<mask>")
	c.family, c.class = c.choose("family", "gemma3", "gemma4"), c.choose("class", "GemmaTokenizer", generic)
	c.bos, c.eos, c.source = "<bos>", "<eos>", jsonFile
	c.model()["unk_token"] = "<unk>"
	c.json["pre_tokenizer"] = object{"type": "Split", "pattern": object{"String": " "}, "behavior": "MergedWithPrevious", "invert": false}
	if c.chance(0.5, piecesFile) {
		c.files[piecesFile] = c.vocab.sentencePiece(false, [3]int{3, 2, 1})
	} else if c.chance(0.7, "runs of spaces") {
		c.addRunsOfSpaces()
	}
}

// addRunsOfSpaces adds tokens that Gemma both lists as added tokens and makes by merges.
func (c *checkpoint) addRunsOfSpaces() {
	c.vocab.tokens = append(c.vocab.tokens, "▁▁", "▁▁▁")
	c.vocab.merges = append([][2]string{{"▁▁", "▁"}, {"▁", "▁▁"}, {"▁", "▁"}}, c.vocab.merges...)
	c.model()["vocab"], c.model()["merges"] = c.vocab.ids(), c.vocab.merges
	c.size += 2
	for i, text := range []string{"▁▁", "▁▁▁"} {
		c.added = append(c.added, token{ID: c.size - 2 + i, Content: text})
	}
	c.words = append(c.words, "  ")
}

// addTokens adds the tokens of a fine-tune, and lists them in some of the files.
func (c *checkpoint) addTokens() {
	inJSON := len(c.added)
	markers := []string{"<|im_start|>", "<|im_end|>", "<think>", "</think>", "<｜tool▁call｜>", "[SEP]"}
	words := []string{"Leibnitz", "пароход", "数据库", "库存量表", "New York", "\n\n\n", "the", "résumé", "ne\u0301e", "<b>", " of"}
	flags := pick(c.rng, 0, 0, 0.1, 0.3)
	c.features = append(c.features, fmt.Sprintf("flags=%v", flags))
	for i, text := range slices.Concat(markers, words) {
		if isMarker := i < len(markers); isMarker && c.chance(0.5, "") || !isMarker && c.chance(0.1, "") {
			special := isMarker && c.chance(0.7, "")
			blank := strings.TrimSpace(text) == "" // The tokenizers library can crash if such a token has lstrip.
			c.add(token{
				Content: text, Special: special, Normalized: !special != c.chance(flags, ""),
				Single: c.chance(flags, ""), LStrip: c.chance(flags, "") && !blank, RStrip: c.chance(flags, ""),
			})
		}
	}
	if slices.Contains(c.words, "<|im_end|>") && c.chance(0.5, "") {
		c.eos = "<|im_end|>"
	}
	lists := []string{keyDecoder, keyDecoder, addedFile, keyDecoder + " and " + addedFile}
	if c.source == jsonFile {
		lists = append(lists, "none")
	}
	list := c.choose("list", lists...)
	decoder, numbers := object{}, object{}
	for _, t := range c.added {
		decoder[strconv.Itoa(t.ID)] = t.settings()
		if t.ID >= len(c.vocab.tokens) {
			numbers[t.Content] = t.ID
		}
	}
	if strings.Contains(list, keyDecoder) {
		c.config[keyDecoder] = decoder
	}
	if strings.Contains(list, addedFile) {
		c.files[addedFile] = numbers
	}
	if list == "none" || !c.chance(0.4, "tokens beside") {
		inJSON = len(c.added)
	}
	c.json["added_tokens"] = append([]token{}, c.added[:inJSON]...)
}

// nameTokens gives roles to special tokens. Some of them are new, and have no id in any file.
func (c *checkpoint) nameTokens() {
	names := c.config
	if c.config[keyDecoder] == nil && c.chance(0.5, specialFile) {
		names = object{}
		c.files[specialFile] = names
	}
	names["eos_token"] = c.eos
	if c.bos != "" {
		names["bos_token"] = c.bos
	}
	fresh := func(text string) string {
		c.words = append(c.words, text)
		c.size++
		return text
	}
	if c.chance(0.2, "new pad token") {
		names["pad_token"] = fresh("[PAD]")
		if c.chance(0.5, "as an object") {
			strips := c.chance(0.3, "")
			// Unlike SentencePiece, transformers 5 would omit the space after a normalized token.
			normalized := c.chance(0.3, "") && c.source != piecesFile
			pad := token{Content: "[PAD]", Special: true, LStrip: strips, Normalized: normalized}.settings()
			if c.files[specialFile] == nil {
				pad["__type"] = "AddedToken"
			}
			names["pad_token"] = pad
		}
	} else if slices.Contains(c.vocab.tokens, "_") && c.chance(0.1, "ordinary token as pad token") {
		names["pad_token"] = "_"
		c.words = append(c.words, "_")
	}
	if c.chance(0.15, "new token with a role") {
		if c.chance(0.5, "") {
			c.config["image_token"] = fresh("<image>")
		} else {
			c.config["extra_special_tokens"] = object{"image_token": fresh("<image>")}
		}
	}
	// transformers 5 loses such tokens if it reads a tokenizer.model.
	if c.source != piecesFile && c.chance(0.2, "new special tokens") {
		key := "additional_special_tokens"
		if c.config["extra_special_tokens"] == nil && c.chance(0.3, "") {
			key = "extra_special_tokens"
		}
		names[key] = []string{fresh("<|tool|>"), fresh("<|call|>")}
	}
}

// setEnds decides whether BOS and EOS are added to a text.
func (c *checkpoint) setEnds() {
	addBOS := c.bos != "" && (c.family == "gemma4" || c.chance(0.6, "BOS"))
	addEOS := c.chance(0.1, "EOS")
	if c.source != jsonFile || c.chance(0.5, "") {
		c.config["add_bos_token"], c.config["add_eos_token"] = addBOS, addEOS
	}
	first, last := "", ""
	if addBOS {
		first = c.bos
	}
	if addEOS {
		last = c.eos
	}
	c.json["post_processor"] = c.postProcessor(first, last)
	if addBOS && addEOS && !c.pieces && c.chance(0.5, "RoBERTa's post-processor") {
		c.json["post_processor"] = object{
			"type": "RobertaProcessing", "cls": []any{first, c.id(first)}, "sep": []any{last, c.id(last)},
			"trim_offsets": true, "add_prefix_space": false,
		}
	}
	if !addBOS && !addEOS && c.chance(0.5, "no post-processor") {
		c.json["post_processor"] = nil
	}
}

func (c *checkpoint) id(text string) int {
	return c.added[slices.IndexFunc(c.added, func(t token) bool { return t.Content == text })].ID
}

func (c *checkpoint) postProcessor(first, last string) object {
	special := object{}
	piece := func(text string) []object {
		if text == "" {
			return nil
		}
		special[text] = object{"id": text, "ids": []int{c.id(text)}, "tokens": []string{text}}
		return []object{{"SpecialToken": object{"id": text, "type_id": 0}}}
	}
	text := func(name string) []object { return []object{{"Sequence": object{"id": name, "type_id": 0}}} }
	single := slices.Concat(piece(first), text("A"), piece(last))
	post := object{"type": "TemplateProcessing", "single": single, "pair": slices.Concat(single, text("B")), "special_tokens": special}
	if !c.pieces && c.chance(0.5, "") {
		return object{"type": "Sequence", "processors": []object{byteLevel(true), post}}
	}
	return post
}

// addTemplate puts a chat template into one of the places where checkpoints keep it.
func (c *checkpoint) addTemplate() {
	c.template = "{% for m in messages %}{{ m.role }}:\n{{ m.content }}" + c.eos + "{% endfor %}"
	places := []string{"chat_template.jinja", "CRLF", "chat_template.json", "processor_config.json"}
	if c.source != tekkenFile {
		places = append(places, configFile, "list", "none")
	}
	switch place := c.choose("template", places...); place {
	case "chat_template.jinja":
		c.files[place] = c.template
	case "CRLF":
		c.files["chat_template.jinja"] = strings.ReplaceAll(c.template, "\n", "\r\n")
	case configFile:
		c.config["chat_template"] = c.template
	case "list":
		c.config["chat_template"] = []object{{"name": "tool_use", "template": "tools"}, {"name": "default", "template": c.template}}
	case "none":
		c.template = ""
	default:
		c.files[place] = object{"chat_template": c.template}
	}
}

func (c *checkpoint) writeVocabulary() {
	switch c.source {
	case jsonFile:
		c.files[jsonFile] = c.json
	case vocabFile:
		c.files[vocabFile] = c.vocab.ids()
		c.files["merges.txt"] = "#version: 0.2\n" + strings.Join(c.vocab.mergeLines(), "\n") + "\n"
	}
}
