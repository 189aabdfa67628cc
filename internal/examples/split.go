package examples

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
)

const (
	// maxValidation limits the validation examples. There are twice as many test examples.
	maxValidation = 1000
	// keptPerLabel is the number of examples of each label that are never held out.
	keptPerLabel = 3
)

// hash is equal for prompts that differ only in case, white space and final punctuation.
func (e Example) hash() string {
	text := strings.Join(strings.Fields(strings.ToLower(e.key())), " ")
	sum := sha256.Sum256([]byte(strings.TrimRight(text, " .?!。？！")))
	return string(sum[:])
}

func promptHashes(list []Example) map[string]bool {
	hashes := map[string]bool{}
	for _, e := range list {
		hashes[e.hash()] = true
	}
	return hashes
}

// removeTested removes the training examples whose prompts are tested, and returns their number.
func (s *Set) removeTested() int {
	tested, before := promptHashes(s.Test), len(s.Training)
	s.Training = slices.DeleteFunc(s.Training, func(e Example) bool { return tested[e.hash()] })
	return before - len(s.Training)
}

// split moves 5 % of the training examples to validation, and 10 % to the test unless it has
// examples already. The shares are up to twice as large for a small set.
func (s *Set) split() {
	all := s.Training
	validation := min(maxValidation, max(len(all)/20, min(len(all)/10, 100)))
	test := 2 * validation
	if s.Test != nil {
		s.Test, test = slices.Concat(groups(s.Test)...), 0
	}
	var left map[string]int
	if Closed(all) {
		left = countAnswers(all)
	}
	s.Training = nil
	for _, group := range groups(all) {
		switch {
		case len(s.Test) < test && holdOut(group, left):
			s.Test = append(s.Test, group...)
		case len(s.Validation) < validation && holdOut(group, left):
			s.Validation = append(s.Validation, group...)
		default:
			s.Training = append(s.Training, group...)
		}
	}
}

// holdOut subtracts a group from the labels that are left for training, unless one would become
// rare. It reports whether the group may be held out. If answers are not labels, left is nil.
func holdOut(group []Example, left map[string]int) bool {
	if left == nil {
		return true
	}
	counts := countAnswers(group)
	for label, n := range counts {
		if left[label]-n < keptPerLabel {
			return false
		}
	}
	for label, n := range counts {
		left[label] -= n
	}
	return true
}

// groups returns the examples that must stay together, ordered by a hash. These are duplicates, and
// the turns of a conversation, since later prompts contain the earlier answers. An opening that
// many conversations share, such as a greeting, does not join them.
func groups(list []Example) (all [][]Example) {
	sharing := map[string]int{}
	for _, e := range list {
		for _, hash := range e.openings() {
			sharing[hash]++
		}
	}
	largest := max(20, len(list)/100)
	byHash := map[string][]Example{}
	for _, e := range list {
		hashes := e.openings()
		for len(hashes) > 1 && sharing[hashes[0]] > largest {
			hashes = hashes[1:]
		}
		byHash[hashes[0]] = append(byHash[hashes[0]], e)
	}
	for _, hash := range slices.Sorted(maps.Keys(byHash)) {
		slices.SortFunc(byHash[hash], func(a, b Example) int {
			return cmp.Or(cmp.Compare(a.key(), b.key()), cmp.Compare(a.Answer, b.Answer))
		})
		all = append(all, byHash[hash])
	}
	return all
}

// openings returns the hashes of the prompts of a conversation's earlier turns, and of this one.
func (e Example) openings() (hashes []string) {
	for i, m := range e.Messages {
		if i > 0 && m.Role == corpus.RoleAssistant {
			hashes = append(hashes, Example{Messages: e.Messages[:i]}.hash())
		}
	}
	return append(hashes, e.hash())
}
