package answers

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
)

var (
	// lexeme matches a string in the quotes of Gemma, FunctionGemma, JSON or Python, a word, or a sign.
	lexeme = regexp.MustCompile(`(?s)^\s*(<\|"\|>(.*?)<\|"\|>|<escape>(.*?)<escape>|` +
		`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[\pL\pN_.+-]+|[][(){},:=])`)
	pythonWords = map[string]string{"True": "true", "False": "false", "None": "null"}
	jsonSigns   = map[string]string{"(": "[", ")": "]", "[": "[", "]": "]", "{": "{", "}": "}", ",": ", ", ":": ": ", "=": ": "}
	// jsonEscapes converts the inside of a Python string. It leaves that of a JSON string as it is.
	jsonEscapes = strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `\'`, `'`, `"`, `\"`, "\n", `\n`)
)

// readObject reads the JSON object, Python dict, keyword arguments or Gemma object that a text
// begins with. It returns JSON with the spacing of Python's json.dumps, or "" if there is no object.
func readObject(text string) (object, rest string) {
	var parts []string
	for depth := 0; depth > 0 || parts == nil; {
		match := lexeme.FindStringSubmatch(text)
		if match == nil {
			return "", ""
		}
		text = text[len(match[0]):]
		part := lexemeAsJSON(match)
		switch part {
		case "{", "[":
			depth++
		case "}", "]":
			depth--
		}
		parts = append(parts, part)
	}
	if len(parts) < 2 {
		return "", ""
	}
	object = "{" + strings.Join(parts[1:len(parts)-1], "") + "}"
	if !json.Valid([]byte(object)) {
		return "", ""
	}
	return object, text
}

// lexemeAsJSON converts a match of [lexeme].
func lexemeAsJSON(match []string) string {
	word := cmp.Or(pythonWords[match[1]], match[1])
	switch {
	case jsonSigns[word] != "":
		return jsonSigns[word]
	case word[0] == '<':
		return quote(match[2] + match[3])
	case word[0] == '"' || word[0] == '\'':
		word = `"` + jsonEscapes.Replace(word[1:len(word)-1]) + `"`
		var text string
		if json.Unmarshal([]byte(word), &text) != nil {
			return word // It makes the whole object invalid.
		}
		return quote(text)
	case json.Valid([]byte(word)):
		return word
	}
	return quote(word)
}

// quote returns a JSON string with few escapes, so that a model can copy its text from a prompt.
func quote(text string) string {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // Encoding a string cannot fail.
	return strings.TrimSuffix(b.String(), "\n")
}
