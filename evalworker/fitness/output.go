package fitness

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/objective"
)

// maxNumbers limits the numbers that are kept beside the wanted ones: each is a column of tables.
const maxNumbers = 6

var (
	// terminalCode matches the escape sequences for colours, cursor movements, titles and links.
	terminalCode = regexp.MustCompile(`\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\a\x1b]*(?:\a|\x1b\\)|\(B)`)
	objectStart  = regexp.MustCompile(`\{|OrderedDict\(`)
)

// parse reads the last JSON object or Python dict in a command's output that has a wanted key. The
// names of numbers in inner objects are paths with dots. It returns the wanted numbers, and the
// outer ones if they are few.
//
// If that object is broken, an earlier one is not used: it may be an intermediate result.
func parse(out []byte, wanted []string) (objective.Numbers, error) {
	if decoded, err := plaintext.Decode(out); err == nil { // Log lines in a code page do no harm.
		out = decoded
	}
	text := strings.ReplaceAll(terminalCode.ReplaceAllString(string(out), ""), "\r", "\n")
	if strings.TrimSpace(text) == "" {
		return nil, fmt.Errorf("printed nothing on standard output, want JSON such as {%q: 0.5}", wanted[0])
	}
	var numbers objective.Numbers
	err := fmt.Errorf("printed no JSON object or Python dict; its last line was %.80q, want JSON such as {%q: 0.5}",
		command.LastLine([]byte(text)), wanted[0])
	found := false
	for at := objectStart.FindStringIndex(text); at != nil; at = objectStart.FindStringIndex(text) {
		l := literal{rest: text[at[0]:]}
		object, _ := l.value().(map[string]any)
		values := map[string]any{}
		flatten(values, "", object)
		relevant := slices.ContainsFunc(wanted, func(name string) bool { return values[name] != nil })
		if l.failed {
			skipped := l.skipBroken(text[at[0]:])
			relevant = relevant || mentions(skipped, wanted)
			if relevant {
				numbers, err = nil, fmt.Errorf("printed an object that is cut off or invalid near %.80q; print it with json.dumps",
					command.LastLine([]byte(skipped)))
			}
		} else if relevant || !found && len(object) > 0 {
			numbers, err = pick(object, values, wanted)
		}
		found, text = found || relevant, l.rest
	}
	return numbers, err
}

var keyedObject = regexp.MustCompile(`^\{\s*["']`)

// skipBroken moves behind the unreadable object at the start of text, so that an object inside it
// is not taken for the result. It returns what it skipped: the first line and the indented lines
// after it, or only the brace if no key follows that.
func (l *literal) skipBroken(text string) string {
	end := 1
	if keyedObject.MatchString(text) {
		end = 0
		for line := range strings.Lines(text) {
			if end > 0 && !strings.ContainsAny(line[:1], " \t\n\"'") {
				break
			}
			end += len(line)
		}
	}
	l.rest = text[end:]
	return text[:end]
}

// mentions reports whether a text has the innermost key of one of the names, before a quote.
func mentions(text string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		key := name[strings.LastIndexByte(name, '.')+1:]
		return strings.Contains(text, key+`"`) || strings.Contains(text, key+"'")
	})
}

// flatten adds the members of an object and of its inner objects to values, by their paths.
func flatten(values map[string]any, prefix string, object map[string]any) {
	for key, v := range object {
		if inner, ok := v.(map[string]any); ok {
			flatten(values, prefix+key+".", inner)
		} else {
			values[prefix+key] = v
		}
	}
}

// finite returns the values that are finite numbers.
func finite(values map[string]any) objective.Numbers {
	numbers := objective.Numbers{}
	for key, v := range values {
		if number, ok := v.(float64); ok && !math.IsNaN(number) && !math.IsInf(number, 0) {
			numbers[key] = number
		}
	}
	return numbers
}

// pick returns the numbers to keep of an object, whose flattened members are values.
func pick(object, values map[string]any, wanted []string) (objective.Numbers, error) {
	all, kept := finite(values), finite(object)
	if len(kept) > maxNumbers {
		clear(kept)
	}
	for _, name := range wanted {
		if number, ok := all[name]; ok {
			kept[name] = number
			continue
		}
		switch v := values[name].(type) {
		case nil:
			return nil, fmt.Errorf("printed no number %q; it has [%.300s]", name, strings.Join(slices.Sorted(maps.Keys(all)), " "))
		case string:
			return nil, fmt.Errorf("printed the string %.40q for %q, want a number without quotes", v, name)
		default:
			return nil, fmt.Errorf("printed %.60s for %q, want one finite number", fmt.Sprint(v), name)
		}
	}
	return kept, nil
}
