package examples

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Equal reports whether two answers are the same, apart from white space around them. JSON and tool
// calls are compared as values, so the order of keys and the spelling of numbers do not matter.
func Equal(got, want string) bool { return canonical(got) == canonical(want) }

// canonical returns the same text for all spellings of an answer.
func canonical(answer string) string {
	text, calls := splitCalls(answer)
	text = canonicalJSON(text)
	for _, call := range calls {
		text += CallStart + canonicalJSON(call) + CallEnd
	}
	return text
}

func canonicalJSON(text string) string {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var value any
	if !json.Valid([]byte(text)) || decoder.Decode(&value) != nil {
		return text
	}
	data, _ := json.Marshal(canonicalNumbers(value)) // A decoded value can be encoded.
	return string(data)
}

func canonicalNumbers(value any) any {
	switch v := value.(type) {
	case json.Number:
		return canonicalNumber(v)
	case []any:
		for i := range v {
			v[i] = canonicalNumbers(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = canonicalNumbers(v[key])
		}
	}
	return value
}

// canonicalNumber works on the digits, because float64 would confuse long ids.
func canonicalNumber(n json.Number) json.Number {
	mantissa, power, scientific := strings.Cut(strings.ToLower(string(n)), "e")
	exponent, err := strconv.Atoi(power)
	if scientific && err != nil {
		return n
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimLeft(whole+fraction, "-0")
	if digits == "" {
		return "0"
	}
	if n[0] == '-' {
		digits = "-" + digits
	}
	significant := strings.TrimRight(digits, "0")
	exponent += len(digits) - len(significant) - len(fraction)
	return json.Number(fmt.Sprintf("%se%d", significant, exponent))
}
