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
	if a.Slots > 0 {
		if err := m.newContext(a.Slots, a.Room, 0); err != nil { // a callback would slow it down
			return err
		}
	}
	if len(a.Texts) == 0 {
		return nil
	}
	for _, text := range a.Texts {
		if text.At == 0 && !c.RemoveText(c.Memory(m.context), int32(text.Slot), -1, -1) {
			return errors.New("llama.cpp cannot clear a sequence from its KV cache" + said())
		}
	}
	if err := m.decode(a.Texts, false, nil); err != nil {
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
