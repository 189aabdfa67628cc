//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"fmt"
	"runtime"

	"github.com/paretopress/paretopress/internal/machine"
)

// Aside keeps the loaded model, with a context for so many tokens, until the process ends, and
// returns its number for [Server.Time]. No model is loaded afterwards.
func (s *Server) Aside(room int, number *int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.model.newContext(1, room, 0); err != nil {
		return err
	}
	*number, s.aside, s.model = len(s.aside), append(s.aside, s.model), nil
	return nil
}

// Time adds tokens to the text of a model that was set aside, and returns how long it took until
// the logits of the last one were there.
func (s *Server) Time(a TimeArgs, took *Took) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.Model < 0 || a.Model >= len(s.aside) {
		return fmt.Errorf("no model %d was set aside", a.Model)
	}
	m, used, elapsed := s.aside[a.Model], processorTime(), machine.Stopwatch()
	err := m.decode([]Addition{{At: a.At, Tokens: make([]int32, a.Tokens)}}, false, nil)
	if err == nil {
		_, err = m.logitsAt(a.Tokens - 1)
	}
	*took = Took{Wall: elapsed(), Processor: processorTime() - used}
	if runtime.GOOS == "windows" { // it counts CPU time in ticks that are longer than a token
		took.Processor = 0
	}
	return err
}
