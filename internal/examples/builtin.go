package examples

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/internal/chat"
)

// Builtin is the name of a generated task for the built-in model. Its prompts are requests about
// the people in that model's tales, and its answers give the intent and the trade in JSON.
const Builtin = "builtin"

const builtinExamples = 2000

var requests = []struct{ intent, text string }{
	{"find", "Where is the TRADE of TOWN?"},
	{"find", "Where is NAME, the TRADE?"},
	{"find", "The TRADE is in TOWN?"},
	{"identify", "Who is the TRADE of TOWN?"},
	{"identify", "Who was the TRADE with NAME?"},
	{"identify", "NAME is the TRADE?"},
	{"hire", "What is the price of a TRADE in TOWN?"},
	{"hire", "A TRADE for NAME!"},
	{"describe", "What is the tale of the TRADE of TOWN?"},
	{"describe", "Record of NAME, the TRADE."},
}

func generate() (all []Example) {
	introduction := regexp.MustCompile(`([A-Z]\w+) (?:is|was) the (\w+) of ([A-Z]\w+), and h`)
	people := introduction.FindAllStringSubmatch(string(builtin.Text(1, 1<<18)), -1)
	rng := rand.New(rand.NewPCG(1, 1))
	pick := func(field int) string { return people[rng.IntN(len(people))][field] }
	for seen := map[string]bool{}; len(all) < builtinExamples; {
		request := requests[rng.IntN(len(requests))]
		name, trade, town := pick(1), pick(2), pick(3)
		prompt := strings.NewReplacer("NAME", name, "TRADE", trade, "TOWN", town).Replace(request.text)
		if seen[prompt] {
			continue
		}
		seen[prompt] = true
		all = append(all, Example{
			Messages: []chat.Message{{Role: corpus.RoleUser, Content: prompt}},
			Answer:   fmt.Sprintf(`{"intent": %q, "trade": %q}`, request.intent, trade),
		})
	}
	return all
}
