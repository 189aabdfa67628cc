package check

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// format turns prompts into the tokens of one model, by its own templates and tokenizer.
type format struct {
	vocabulary *tokenizer.Vocabulary
	tokenizer  *tokenizer.Tokenizer
	encode     func([]byte) []int32     // with the token that begins a text
	templates  map[string]*chatTemplate // by their names in GGUF files
	gguf       bool
}

// Names of the templates that llama-server chooses from.
const (
	defaultTemplate = "default"
	toolTemplate    = "tool_use"
)

// notInName matches what llama.cpp's converter replaces in the name of a template.
var notInName = regexp.MustCompile(`[^A-Za-z0-9]`)

func formatOf(ck *model.Checkpoint) (f format, err error) {
	if f.vocabulary, err = ck.Vocabulary(); err != nil {
		return f, err
	}
	if f.tokenizer, err = ck.Tokenizer(); err != nil {
		return f, err
	}
	f.templates = map[string]*chatTemplate{}
	add := func(name, source string) {
		if source != "" {
			f.templates[notInName.ReplaceAllString(name, "_")] = newTemplate(source, *f.vocabulary)
		}
	}
	add(defaultTemplate, f.vocabulary.ChatTemplate)
	f.gguf = ck.GGUFPath() != ""
	if !f.gguf {
		for name, source := range f.vocabulary.ChatTemplates {
			add(name, source)
		}
	} else { // llama.cpp finds a template by its key, whether or not the file lists its name
		keys := ck.Parts()[0].Metadata
		for _, e := range keys {
			if name, ok := strings.CutPrefix(e.Key, "tokenizer.chat_template."); ok {
				add(name, keys.String(e.Key))
			}
		}
	}
	f.encode, err = corpus.Latest.Encoder(ck)
	return f, err
}

// template returns the template that llama-server takes for a conversation with or without tools,
// nil if the model has none.
func (f format) template(tools bool) *chatTemplate {
	if tools {
		return cmp.Or(f.templates[toolTemplate], f.templates[defaultTemplate])
	}
	return cmp.Or(f.templates[defaultTemplate], f.templates[toolTemplate])
}

// errNoTemplate is the error of a model that cannot format conversations.
var errNoTemplate = errors.New("there is no chat template")

// toolRequest asks for a tool call where the chat template has no place for tools.
const toolRequest = "You can call these functions:\n%s\nReply with nothing but the call in JSON, like {\"name\": \"function\", \"arguments\": {}}.\n\n%s"

// render returns a prompt in the model's chat template, up to the start of the answer.
func (f format) render(p Prompt) (string, error) {
	t := f.template(p.Tools != "")
	if t == nil {
		return "", errNoTemplate
	}
	text, err := t.render(p, true)
	asks := p.Messages[len(p.Messages)-1].Role == corpus.RoleUser // templates may quote a tool's result
	if err == nil && p.Tools != "" && asks {
		bare := Prompt{Messages: slices.Clone(p.Messages)}
		if without, e := t.render(bare, true); e == nil && text == without {
			bare.Messages[len(bare.Messages)-1].Content = fmt.Sprintf(toolRequest, p.Tools, p.Text())
			text, err = t.render(bare, true)
		}
	}
	if err == nil && asks && !strings.Contains(text, strings.TrimSpace(p.Text())) {
		err = errors.New("the chat template leaves out the message")
	}
	return text, err
}

// plain returns a prompt for a model without a chat template, which continues the text.
func plain(p Prompt) string {
	var b strings.Builder
	for _, m := range p.Messages {
		b.WriteString(m.Content + "\n")
	}
	return b.String()
}

// closers returns the special tokens that the chat template puts after an answer. A model has learnt
// to write them, and one of them must stop its runtime.
func (f format) closers() (tokens []int32) {
	t := f.template(false)
	if t == nil {
		return nil
	}
	const answer = "Nine of them."
	text, _ := t.render(Prompt{Messages: []corpus.Message{{Role: corpus.RoleUser, Content: "How many?"}, {Role: corpus.RoleAssistant, Content: answer}}}, false)
	_, after, _ := strings.Cut(text, answer) // empty after an error, which the prompts show too
	for _, id := range f.tokenizer.Encode([]byte(after)) {
		if kind := f.vocabulary.Tokens[id].Type; kind == tokenizer.TokenControl || kind == tokenizer.TokenUserDefined {
			tokens = append(tokens, id)
		}
	}
	return tokens
}

// withCloser adds the token that closes an answer in the chat template to a runtime's end tokens,
// unless they have such a token.
func (f format) withCloser(ends []int32) []int32 {
	closers := f.closers()
	if len(closers) == 0 || slices.ContainsFunc(closers, func(id int32) bool { return slices.Contains(ends, id) }) {
		return ends
	}
	return append(ends, closers[len(closers)-1])
}

// thinks reports whether the model, which has a template, writes its reasoning before an answer.
func (f format) thinks() bool {
	source := f.template(false).source
	return reasoningBegins.MatchString(source) || strings.Contains(source, "<|channel")
}

// difference describes the first place at which two texts differ.
func difference(original, file string) string {
	a, b := []rune(original), []rune(file)
	at := 0
	for at < len(a) && at < len(b) && a[at] == b[at] {
		at++
	}
	const around = 24 // characters
	from := max(0, at-around/2)
	return fmt.Sprintf("%q where the original has %q", string(b[from:min(len(b), at+around)]), string(a[from:min(len(a), at+around)]))
}
