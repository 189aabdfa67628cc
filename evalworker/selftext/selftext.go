// Package selftext has a model generate its own calibration and evaluation data, so that users need
// not find text that resembles its training data.
//
//	err := selftext.Write(ctx, slot, "run/text.txt", selftext.Options{Texts: 128, Tokens: 512}, progress)
//
// A model with a chat template generates both sides of conversations. Other models generate
// documents. The openings vary, so that the data covers several languages and source code.
//
// Williams et al., Self-calibration for Language Model Quantization and Pruning, arXiv 2410.17170; Xu
// et al., Magpie, arXiv 2406.08464 (the questions of conversations).
package selftext

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Options say what to write.
type Options struct {
	Texts  int    // number of texts, which follow one another
	Tokens int    // length of each
	Seed   uint64 // of every random choice
	// Like may point to windows of a text that the new one is to add to. Half of the texts then
	// continue a short passage of them, and in the others the model thinks before it answers, if
	// its chat template has it do so.
	Like *[][]int32 `json:"-"`
}

// Together is the maximum number of texts that are written at the same time: enough for fast
// products, few enough that little is lost when a worker stops.
const Together = 64

// partsOf returns the folder of the texts that are done.
func partsOf(path string) string { return path + ".parts" }

// Began reports whether [Write] was stopped before the file was whole.
func Began(path string) bool {
	_, err := os.Stat(partsOf(path))
	return err == nil
}

// Write writes a file with texts of the model in the slot. Those that are done lie in a folder beside
// it until all are, so that it goes on where it was after a crash. The file depends on the options,
// the model and its numerics alone. progress is called with the number of tokens done.
func Write(ctx context.Context, s *evaluator.Slot, path string, o Options, progress func(done int)) error {
	v, err := s.Checkpoint.Vocabulary()
	if err != nil {
		return err
	}
	t, err := s.Checkpoint.Tokenizer()
	if err != nil {
		return err
	}
	script, err := newScript(v, t)
	if err != nil {
		return err
	}
	if o.Like != nil && *o.Like != nil {
		if script.ends, err = s.Checkpoint.EndTokens(); err != nil {
			return err
		}
		script.like = *o.Like
		script.think()
	}
	parts := partsOf(path)
	if err := os.MkdirAll(parts, 0o755); err != nil {
		return err
	}
	name := func(text int) string { return filepath.Join(parts, fmt.Sprintf("%04d.txt", text)) }
	var todo []int
	for i := range o.Texts {
		if _, err := os.Stat(name(i)); err != nil {
			todo = append(todo, i)
		}
	}
	size := min(Together, s.MaxTexts(o.Tokens))
	for len(todo) > 0 {
		n, done := min(size, len(todo)), o.Texts-len(todo)
		writers, first := make([]*writer, n), make([]int32, n)
		for i := range writers {
			writers[i] = script.writer(o.Seed, todo[i])
			first[i] = writers[i].forced()
		}
		texts, err := s.Generate(ctx, first, o.Tokens, func(i int, tokens []int32, logits []float32) int32 { return writers[i].next(tokens, logits) },
			func(at int) { progress(done*o.Tokens + at*n) })
		if err != nil {
			return err
		}
		for i, tokens := range texts {
			text := script.text(tokens)
			if writers[i].loops*loopTokens > o.Tokens {
				text = "" // of no use
			}
			if err := durable.Write(name(todo[i]), []byte(text)); err != nil {
				return err
			}
		}
		todo = todo[n:]
	}
	var all strings.Builder
	useless := 0
	for i := range o.Texts {
		text, err := os.ReadFile(name(i))
		if err != nil {
			return err
		}
		if len(text) == 0 {
			useless++
		}
		all.Write(text)
	}
	if 2*useless > o.Texts {
		return fault.Job("--text: the model repeats itself in %d of %d texts that it generated as calibration data: give your own text", useless, o.Texts)
	}
	if err := durable.Write(path, []byte(all.String())); err != nil {
		return err
	}
	return durable.RemoveAll(parts)
}

// text returns the text of tokens, with the names of control tokens, which the tokenizer reads as
// such again.
func (s *script) text(tokens []int32) string {
	var b strings.Builder
	from := 0
	for i, id := range tokens {
		if s.control(id) {
			b.Write(s.tokenizer.Decode(tokens[from:i]))
			b.WriteString(s.vocabulary.Tokens[id].Text)
			from = i + 1
		}
	}
	b.Write(s.tokenizer.Decode(tokens[from:]))
	return strings.ReplaceAll(strings.ToValidUTF8(b.String(), ""), "\x00", "") // which no text has
}

// control reports whether a token is not text but ends or separates texts.
func (s *script) control(id int32) bool {
	return s.vocabulary.Tokens[id].Type == tokenizer.TokenControl
}
