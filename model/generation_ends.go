package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Keys for tokens that end an answer. llama.cpp stops at the first three, each of which holds one
// token. It ignores the list, which Ollama's own engine reads.
const (
	keyEOS  = "tokenizer.ggml.eos_token_id"
	keyEOT  = "tokenizer.ggml.eot_token_id"
	keyEOM  = "tokenizer.ggml.eom_token_id"
	keyEnds = "tokenizer.ggml.eos_token_ids"
)

// endNames are tokens at which llama.cpp stops whatever a file's keys say (src/llama-vocab.cpp).
// Recent versions know more names, which a file should not rely on.
var endNames = []string{"<|im_end|>", "<|eot_id|>", "<|eom_id|>", "<|end|>", "<end_of_turn>", "<|endoftext|>", "<|end_of_text|>"}

// EndTokens returns the tokens at which the usual runtime of the model ends an answer: llama.cpp
// for a GGUF file, transformers for a folder. It returns an error if the vocabulary cannot be read.
func (c *Checkpoint) EndTokens() ([]int32, error) {
	v, err := c.Vocabulary()
	if err != nil {
		return nil, err
	}
	if c.folder == nil {
		return c.tokens(ggufEnds(c.parts[0], v)), nil
	}
	g, err := c.Generation()
	if v.EOS >= 0 && !slices.Contains(g.Ends, int32(v.EOS)) {
		return append([]int32{int32(v.EOS)}, g.Ends...), err
	}
	return g.Ends, err
}

// ggufEnds returns the tokens at which llama.cpp stops, with -1 for a key that the file lacks.
func ggufEnds(file *gguf.File, v *tokenizer.Vocabulary) []int {
	ends := []int{v.EOS}
	for _, key := range []string{keyEOT, keyEOM} {
		if id, err := file.Int(key, -1); err == nil {
			ends = append(ends, id)
		}
	}
	for id, t := range v.Tokens {
		if slices.Contains(endNames, t.Text) {
			ends = append(ends, id)
		}
	}
	return ends
}

// WriteEnds sets the keys that make runtimes stop at the end tokens, in a file with the vocabulary
// v. It returns the tokens for which llama.cpp has no key left. Tokens that llama.cpp knows by name
// need none, and so keep the roles that it gives them.
func (g Generation) WriteEnds(m *gguf.Metadata, v *tokenizer.Vocabulary) (left []int32) {
	free := []string{keyEOT, keyEOM}
	var all []int32
	if v.EOS >= 0 {
		all = append(all, int32(v.EOS))
	}
	for _, id := range g.Ends {
		switch {
		case int(id) == v.EOS:
			continue
		case len(all) == 0:
			m.Set(keyEOS, uint32(id))
		case slices.Contains(endNames, v.Tokens[id].Text):
		case len(free) > 0:
			m.Set(free[0], uint32(id))
			free = free[1:]
		default:
			left = append(left, id)
		}
		all = append(all, id)
	}
	if len(all) > 1 {
		m.Set(keyEnds, all)
	}
	return left
}

// endNotes names the end tokens for which a GGUF file has no key left.
func (c *Checkpoint) endNotes() (notes []string) {
	g, err := c.Generation()
	if err != nil {
		return nil
	}
	v, _ := c.Vocabulary() // Generation has read it.
	for _, id := range g.WriteEnds(new(gguf.Metadata), v) {
		notes = append(notes, fmt.Sprintf("llama.cpp may keep generating after the end token %s (%d), since its three "+
			"keys for end tokens are taken: put the tokens that matter first in eos_token_id of %s, and export again",
			v.Tokens[id].Text, id, GenerationFile))
	}
	return notes
}

// endWarnings reports an end token with which the chat template ends a turn, but at which
// transformers does not stop. That happens when a fine-tune changes only the tokenizer.
func (c *Checkpoint) endWarnings() []string {
	members, _ := c.members(GenerationFile) // Warnings reports the error.
	ends := numbers(members["eos_token_id"])
	if ends == nil {
		return nil
	}
	v, err := c.Vocabulary()
	if err != nil || v.EOS < 0 || slices.Contains(ends, v.EOS) {
		return nil
	}
	end := v.Tokens[v.EOS].Text
	if !strings.Contains(v.ChatTemplate, end) && !strings.Contains(v.ChatTemplate, "eos_token") {
		return nil
	}
	return []string{fmt.Sprintf("the tokenizer's end token %q (%d) is missing from eos_token_id in %s; a GGUF file "+
		"stops there, but transformers does not until you add it", end, v.EOS, GenerationFile)}
}
