package chat

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ardanlabs/jinja"
	"github.com/ncruces/go-strftime"
)

// Names of the functions that count how deep macros call one another.
const (
	enterName = "_enter"
	leaveName = "_leave"
)

// today is the day that templates are told: always the same, the one that Llama's fall back to, so that
// a job that goes on tomorrow has the tokens that it began with.
var today = time.Date(2024, time.July, 26, 12, 0, 0, 0, time.UTC)

// addFunctions adds the functions that templates call and the template library lacks or takes
// otherwise than Python. It has no filters of others, but finds one among the variables.
func addFunctions(data map[string]jinja.Value) {
	add := func(name string, f func(args []jinja.Value, named map[string]jinja.Value) (jinja.Value, error)) {
		data[name] = jinja.NewCallable(name, f)
	}
	for name, method := range methods {
		add("_"+name, func(args []jinja.Value, named map[string]jinja.Value) (jinja.Value, error) {
			if !args[0].IsString() {
				return jinja.Undefined(), fmt.Errorf("%.40s has no method %s", args[0], name)
			}
			for _, key := range []string{"sep", "maxsplit"} {
				if v, ok := named[key]; ok {
					if key == "maxsplit" && len(args) == 1 {
						args = append(args, jinja.None())
					}
					args = append(args, v)
				}
			}
			return method(args[0].AsString(), args[1:])
		})
	}
	add(strName, str)
	add(strEachName, strEach)
	add("_format", format)
	add("_tojson", toJSON)
	counted, depth := int64(0), 0
	add("range", func(args []jinja.Value, _ map[string]jinja.Value) (jinja.Value, error) { return count(args, &counted) })
	add(enterName, func([]jinja.Value, map[string]jinja.Value) (jinja.Value, error) {
		if depth++; depth > maxDepth {
			return jinja.Undefined(), fmt.Errorf("more than %d macros call one another", maxDepth)
		}
		return jinja.NewString(""), nil
	})
	add(leaveName, func([]jinja.Value, map[string]jinja.Value) (jinja.Value, error) {
		depth--
		return jinja.NewString(""), nil
	})
	add("strftime_now", func(args []jinja.Value, _ map[string]jinja.Value) (jinja.Value, error) {
		if len(args) != 1 || !args[0].IsString() {
			return jinja.Undefined(), errors.New("strftime_now wants a text")
		}
		return jinja.NewString(strftime.Format(args[0].AsString(), today)), nil
	})
}

// count is range of Python, which counts at most maxCount numbers in all.
func count(args []jinja.Value, counted *int64) (jinja.Value, error) {
	bounds := [3]int64{0, 0, 1} // start, stop, step
	for i, a := range args {
		if i > 2 || !a.IsInt() {
			return jinja.Undefined(), errors.New("range wants one to three whole numbers")
		}
		if bounds[i] = a.AsInt(); len(args) == 1 {
			bounds[0], bounds[1] = 0, bounds[0]
		}
	}
	start, stop, step := bounds[0], bounds[1], bounds[2]
	if step == 0 {
		return jinja.Undefined(), errors.New("range with a step of 0")
	}
	var items []jinja.Value
	for i := start; step > 0 && i < stop || step < 0 && i > stop; i += step {
		if *counted++; *counted > maxCount {
			return jinja.Undefined(), fmt.Errorf("it counts to more than %d", maxCount)
		}
		items = append(items, jinja.NewInt(i))
	}
	return jinja.NewList(items), nil
}

var formatVerb = regexp.MustCompile(`%[^a-zA-Z]*[a-zA-Z]`)

// format is the operator % of Python after a text.
func format(args []jinja.Value, _ map[string]jinja.Value) (jinja.Value, error) {
	if !args[0].IsString() {
		return jinja.Undefined(), errors.New("only a text can be formatted")
	}
	given := args[1:]
	if len(given) == 1 && given[0].IsList() { // a tuple is a list in the library
		given = given[0].AsList().Items
	}
	values := make([]any, len(given))
	verbs := formatVerb.FindAllString(strings.ReplaceAll(args[0].AsString(), "%%", ""), -1)
	for i, a := range given {
		switch {
		case i < len(verbs) && strings.HasSuffix(verbs[i], "s") && !a.IsString() && !a.IsUndefined():
			values[i] = repr(a)
		case a.IsString():
			values[i] = a.AsString()
		case a.IsInt():
			values[i] = a.AsInt()
		case a.IsFloat():
			values[i] = a.AsFloat()
		default:
			return jinja.Undefined(), fmt.Errorf("%q formats something other than texts and numbers", args[0].AsString())
		}
	}
	text := fmt.Sprintf(strings.ReplaceAll(args[0].AsString(), "%s", "%v"), values...)
	if strings.Contains(text, "%!") {
		return jinja.Undefined(), fmt.Errorf("%q does not fit its %d values", args[0].AsString(), len(values))
	}
	return jinja.NewString(text), nil
}

// methods are methods of Python's texts.
var methods = map[string]func(s string, args []jinja.Value) (jinja.Value, error){
	"strip":  func(s string, args []jinja.Value) (jinja.Value, error) { return strip(s, args, strings.TrimFunc) },
	"lstrip": func(s string, args []jinja.Value) (jinja.Value, error) { return strip(s, args, strings.TrimLeftFunc) },
	"rstrip": func(s string, args []jinja.Value) (jinja.Value, error) { return strip(s, args, strings.TrimRightFunc) },
	"startswith": func(s string, args []jinja.Value) (jinja.Value, error) {
		return anyOf(args, func(part string) bool { return strings.HasPrefix(s, part) })
	},
	"endswith": func(s string, args []jinja.Value) (jinja.Value, error) {
		return anyOf(args, func(part string) bool { return strings.HasSuffix(s, part) })
	},
	"removeprefix": func(s string, args []jinja.Value) (jinja.Value, error) {
		part, err := onlyText(args)
		return jinja.NewString(strings.TrimPrefix(s, part)), err
	},
	"removesuffix": func(s string, args []jinja.Value) (jinja.Value, error) {
		part, err := onlyText(args)
		return jinja.NewString(strings.TrimSuffix(s, part)), err
	},
	"split":  func(s string, args []jinja.Value) (jinja.Value, error) { return split(s, args, false) },
	"rsplit": func(s string, args []jinja.Value) (jinja.Value, error) { return split(s, args, true) },
	"splitlines": func(s string, _ []jinja.Value) (jinja.Value, error) {
		s = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(s)
		if s == "" {
			return texts(nil), nil
		}
		return texts(strings.Split(strings.TrimSuffix(s, "\n"), "\n")), nil
	},
	"partition": func(s string, args []jinja.Value) (jinja.Value, error) {
		sep, err := onlyText(args)
		before, after, found := strings.Cut(s, sep)
		if !found {
			sep = ""
		}
		return texts([]string{before, sep, after}), err
	},
	"rpartition": func(s string, args []jinja.Value) (jinja.Value, error) {
		sep, err := onlyText(args)
		at := strings.LastIndex(s, sep)
		if at < 0 {
			return texts([]string{"", "", s}), err
		}
		return texts([]string{s[:at], sep, s[at+len(sep):]}), err
	},
	"join": func(s string, args []jinja.Value) (jinja.Value, error) {
		if len(args) != 1 || !args[0].IsList() {
			return jinja.Undefined(), errors.New("join wants a list")
		}
		var parts []string
		for _, item := range args[0].AsList().Items {
			if !item.IsString() {
				return jinja.Undefined(), errors.New("join wants texts")
			}
			parts = append(parts, item.AsString())
		}
		return jinja.NewString(strings.Join(parts, s)), nil
	},
	"capitalize": func(s string, _ []jinja.Value) (jinja.Value, error) {
		runes := []rune(strings.ToLower(s))
		if len(runes) > 0 {
			runes[0] = unicode.ToTitle(runes[0])
		}
		return jinja.NewString(string(runes)), nil
	},
	"isdigit": func(s string, _ []jinja.Value) (jinja.Value, error) {
		return jinja.NewBool(s != "" && strings.TrimFunc(s, unicode.IsDigit) == ""), nil
	},
}

// strip strips white space or the characters of an argument.
func strip(s string, args []jinja.Value, trim func(string, func(rune) bool) string) (jinja.Value, error) {
	if len(args) == 0 || args[0].IsNone() {
		return jinja.NewString(trim(s, isSpace)), nil
	}
	chars, err := onlyText(args)
	return jinja.NewString(trim(s, func(r rune) bool { return strings.ContainsRune(chars, r) })), err
}

// anyOf reports whether an argument, a text or several, is a part of some kind.
func anyOf(args []jinja.Value, is func(part string) bool) (jinja.Value, error) {
	if len(args) == 1 && args[0].IsList() {
		args = args[0].AsList().Items
	}
	for _, a := range args {
		if !a.IsString() {
			return jinja.Undefined(), fmt.Errorf("%.40s is not text", a)
		}
		if is(a.AsString()) {
			return jinja.NewBool(true), nil
		}
	}
	return jinja.NewBool(false), nil
}

// onlyText returns the one argument, which must be a text.
func onlyText(args []jinja.Value) (string, error) {
	if len(args) != 1 || !args[0].IsString() {
		return "", errors.New("a method of a text wants one text")
	}
	return args[0].AsString(), nil
}

// split cuts a text at white space or a separator, of these at most as many as the second argument
// says, counted from the right if set.
func split(s string, args []jinja.Value, right bool) (jinja.Value, error) {
	most := -1
	if len(args) > 1 && args[1].IsInt() {
		most = int(args[1].AsInt())
	}
	if len(args) == 0 || args[0].IsNone() {
		if most >= 0 {
			return jinja.Undefined(), errors.New("split at white space takes no limit here")
		}
		return texts(strings.FieldsFunc(s, isSpace)), nil
	}
	sep, err := onlyText(args[:1])
	if err != nil || sep == "" {
		return jinja.Undefined(), errors.New("split wants a separator")
	}
	if most < 0 {
		return texts(strings.Split(s, sep)), nil
	}
	if !right {
		return texts(strings.SplitN(s, sep, most+1)), nil
	}
	var parts []string
	for ; most > 0 && strings.Contains(s, sep); most-- {
		at := strings.LastIndex(s, sep)
		parts = append(parts, s[at+len(sep):])
		s = s[:at]
	}
	parts = append(parts, s)
	slices.Reverse(parts)
	return texts(parts), nil
}

// texts returns a list of texts.
func texts(parts []string) jinja.Value {
	items := make([]jinja.Value, len(parts))
	for i, p := range parts {
		items[i] = jinja.NewString(p)
	}
	return jinja.NewList(items)
}
