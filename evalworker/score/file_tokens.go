package score

import (
	"context"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

// tokenizesDifferently is the warning about a file whose tokenizer differs, after the file's name.
const tokenizesDifferently = "has a different tokenizer than the original; both models read the same tokens here, " +
	"so the figures do not show what that difference costs"

// pairedText is a text that files and their original read as the same tokens. What a file reads
// depends neither on the evaluator nor on the other files.
type pairedText struct {
	in       Input
	original *model.Checkpoint

	windows corpus.Windows // as the original reads the text; empty until they are needed
	note    string
}

// windowsFor returns the windows for a file, in the original's ids, and a note that may be empty.
// They are the original's windows, unless the file has its own chat template for instruction data,
// as a fine-tuned model often has.
func (t *pairedText) windowsFor(f *File) (_ corpus.Windows, note string, err error) {
	if f.hasOwnTemplate() && !t.in.Continuous && !t.in.HasText() {
		// If the file's template fails, the original's still lets its weights be compared.
		if own, note, err := t.in.windows(f.checkpoint); err == nil && own.Counted != nil {
			return own, note, nil
		}
	}
	if t.windows.Len() == 0 {
		if t.windows, t.note, err = t.in.windows(t.original); err != nil {
			return corpus.Windows{}, "", err
		}
	}
	return spelled(t.windows, f.match, t.original.Config().Within(t.in.SeqLen)), t.note, nil
}

// hasOwnTemplate reports whether a file has the original's tokenizer, but another chat template.
func (f *File) hasOwnTemplate() bool {
	if !f.Tokenizer.Has(pairing.KindTemplate) || f.Tokenizer.TokenizesDifferently() {
		return false
	}
	v, err := f.checkpoint.Vocabulary()
	return err == nil && v.ChatTemplate != ""
}

// spelled returns windows without the tokens that a file lacks, which are split into smaller ones.
// Windows are cut off after seqLen tokens, and left out if nothing in them is scored any more.
func spelled(w corpus.Windows, match *pairing.Match, seqLen int) corpus.Windows {
	w.Tokens, w.Counted = slices.Clone(w.Tokens), slices.Clone(w.Counted)
	var scored []int
	for i, window := range w.Tokens {
		if pairing.Unpaired(match.ToFile(window)) == nil {
			scored = append(scored, i)
			continue
		}
		var tokens []int32
		var counted []bool
		for at := range window {
			pieces := match.Spell(window[at : at+1])
			tokens = append(tokens, pieces...)
			counted = append(counted, slices.Repeat([]bool{w.Counted == nil || w.Counted[i][at]}, len(pieces))...)
		}
		n := min(len(tokens), seqLen)
		w.Tokens[i] = tokens[:n]
		if w.Counted != nil {
			w.Counted[i] = counted[:n]
		}
		if n > 1 && slices.Contains(counted[1:n], true) {
			scored = append(scored, i)
		}
	}
	return w.Pick(scored)
}

// inFileIDs returns windows of the original with the ids that a file has for their tokens.
func inFileIDs(w corpus.Windows, match *pairing.Match) corpus.Windows {
	w.Tokens = slices.Clone(w.Tokens)
	for i, window := range w.Tokens {
		w.Tokens[i] = match.ToFile(window)
	}
	return w
}

// digestOf identifies the tokens of some windows.
func digestOf(w corpus.Windows) string {
	return durable.Digest(w.Encode(), durable.EncodeJSON(w.Counted))
}

// besideTeacher returns the windows on which a model is compared with the input's teacher, in the
// model's ids. It sets the note and the tokenizer's differences in out.
func (in Input) besideTeacher(ctx context.Context, h *host.Host, out *Result) (w corpus.Windows, err error) {
	err = withModels(ctx, h.Options, in.Teacher, in.Model, func(teacher, ck *model.Checkpoint) error {
		match, err := pairing.Compare(teacher, ck)
		if err != nil {
			return err
		}
		out.Tokenizer = match.Report()
		text := pairedText{in: in, original: teacher}
		if w, out.Note, err = text.windowsFor(&File{Result: *out, checkpoint: ck, match: match}); err != nil {
			return err
		}
		if out.Tokenizer.TokenizesDifferently() {
			out.Note = strings.TrimSuffix("the model "+tokenizesDifferently+"; "+out.Note, "; ")
		}
		w = inFileIDs(w, match)
		return nil
	})
	return w, err
}
