package corpus

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// maxWhole is the maximum size in bytes of a text that is used whole: its tokens take about 15
// times as much memory.
const maxWhole = 256 << 20

// Cut cuts a text into windows of seqLen of the model's tokens, as llama.cpp's perplexity tool
// does: where the model expects a begin-of-text token, it takes the place of each window's first
// token. limit, if not 0, is the maximum number of windows; the rest of the text is not looked at.
// Conversations are in the form of the model's chat template, and those that it refuses are joined
// plainly (see [Source.CheckTemplate]).
func (s Source) Cut(ck *model.Checkpoint, seqLen, limit int) (Windows, error) {
	t, err := ck.Tokenizer()
	if err != nil {
		return Windows{}, err
	}
	bos := int32(-1)
	if s.Reading >= AsText {
		if bos, err = Begin(ck); err != nil {
			return Windows{}, err
		}
	}
	template, _ := s.template(ck) // an error is for CheckTemplate
	return s.windows(t, ck.Config(), template, bos, seqLen, limit)
}

// Tokens returns the tokens of a whole text, or of several one after the other, without tokens that
// a model may expect at the start.
func (s Source) Tokens(ck *model.Checkpoint) (ids []int32, err error) {
	t, err := ck.Tokenizer()
	if err != nil {
		return nil, err
	}
	template, _ := s.template(ck)
	for _, p := range s.parts() {
		more, err := p.encode(t.Encode, template, 0)
		if err != nil {
			return nil, fault.Mark(fault.ErrJob, err)
		}
		ids = append(ids, more...)
	}
	return ids, nil
}

// Begin returns the token that the model expects at the start of a text, or -1 if there is none.
func Begin(ck *model.Checkpoint) (int32, error) {
	v, err := ck.Vocabulary()
	if err != nil || !v.AddBOS {
		return -1, err
	}
	return int32(v.BOS), nil
}

// Encoder returns a function that encodes a text of its own, such as a question, with the token
// that the model expects at its start.
func (r Reading) Encoder(ck *model.Checkpoint) (func(text []byte) []int32, error) {
	t, err := ck.Tokenizer()
	if err != nil || r < AsText {
		return t.Encode, err
	}
	bos, err := Begin(ck)
	return func(text []byte) []int32 { return begun(t.Encode(text), bos) }, err
}

// begun puts the token bos before others, unless it is negative or there already.
func begun(ids []int32, bos int32) []int32 {
	if bos < 0 || len(ids) > 0 && ids[0] == bos {
		return ids
	}
	return slices.Insert(ids, 0, bos)
}

// Windows cuts a text into windows of the model's tokens, without tokens that a model may expect at
// the start. [Source.Cut] has these.
func (s Source) Windows(t *tokenizer.Tokenizer, c model.Config, seqLen, limit int) (Windows, error) {
	return s.windows(t, c, nil, -1, seqLen, limit)
}

func (s Source) windows(t *tokenizer.Tokenizer, c model.Config, template *ChatTemplate, bos int32, seqLen, limit int) (Windows, error) {
	if c.MaxPositions > 0 && seqLen > c.MaxPositions {
		return Windows{}, fault.Job("--seq-len %d is more than the model's %d positions", seqLen, c.MaxPositions)
	}
	cut := func(s Source, limit int) (Windows, error) {
		if slices.ContainsFunc(s.Records, func(r Record) bool { return r.sequence != nil }) {
			return cutSequences(s.Records, c.Vocab, seqLen, limit)
		}
		ids, err := s.encode(t.Encode, template, seqLen*limit)
		if err != nil {
			return Windows{}, err
		}
		w, err := Cut(s.Name, begun(ids, bos), seqLen, limit)
		for _, tokens := range w.Tokens {
			if bos >= 0 {
				tokens[0] = bos
			}
		}
		return w, err
	}
	if s.Parts != nil {
		w, err := cutParts(s.Parts, cut, seqLen, limit)
		return w, fault.Mark(fault.ErrJob, err)
	}
	w, err := cut(s, limit)
	return w, fault.Mark(fault.ErrJob, err)
}

// Without a limit a whole text is encoded at once. Otherwise it is a beginning of the text, of
// which the last tokens are left out: they may depend on what follows.
const (
	firstBytes = 8       // for each token that is wanted; most texts have four or five
	leastBytes = 1 << 12 // in all
	lastTokens = 64
)

// encode returns the tokens of a text, at least n of them if n is not 0 and it has as many.
func (s Source) encode(encode func([]byte) []int32, template *ChatTemplate, n int) ([]int32, error) {
	if n == 0 {
		text, _ := s.beginning(template, -1)
		if len(text) > maxWhole && s.Reading >= AsText {
			return nil, fmt.Errorf("text %s has %d MB, and at most %d MB can be used whole: limit "+
				"the number of windows with --max-windows (for eval, --max-seqs)", s.Name, len(text)>>20, maxWhole>>20)
		}
		return encode(text), nil
	}
	for size := leastBytes + firstBytes*n; ; size *= 2 {
		text, all := s.beginning(template, size)
		if all {
			return encode(text), nil
		}
		end := lastWord(text)
		if end < len(text)/2 {
			continue
		}
		if ids := encode(text[:end]); len(ids) >= n+lastTokens {
			return ids[:len(ids)-lastTokens], nil
		}
	}
}

// lastWord returns the index of the last blank after a word, 0 if there is none.
func lastWord(text []byte) int {
	for end := len(text); end > 0; {
		at := bytes.LastIndexFunc(text[:end], unicode.IsSpace)
		if at <= 0 {
			return 0
		}
		if r, _ := utf8.DecodeLastRune(text[:at]); !unicode.IsSpace(r) {
			return at
		}
		end = at
	}
	return 0
}

// beginning returns a text, or at least its first size bytes if it has more and size is not
// negative.
func (s Source) beginning(template *ChatTemplate, size int) (text []byte, all bool) {
	if s.Records == nil {
		if size < 0 || size >= len(s.Data) {
			return s.Data, true
		}
		return s.Data[:size], false
	}
	for i, r := range s.Records {
		part := r.text(template)
		if part == "" && s.Reading >= AsRows {
			continue
		}
		if text = append(text, part...); !strings.HasSuffix(part, "\n") {
			text = append(text, '\n')
		}
		if size >= 0 && len(text) >= size && i+1 < len(s.Records) {
			return text, false
		}
	}
	return text, true
}
