package vocab

import (
	"slices"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Kept lists the original id of each token of a pruned vocabulary, in ascending order.
type Kept []int

// Match returns the tokens of an original that a pruned model has kept. It compares their texts,
// so the two may be in different formats. It returns nil if the vocabulary is not a pruned version
// of the original's, or differs only by padding.
func Match(original, pruned *model.Checkpoint) (kept Kept) {
	if pruned.Config().Vocab >= original.Config().Vocab || pruned.Config().Hidden != original.Config().Hidden {
		return nil
	}
	all, errAll := original.Vocabulary()
	some, errSome := pruned.Vocabulary()
	if errAll != nil || errSome != nil {
		return nil
	}
	removed := false
	for id, token := range all.Tokens {
		if len(kept) < len(some.Tokens) && spelling(token) == spelling(some.Tokens[len(kept)]) {
			kept = append(kept, id)
		} else if token.Type == tokenizer.TokenNormal && !isPadding(token) || addedWord(token) {
			removed = true
		}
	}
	if !removed || len(kept) < len(some.Tokens) {
		return nil
	}
	return kept
}

// Widen returns the original ids of tokens of the pruned vocabulary.
func (k Kept) Widen(ids []int32) []int32 {
	wide := make([]int32, len(ids))
	for i, id := range ids {
		wide[i] = int32(k[id])
	}
	return wide
}

// Narrow returns tokens of the original in the pruned vocabulary. It splits each removed token.
func (k Kept) Narrow(ids []int32, original, pruned *tokenizer.Tokenizer) (narrow []int32) {
	for _, id := range ids {
		if at, ok := slices.BinarySearch(k, int(id)); ok {
			narrow = append(narrow, int32(at))
		} else {
			narrow = append(narrow, pruned.EncodeWord(original.Decode([]int32{id}))...)
		}
	}
	return narrow
}
