package pairing

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/objective"
)

// Report says how a file's vocabulary and tokenizer differ from the original's. A nil Report means
// that they do not, and all its methods accept that.
type Report struct {
	Compared     int `json:"compared_tokens"` // the tokens that both models have
	Rows         int `json:"rows"`            // of the file's embedding, with padding
	OriginalRows int `json:"original_rows"`
	// Differences does not count padding, or the tokens that were removed from a pruned vocabulary.
	Differences []Difference `json:"differences,omitempty"`

	pruned bool // The loss of a pruned vocabulary is measured and reported separately.
}

// Difference is one way in which a file's tokenizer differs from the original's.
type Difference struct {
	Kind string `json:"kind"`
	Text string `json:"text"` // a sentence in which "it" is the file
}

// The kinds of differences.
const (
	KindOrder     = "order"     // Tokens have other ids.
	KindRenamed   = "renamed"   // Tokens have other texts.
	KindMissing   = "missing"   // The file lacks tokens.
	KindExtra     = "extra"     // The original lacks tokens.
	KindAddBOS    = "add-bos"   // Another token, or none, is put before a text.
	KindAddEOS    = "add-eos"   // Another token, or none, is put after a text.
	KindSplitting = "splitting" // Text is split into other tokens.
	KindUnknown   = "unknown"   // One of the tokenizers cannot be read.

	KindBOS      = "bos"      // Another token is named as BOS, but neither model adds it.
	KindEOS      = "eos"      // Another token is named as EOS, but neither model adds it.
	KindSpacing  = "spacing"  // Only text beside added tokens or after a leading space is split differently.
	KindTemplate = "template" // A chat template has another source.
)

// minor lists the kinds of differences that leave the tokens of plain text as they are.
var minor = []string{KindBOS, KindEOS, KindSpacing, KindTemplate}

// Has reports whether there is a difference of one of some kinds.
func (r *Report) Has(kinds ...string) bool {
	return r != nil && slices.ContainsFunc(r.Differences, func(d Difference) bool { return slices.Contains(kinds, d.Kind) })
}

// TokenizesDifferently reports whether the file may turn plain text into other token ids than the
// original does.
func (r *Report) TokenizesDifferently() bool {
	isMajor := func(d Difference) bool { return !slices.Contains(minor, d.Kind) }
	return r != nil && slices.ContainsFunc(r.Differences, isMajor)
}

// Closeness is like [objective.Closeness], but it never calls a file that tokenizes differently as
// good as the original.
func (r *Report) Closeness(kl float64) string {
	switch {
	case !r.TokenizesDifferently():
		return objective.Closeness(kl)
	case kl >= objective.Noticeable:
		return objective.Closeness(kl) + ", and its tokenizer differs"
	}
	return objective.Closeness(max(kl, objective.AsGood)) + " on the same tokens, but its tokenizer differs"
}

// Scope says which tokens the figures cover. It is empty if the models have the same tokens and
// equally many rows, and for a pruned vocabulary.
func (r *Report) Scope() string {
	switch {
	case r == nil || r.pruned:
		return ""
	case r.Has(KindMissing, KindExtra):
		return fmt.Sprintf("its figures are normalized over the %d tokens that both models have", r.Compared)
	case r.Rows != r.OriginalRows:
		return fmt.Sprintf("its embedding of %d rows differs in size from the original's %d only by padding, "+
			"so its figures are normalized over the %d real tokens", r.Rows, r.OriginalRows, r.Compared)
	}
	return ""
}

// Texts returns the sentence of each difference.
func (r *Report) Texts() (texts []string) {
	if r == nil {
		return nil
	}
	for _, d := range r.Differences {
		texts = append(texts, d.Text)
	}
	return texts
}

// Lines returns the differences and then the scope, one sentence each.
func (r *Report) Lines() []string {
	if scope := r.Scope(); scope != "" {
		return append(r.Texts(), scope)
	}
	return r.Texts()
}

func (r *Report) add(kind, format string, args ...any) {
	r.Differences = append(r.Differences, Difference{kind, fmt.Sprintf(format, args...)})
}

// count returns a number of tokens in words.
func count(n int) string {
	if n == 1 {
		return "1 token"
	}
	return fmt.Sprintf("%d tokens", n)
}
