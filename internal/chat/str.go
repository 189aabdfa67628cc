package chat

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ardanlabs/jinja"
)

// The template library prints 1.0 as 1 and None as nothing. Wherever jinja2 turns a value into text,
// an adapted template therefore calls one of these functions first.
const (
	strName     = "_str"
	strEachName = "_str_each" // for the items that the filter join gets
)

// textFilters are the filters that begin by turning their input into text.
var textFilters = []string{"string", "safe", "trim", "upper", "lower", "title", "capitalize", "replace"}

// str is Python's str. Several arguments are a tuple, which is a list in the library.
func str(args []jinja.Value, _ map[string]jinja.Value) (jinja.Value, error) {
	if len(args) != 1 {
		return jinja.NewString(repr(jinja.NewList(args))), nil
	}
	return printed(args[0]), nil
}

func strEach(args []jinja.Value, _ map[string]jinja.Value) (jinja.Value, error) {
	if !args[0].IsList() {
		return args[0], nil
	}
	items := slices.Clone(args[0].AsList().Items)
	for i, item := range items {
		if !item.IsDict() { // join may be asked for an attribute.
			items[i] = printed(item)
		}
	}
	return jinja.NewList(items), nil
}

// printed turns the values into text that the library would print differently from Python.
func printed(v jinja.Value) jinja.Value {
	if v.IsNone() || v.IsFloat() || v.IsList() || v.IsDict() {
		return jinja.NewString(repr(v))
	}
	return v
}

// repr is Python's repr.
func repr(v jinja.Value) string {
	var parts []string
	switch {
	case v.IsFloat():
		return float(v.AsFloat())
	case v.IsString():
		return reprText(v.AsString())
	case v.IsList():
		for _, item := range v.AsList().Items {
			parts = append(parts, repr(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case v.IsDict():
		for _, key := range v.AsDict().Keys {
			item, _ := v.AsDict().Get(key)
			parts = append(parts, reprText(key)+": "+repr(item))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return v.String()
}

func reprText(s string) string {
	quote := '\''
	if strings.Contains(s, "'") && !strings.Contains(s, `"`) {
		quote = '"'
	}
	var b []byte
	for _, r := range s {
		switch {
		case r == quote || r == '\\':
			b = append(b, '\\', byte(r))
		case strconv.IsPrint(r):
			b = append(b, string(r)...)
		case r < 0x100 && !strings.ContainsRune("\n\r\t", r):
			b = fmt.Appendf(b, `\x%02x`, r)
		default:
			b = append(b, strings.Trim(strconv.QuoteRune(r), "'")...)
		}
	}
	return string(quote) + string(b) + string(quote)
}

// withStr returns the tokens of a tag with a call of str before each text filter and around each
// operand of ~.
func withStr(tokens []token) (out []token) {
	opens, closes := map[int]bool{}, map[int]bool{}
	for i, t := range tokens {
		if t.is("~") {
			opens[operandEnd(tokens, i, -1)], closes[i-1] = true, true
			opens[i+1], closes[operandEnd(tokens, i, 1)] = true, true
		}
	}
	for i, t := range tokens {
		if opens[i] {
			out = append(out, token{kind: name, text: strName, space: true}, token{text: "("})
		}
		if i > 0 && tokens[i-1].is("|") {
			if slices.ContainsFunc(textFilters, t.is) {
				out = append(out, token{kind: name, text: strName}, token{text: "|"})
			} else if t.is("join") {
				out = append(out, token{kind: name, text: strEachName}, token{text: "|"})
			}
		}
		out = append(out, t)
		if closes[i] {
			out = append(out, token{text: ")"})
		}
	}
	return out
}

// operandLimits are the tokens that end an operand of ~.
var operandLimits = strings.Fields("~ , : = < > ! if elif else and or not in is")

// operandEnd returns the farthest token of the left (step -1) or right (1) operand of an operator.
func operandEnd(tokens []token, at, step int) int {
	for depth := 0; at+step >= 0 && at+step < len(tokens); at += step {
		next := tokens[at+step]
		depth += step * next.nesting()
		if depth < 0 || depth == 0 && slices.ContainsFunc(operandLimits, next.is) {
			break
		}
	}
	return at
}
