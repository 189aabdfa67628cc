// Package drafts uses llama-server to measure how many of the tokens drafted by a model's
// multi-token prediction (MTP) head are accepted. A degraded MTP head changes neither answers nor
// scores; it shows only in the acceptance rate and the speed.
//
// Package model identifies the matrices of an MTP head, and package space chooses their
// quantization type.
package drafts

import (
	"context"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/model"
)

// ErrUnavailable marks the errors of [Measure] that say nothing about the head: there is no
// llama-server, or it cannot draft with the model.
var ErrUnavailable = errors.New("drafts cannot be measured")

// Options say which llama-server to start, and how.
type Options struct {
	Folder  string              // of llama.cpp's libraries, as --llama names it; empty: the usual places
	Getenv  func(string) string // for finding that folder; nil: the process's own
	Threads int                 // of the server; 0: its default
}

// Acceptance counts tokens over all prompts.
type Acceptance struct {
	Drafted  int `json:"drafted"`  // that the head proposed
	Accepted int `json:"accepted"` // of these, that the model would have written itself
}

// Rate returns the share of the drafted tokens that were accepted, from 0 to 1; 0 without any.
func (a Acceptance) Rate() float64 { return float64(a.Accepted) / float64(max(a.Drafted, 1)) }

// HasHead reports whether a model has a head for multi-token prediction.
func HasHead(ck *model.Checkpoint) bool { return len(ck.Config().MTP()) > 0 }

// Measure has the GGUF file at path continue each prompt greedily by at most the given number of
// tokens, while its head drafts 3 tokens at a time. Rates of different files can be compared if
// prompts and tokens are the same. Prompts are token ids, with any begin-of-text token.
//
// It starts the llama-server beside llama.cpp's libraries, or else the one on PATH, on a free
// loopback port, and has ended it when it returns. The error is ctx's if that is done, and matches
// [ErrUnavailable] if there is no server, if it does not load the file for drafting, if it drafts
// nothing, or if llama.cpp's config.ini for all users could change the result; the user's own
// settings are not read. There must be a prompt, no empty one, and at least 4 tokens.
func Measure(ctx context.Context, o Options, path string, prompts [][]int32, tokens int) (sum Acceptance, err error) {
	if len(prompts) == 0 || tokens <= draftLength {
		return sum, fmt.Errorf("drafts: %d prompts and %d tokens, want at least 1 and %d", len(prompts), tokens, draftLength+1)
	}
	longest := 0
	for i, p := range prompts {
		if len(p) == 0 {
			return sum, fmt.Errorf("drafts: prompt %d is empty", i+1)
		}
		longest = max(longest, len(p))
	}
	s, err := start(ctx, o, path, longest+tokens+draftLength+1)
	if err != nil {
		return sum, err
	}
	defer s.stop()
	for i, p := range prompts {
		a, err := s.complete(ctx, p, tokens)
		if ctx.Err() != nil {
			return Acceptance{}, ctx.Err()
		}
		if err != nil {
			return Acceptance{}, fmt.Errorf("drafts: %s, prompt %d: %w", path, i+1, err)
		}
		sum.Drafted += a.Drafted
		sum.Accepted += a.Accepted
	}
	if sum.Drafted == 0 {
		return sum, fmt.Errorf("%w: %s drafts nothing with %s", ErrUnavailable, s.cmd.Path, path)
	}
	return sum, nil
}
