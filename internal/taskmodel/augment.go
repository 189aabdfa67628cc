package taskmodel

import (
	"math/rand/v2"
	"slices"
	"strings"
	"unicode"

	"github.com/paretopress/paretopress/internal/examples"
)

// These constants control augmentation. Novelty is the share of a slot's values that occur once.
const (
	swapRate   = 0.5 // A copied value is replaced with probability swapRate*min(1, 2*novelty).
	randomRate = 0.3 // Each word of the new value is then random with probability randomRate*novelty.
	dropRate   = 0.1 // With a closed set of answers, each word of the prompt is dropped this often.

	wordNovelty = 0.3 // Random words come from the slots with more novelty than this.
	minClass    = 10  // The answers of a smaller class seem to be computed from their values.
)

// class holds the values of the answers that agree in everything else that they say, such as the
// intent or the tool. Values are swapped only within a class, so a label that depends on a value
// stays correct.
type class struct {
	size   int
	values map[string][]string // by context
	words  []string
}

// swapper makes new examples by replacing copied values in both the prompt and the answer. This
// teaches the model to copy values instead of memorizing them.
type swapper struct {
	slots   tallies
	classes []*class // for each training sample
}

func newSwapper(training []sample) swapper {
	w := swapper{slots: tallies{}}
	for _, s := range training {
		w.slots.add(s, s.values)
	}
	byLabels := map[string]*class{}
	for _, s := range training {
		key := labels(s)
		if byLabels[key] == nil {
			byLabels[key] = &class{values: map[string][]string{}}
		}
		w.collect(byLabels[key], s, strings.ContainsFunc(key, unicode.IsDigit))
		w.classes = append(w.classes, byLabels[key])
	}
	for _, c := range byLabels {
		slices.Sort(c.words)
		c.words = slices.Compact(c.words)
	}
	return w
}

// collect adds the copied values of a sample to its class. If the labels are numeric, they may be
// computed from several numbers together, so numbers are left alone. So is the name of a tool,
// because the model chooses the tool by that name.
func (w swapper) collect(c *class, s sample, numeric bool) {
	c.size++
	for _, v := range s.values {
		text, slot := v.of(s.answer), w.slots[v.context]
		isOperand := numeric && !strings.ContainsFunc(text, unicode.IsLetter)
		isTool := strings.HasSuffix(s.answer[:v.from], examples.CallStart+`{"name": "`)
		if isOperand || isTool || !slot.copies() || find(s.prompt, text) == nil {
			continue
		}
		c.values[v.context] = append(c.values[v.context], text)
		if slot.novelty() > wordNovelty {
			c.words = append(c.words, slices.DeleteFunc(strings.Fields(text), hasNonLetter)...)
		}
	}
}

func hasNonLetter(word string) bool { return strings.TrimFunc(word, unicode.IsLetter) != "" }

// labels returns the words of an answer apart from its copied values and the keys before them.
func labels(s sample) string {
	var all []string
	isJSON := examples.IsJSON(s.answer)
	for i, text := range s.literals() {
		list := words(text)
		switch {
		case i == len(s.values):
		case find(s.prompt, s.values[i].of(s.answer)) == nil:
			all = append(all, s.values[i].of(s.answer))
		case list != nil && (!isJSON || strings.HasPrefix(text[list[len(list)-1].to:], `":`)):
			list = list[:len(list)-1]
		}
		for _, word := range list {
			all = append(all, word.of(text))
		}
	}
	return strings.Join(all, " ")
}

// swap returns training sample i with some of its values replaced.
func (w swapper) swap(i int, s sample, rng *rand.Rand) sample {
	c := w.classes[i]
	if c.size < minClass {
		return s
	}
	for n, v := range s.values {
		others, novelty := c.values[v.context], w.slots[v.context].novelty()
		if others == nil || rng.Float64() >= swapRate*min(1, 2*novelty) {
			continue
		}
		list := strings.Split(others[rng.IntN(len(others))], " ")
		for k, word := range list {
			if len(c.words) > 0 && !hasNonLetter(word) && rng.Float64() < randomRate*novelty {
				list[k] = c.words[rng.IntN(len(c.words))]
			}
		}
		s = s.withValue(n, strings.Join(list, " "))
	}
	return s
}

// withValue replaces value n in the prompt and the answer. It changes nothing if either has the
// value twice, or if the value overlaps another one in the prompt.
func (s sample) withValue(n int, text string) sample {
	v := s.values[n]
	old := v.of(s.answer)
	at := find(s.prompt, old)
	if len(at) != 1 || len(find(s.answer, old)) != 1 {
		return s
	}
	out := sample{
		prompt: s.prompt[:at[0]] + text + s.prompt[at[0]+len(old):],
		answer: s.answer[:v.from] + text + s.answer[v.to:],
		values: slices.Clone(s.values),
	}
	for k, other := range s.values {
		if k != n && len(find(out.prompt, other.of(s.answer))) < len(find(s.prompt, other.of(s.answer))) {
			return s
		}
		if k > n {
			out.values[k].from += len(text) - len(old)
		}
		if k >= n {
			out.values[k].to += len(text) - len(old)
		}
	}
	return out
}

// dropWords removes random words from a prompt. Line breaks and special tokens stay.
func dropWords(s sample, rng *rand.Rand) sample {
	kept := slices.DeleteFunc(strings.Split(s.prompt, " "), func(word string) bool {
		return word != "" && !strings.ContainsAny(word, "\n<") && rng.Float64() < dropRate
	})
	if prompt := strings.Join(kept, " "); strings.TrimSpace(prompt) != "" {
		s.prompt = prompt
	}
	return s
}
