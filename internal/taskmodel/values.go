package taskmodel

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/paretopress/paretopress/internal/examples"
)

const (
	// minCopied is the share of a context's values that prompts must contain for it to be a slot.
	minCopied = 0.8
	// minNovelty makes a JSON member a slot even if its values are not copied.
	minNovelty = 0.2
)

// sample is an example as text.
type sample struct {
	prompt string // without the start token and the separator
	answer string
	values []value // The rest of the answer is literal text.
}

// value is a part of an answer that varies freely. Most values are copied from the prompt.
type value struct {
	span
	context string // identifies the JSON member, or else has the previous word and the separators
}

// literals returns the text before each value, and the text after the last one.
func (s sample) literals() (all []string) {
	from := 0
	for _, v := range s.values {
		all = append(all, s.answer[from:v.from])
		from = v.to
	}
	return append(all, s.answer[from:])
}

// tally describes the values that follow a context.
type tally struct {
	counts              map[string]int
	total, copied, once int
}

// novelty returns the share of the values that occur only once.
func (t *tally) novelty() float64 { return float64(t.once) / float64(t.total) }

func (t *tally) copies() bool { return float64(t.copied) >= minCopied*float64(t.total) }

type tallies map[string]*tally

func (all tallies) add(s sample, values []value) {
	for _, v := range values {
		if all[v.context] == nil {
			all[v.context] = &tally{counts: map[string]int{}}
		}
		t, text := all[v.context], v.of(s.answer)
		t.total++
		if find(s.prompt, text) != nil {
			t.copied++
		}
		t.counts[text]++
		switch t.counts[text] {
		case 1:
			t.once++
		case 2:
			t.once--
		}
	}
}

// slots is the set of contexts that are followed by values.
type slots map[string]bool

func learnSlots(training []sample) slots {
	members, others := tallies{}, tallies{}
	for _, s := range training {
		if examples.IsJSON(s.answer) {
			members.add(s, jsonValues(s.answer))
		} else {
			others.add(s, possibleValues(s))
		}
	}
	found := slots{}
	for context, t := range members {
		found[context] = t.copies() && len(t.counts) > 1 || t.novelty() >= minNovelty
	}
	for context, t := range others {
		found[context] = t.copies() && len(t.counts) >= minCount
	}
	return found
}

// mark sets the values of the samples.
func (known slots) mark(list []sample) {
	for i, s := range list {
		if !examples.IsJSON(s.answer) {
			list[i].values = known.textValues(s)
			continue
		}
		for _, v := range jsonValues(s.answer) {
			if known[v.context] {
				list[i].values = append(list[i].values, v)
			}
		}
	}
}

var jsonPart = regexp.MustCompile(`"(?:[^"\\]|\\.)*":?|-?\d[\d.eE+-]*|[{}]`)

// jsonValues returns the numbers and the contents of the strings in JSON, apart from keys.
func jsonValues(answer string) (all []value) {
	keys := []string{""} // the latest key of each open object
	for _, at := range jsonPart.FindAllStringIndex(answer, -1) {
		part, depth := answer[at[0]:at[1]], len(keys)-1
		switch {
		case part == "{":
			keys = append(keys, "")
		case part == "}":
			keys = keys[:max(1, depth)]
		case strings.HasSuffix(part, ":"):
			keys[depth] = part
		case part[0] != '"':
			all = append(all, value{span{at[0], at[1]}, fmt.Sprint(depth, keys[depth], "number")})
		case part != `""`:
			all = append(all, value{span{at[0] + 1, at[1] - 1}, fmt.Sprint(depth, keys[depth], "string")})
		}
	}
	return all
}

// possibleValues returns every run of copied words and every other word of an answer. After a run,
// they are listed with both contexts, since it is not yet known whether that run is a value.
func possibleValues(s sample) (all []value) {
	list := words(s.answer)
	for i, afterRun := 0, false; i < len(list); {
		run, n := copiedRun(s, list[i:])
		all = append(all, value{run, contextOf(s.answer, list, i, false)})
		if afterRun {
			all = append(all, value{run, contextOf(s.answer, list, i, true)})
		}
		i, afterRun = i+max(1, n), n > 0
	}
	return all
}

// textValues returns the values of an answer that is not JSON.
func (known slots) textValues(s sample) (all []value) {
	list := words(s.answer)
	for i, afterValue := 0, false; i < len(list); i++ {
		context := contextOf(s.answer, list, i, afterValue)
		afterValue = known[context]
		if afterValue {
			run, n := copiedRun(s, list[i:])
			all = append(all, value{run, context})
			i += max(0, n-1)
		}
	}
	return all
}

// copiedRun returns the longest run of the first n words that the prompt contains. If n is 0, it
// returns the first word.
func copiedRun(s sample, list []span) (run span, n int) {
	run = list[0]
	for n < len(list) && find(s.prompt, s.answer[run.from:list[n].to]) != nil {
		run.to = list[n].to
		n++
	}
	return run, n
}

// contextOf returns what precedes word i. All values count as the same previous word.
func contextOf(answer string, list []span, i int, afterValue bool) string {
	switch {
	case i == 0:
		return answer[:list[i].from]
	case afterValue:
		return "any value" + answer[list[i-1].to:list[i].from]
	}
	return answer[list[i-1].from:list[i].from]
}
