package check

import (
	"encoding/json"
	"slices"
	"strings"
)

// Answer is what a model wrote after a prompt.
type Answer struct {
	Text    string `json:"text"`
	Tokens  int    `json:"tokens"`  // with the end token
	Ends    bool   `json:"ends"`    // with an end token, before the limit
	Repeats bool   `json:"repeats"` // it goes round in circles, and was stopped or cut
	// ValidCall says whether the answer has a valid object of JSON; nil if the prompt has no tools.
	ValidCall *bool `json:"valid_tool_call,omitempty"`

	ids []int32
}

// A loop is so many rounds of the same tokens, with so many tokens in all: rules in tables and
// refrains are shorter.
const (
	loopRounds = 4
	loopTokens = 48
)

// loops reports whether tokens end in a loop, which a greedy answer hardly ever leaves.
func loops(ids []int32) bool {
	for period := 1; ; period++ {
		n := max(loopRounds*period, loopTokens)
		if n > len(ids) {
			return false
		}
		if tail := ids[len(ids)-n:]; slices.Equal(tail[period:], tail[:n-period]) {
			return true
		}
	}
}

// drones reports whether most of the last tokens repeat earlier ones, as in a loop that counts its
// rounds or varies a word.
func drones(ids []int32) bool {
	const run, last = 4, 2 * loopTokens // tokens
	if len(ids) < last+loopTokens {
		return false
	}
	seen, again := map[[run]int32]bool{}, 0
	for end := run; end <= len(ids); end++ {
		key := [run]int32(ids[end-run : end])
		if seen[key] && end > len(ids)-last {
			again++
		}
		seen[key] = true
	}
	return 3*again > 2*last
}

// hasObject reports whether the first brace after a model's reasoning begins a valid object of JSON.
func hasObject(text string) bool {
	if _, after, found := strings.Cut(text, "</think>"); found {
		text = after
	}
	at := strings.IndexByte(text, '{')
	if at < 0 {
		return false
	}
	var object map[string]any
	return json.NewDecoder(strings.NewReader(text[at:])).Decode(&object) == nil && len(object) > 0
}

// flaw returns the kind of problem that an answer has, or "". Models without a chat template need
// not end.
func (a Answer) flaw(chat bool) string {
	switch {
	case a.Repeats:
		return KindLoop
	case chat && !a.Ends:
		return KindNoEnd
	case a.ValidCall != nil && !*a.ValidCall:
		return KindToolCall
	}
	return ""
}
