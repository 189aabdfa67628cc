package check

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/model"
)

// Chat formats a chat model's prompts and reads its answers in the same way as a check does.
type Chat struct{ format format }

// NewChat reads a model's tokenizer and chat templates. It fails if there is no usable template.
func NewChat(ck *model.Checkpoint) (*Chat, error) {
	f, err := formatOf(ck)
	if err != nil {
		return nil, err
	}
	t := f.template(false)
	if t == nil {
		return nil, errNoTemplate
	}
	if t.broken != nil {
		return nil, t.broken
	}
	return &Chat{f}, nil
}

// Encode returns the tokens of a conversation, which must not be empty, up to the start of its
// answer. If the template has no place for tools or a system prompt, they go into a user message.
func (c *Chat) Encode(messages []corpus.Message) ([]int32, error) {
	text, err := c.format.render(Prompt{Messages: messages, Tools: messages[0].Tools})
	if err != nil {
		return nil, err
	}
	return c.format.encode([]byte(text)), nil
}

// Ends returns a runtime's end tokens together with the token that ends an answer in the template.
func (c *Chat) Ends(ends []int32) []int32 { return c.format.withCloser(slices.Clone(ends)) }

// Thinks reports whether the model writes its reasoning before it answers.
func (c *Chat) Thinks() bool { return c.format.thinks() }

// Loops reports whether an unfinished answer ends in a loop that greedy decoding will hardly leave.
func (c *Chat) Loops(answer []int32) bool { return loops(answer) }

// Reply returns the text of an answer without its reasoning, or "" if the reasoning does not end.
func (c *Chat) Reply(prompt, answer []int32) string {
	decode := c.format.tokenizer.Decode
	text, _ := afterReasoning(string(decode(prompt)), string(decode(answer)))
	return text
}
