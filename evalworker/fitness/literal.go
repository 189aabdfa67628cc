package fitness

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// literal reads JSON and what Python prints for its values. A value becomes a float64, a
// map[string]any, a []any, a string, or a word.
type literal struct {
	rest   string // After a failure, it begins with what could not be read.
	failed bool
	depth  int
}

// word is a value that has no meaning here, such as None or <function f at 0x7f>.
type word string

const maxDepth = 100

var (
	quotedText = regexp.MustCompile(`^[bu]?("(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*')`)
	bareWord   = regexp.MustCompile(`^(?:[\w.+-]+|<(?:[^<>\n]|<[^<>\n]*>)*>)`)
	// numberType matches the types that print a number as their only positional argument.
	numberType = regexp.MustCompile(`(?i)(^|\.)(b?float\d*|u?int\d*|(long)?double|\w*tensor|\w*array|decimal)$`)
)

// take skips white space, and then the token if it comes next.
func (l *literal) take(token string) (found bool) {
	l.rest, found = strings.CutPrefix(strings.TrimLeft(l.rest, " \t\n"), token)
	return found
}

func (l *literal) value() any {
	l.depth++
	defer func() { l.depth-- }()
	switch {
	case l.failed || l.depth > maxDepth:
		l.failed = true
		return nil
	case l.take("{"):
		_, members := l.items("}", ":")
		return members
	case l.take("["):
		list, _ := l.items("]", "=")
		return list
	case l.take("("):
		list, _ := l.items(")", "=")
		return list
	case quotedText.MatchString(l.rest):
		return l.text()
	}
	name := bareWord.FindString(l.rest)
	l.rest, l.failed = l.rest[len(name):], name == ""
	if number, err := strconv.ParseFloat(name, 64); err == nil {
		return number
	}
	if !l.failed && l.take("(") {
		return l.call(name)
	}
	return word(name)
}

// text reads a string, which pprint may have split into several.
func (l *literal) text() (text string) {
	for m := quotedText.FindStringSubmatch(l.rest); m != nil; m = quotedText.FindStringSubmatch(l.rest) {
		var part string
		if json.Unmarshal([]byte(m[1]), &part) != nil {
			part = m[1][1 : len(m[1])-1]
		}
		text += part
		l.rest = strings.TrimLeft(l.rest[len(m[0]):], " \t\n")
	}
	return text
}

// items reads up to a closing bracket. It returns the plain items, and those that have a key and
// the sign assign before them.
func (l *literal) items(closing, assign string) (list []any, members map[string]any) {
	members = map[string]any{}
	for !l.failed && !l.take(closing) {
		item := l.value()
		if !l.failed && l.take(assign) {
			members[keyOf(item)] = l.value()
		} else {
			list = append(list, item)
		}
		l.failed = l.failed || !l.take(",") && !strings.HasPrefix(l.rest, closing)
	}
	// A set has no keys and a dict only keys. A mixture is such as {"a": 0,5}, with a decimal comma.
	l.failed = l.failed || closing == "}" && len(list) > 0 && len(members) > 0
	return list, members
}

func keyOf(v any) string {
	if number, ok := v.(float64); ok {
		return strconv.FormatFloat(number, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}

// call reads the arguments of a printed object, and returns the number or the dict that it wraps.
func (l *literal) call(name string) any {
	args, members := l.items(")", "=")
	if len(args) == 0 { // a dataclass or a named tuple
		return members
	}
	last := args[len(args)-1]
	if dict, ok := last.(map[string]any); ok { // defaultdict, Counter
		return dict
	}
	if pairs, ok := last.([]any); ok && name == "OrderedDict" { // before Python 3.12
		for _, p := range pairs {
			if pair, ok := p.([]any); ok && len(pair) == 2 {
				members[keyOf(pair[0])] = pair[1]
			}
		}
		return members
	}
	if name == "np.str_" {
		return last
	}
	if len(args) > 1 || !numberType.MatchString(name) {
		return word(name + "(...)")
	}
	return onlyNumber(last)
}

// onlyNumber unwraps the argument of tensor([0.5]) or Decimal('0.5').
func onlyNumber(v any) any {
	switch v := v.(type) {
	case []any:
		if len(v) == 1 {
			return onlyNumber(v[0])
		}
	case string:
		if number, err := strconv.ParseFloat(v, 64); err == nil {
			return number
		}
	}
	return v
}
