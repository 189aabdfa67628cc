package llama

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/pairing"
)

// tokenPairs has the tokens that a file shares with its original, in the form that the child takes.
// The zero value pairs all rows by their ids.
type tokenPairs struct {
	match          *pairing.Match
	original, file []int32
}

func pairsOf(match *pairing.Match) tokenPairs {
	if match == nil {
		return tokenPairs{}
	}
	original, file := match.Shared()
	return tokenPairs{match, original, file}
}

// toFile returns a window of the original in the file's ids.
func (p tokenPairs) toFile(window []int32) []int32 {
	if p.match == nil {
		return window
	}
	return p.match.ToFile(window)
}

// taughtKey returns the key of the original's predictions for a window in the file's ids.
func (p tokenPairs) taughtKey(window []int32) string {
	if p.match != nil {
		window = p.match.ToOriginal(window)
	}
	return evaluator.WindowKey(window)
}

// Ignore leaves some tokens out of the predictions of every later score, also of the teacher's. The
// ids must be in ascending order; nil restores all tokens.
func (m *Model) Ignore(tokens []int32) {
	m.counted = nil
	if len(tokens) == 0 {
		return
	}
	for id := range int32(m.config.Vocab) {
		if _, ignored := slices.BinarySearch(tokens, id); !ignored {
			m.counted = append(m.counted, id)
		}
	}
}
