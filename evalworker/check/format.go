package check

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// format turns prompts into the tokens of one model, by its own template and tokenizer.
type format struct {
	vocabulary *tokenizer.Vocabulary
	tokenizer  *tokenizer.Tokenizer
	encode     func([]byte) []int32 // with the token that begins a text
	template   *corpus.ChatTemplate // nil if there is none, or if it is broken
	broken     error                // why the template cannot be parsed
}

func formatOf(ck *model.Checkpoint) (f format, err error) {
	if f.vocabulary, err = ck.Vocabulary(); err != nil {
		return f, err
	}
	if f.tokenizer, err = ck.Tokenizer(); err != nil {
		return f, err
	}
	if f.vocabulary.ChatTemplate != "" {
		f.template, f.broken = corpus.NewChatTemplate(f.vocabulary)
	}
	f.encode, err = corpus.Latest.Encoder(ck)
	return f, err
}

// errNoTemplate is the error of a model that cannot format conversations.
var errNoTemplate = errors.New("there is no chat template")

// toolRequest asks for a tool call where the chat template has no place for tools.
const toolRequest = "You can call these functions:\n%s\nReply with nothing but the call in JSON, like {\"name\": \"function\", \"arguments\": {}}.\n\n%s"

// render returns a prompt in the model's chat template, up to the start of the answer.
func (f format) render(p Prompt) (string, error) {
	switch {
	case f.broken != nil:
		return "", f.broken
	case f.template == nil:
		return "", errNoTemplate
	}
	messages := slices.Clone(p.Messages)
	text, err := f.template.Render(messages, true)
	if err != nil && len(messages) > 1 && messages[0].Role == corpus.RoleSystem {
		// Some templates refuse system prompts, which llama-server then puts before the first message.
		messages[1].Content = messages[0].Content + "\n\n" + messages[1].Content
		messages = messages[1:]
		text, err = f.template.Render(messages, true)
	}
	if err == nil && p.Tools != "" {
		without := text
		messages[0].Tools = p.Tools
		if text, err = f.template.Render(messages, true); err == nil && text == without {
			messages[len(messages)-1].Content = fmt.Sprintf(toolRequest, p.Tools, p.Text())
			text, err = f.template.Render(messages, true)
		}
	}
	if err == nil && !strings.Contains(text, strings.TrimSpace(p.Text())) {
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
	if f.template == nil {
		return nil
	}
	const answer = "Nine of them."
	text, _ := f.template.Render([]corpus.Message{{Role: corpus.RoleUser, Content: "How many?"}, {Role: corpus.RoleAssistant, Content: answer}}, false)
	_, after, _ := strings.Cut(text, answer) // empty after an error, which the prompts show too
	for _, id := range f.tokenizer.Encode([]byte(after)) {
		if kind := f.vocabulary.Tokens[id].Type; kind == tokenizer.TokenControl || kind == tokenizer.TokenUserDefined {
			tokens = append(tokens, id)
		}
	}
	return tokens
}

// thinks reports whether the model writes its reasoning before an answer.
func (f format) thinks() bool {
	return slices.ContainsFunc([]string{"<think>", "[THINK]", "<|channel"}, func(tag string) bool { return strings.Contains(f.vocabulary.ChatTemplate, tag) })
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
