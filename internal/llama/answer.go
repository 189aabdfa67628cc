//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"errors"
	"slices"
)

// Answer adds tokens to several texts in one batch and returns the most probable next token of each.
// Writing texts side by side reads the weights once for all of them.
func (s *Server) Answer(a AnswerArgs, out *[]int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.model
	if a.Slots > 0 && (a.Slots != len(m.prompts) || a.Room != m.room) {
		if err := m.newContext(a.Slots, a.Room, 0); err != nil { // a callback would slow it down
			return err
		}
		m.prompts, m.room = make([][]int32, a.Slots), a.Room
	}
	if len(a.Texts) == 0 {
		return nil
	}
	for i := range a.Texts {
		if err := m.prepareSlot(&a.Texts[i]); err != nil {
			return err
		}
	}
	if err := m.decode(a.Texts, false, nil); err != nil {
		clear(m.prompts)
		return err
	}
	end := 0
	for _, text := range a.Texts {
		end += len(text.Tokens)
		logits, err := m.logitsAt(end - 1)
		if err != nil {
			return err
		}
		*out = append(*out, int32(slices.Index(logits, slices.Max(logits))))
	}
	return nil
}

// minReuse is the number of tokens from which a prefix that two prompts share is computed only once.
const minReuse = 64

// prepareSlot clears the slot of a text that begins. If the slot's last prompt began in the same
// way, such as with a system prompt, that prefix stays in the KV cache and is cut from the text.
func (m *loaded) prepareSlot(text *Addition) error {
	if text.At > 0 {
		return nil
	}
	last, shared := m.prompts[text.Slot], 0
	m.prompts[text.Slot] = text.Tokens
	for shared < min(len(last), len(text.Tokens)-1) && last[shared] == text.Tokens[shared] {
		shared++
	}
	memory, slot := c.Memory(m.context), int32(text.Slot)
	if shared >= minReuse && c.RemoveText(memory, slot, int32(shared), -1) { // Recurrent models refuse.
		text.At, text.Tokens = shared, text.Tokens[shared:]
		return nil
	}
	if !c.RemoveText(memory, slot, -1, -1) {
		return errors.New("llama.cpp cannot clear a sequence from its KV cache" + said())
	}
	return nil
}

// Ends returns the tokens at which llama.cpp's programs end an answer of the model.
func (s *Server) Ends(_ None, out *[]int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	vocab := c.Vocab(s.model.model)
	for token := range int32(s.model.words) {
		if c.IsEnd(vocab, token) {
			*out = append(*out, token)
		}
	}
	return nil
}
