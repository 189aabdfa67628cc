package tokenizer

import (
	"encoding/json"
)

// settings are the members of a JSON object. Members of an unexpected type are ignored, as by the
// programs that use these files.
type settings map[string]json.RawMessage

// settings reads a JSON object from another file of the folder; it is empty if the file does not
// exist.
func (t *Folder) settings(name string) (s settings, err error) {
	err = t.decode(name, &s)
	return s, err
}

// has reports whether a member exists and is not null.
func (s settings) has(key string) bool { return len(s[key]) > 0 && string(s[key]) != "null" }

// text returns a string, or the content of a token written as an object.
func (s settings) text(key string) string { return parseToken(s[key], true).Content }

// flag returns a boolean, and reports whether the member is one.
func (s settings) flag(key string) (value, ok bool) {
	ok = s.has(key) && json.Unmarshal(s[key], &value) == nil
	return value, ok
}

// number returns a token's number, or -1 if there is none.
func (s settings) number(key string) int {
	var n *int
	if json.Unmarshal(s[key], &n) != nil || n == nil || *n < 0 {
		return -1
	}
	return *n
}

// tokens returns a list of special tokens, or nil if the member is not a list.
func (s settings) tokens(key string) (list []addedJSON) {
	var values []json.RawMessage
	_ = json.Unmarshal(s[key], &values) // The member is optional.
	for _, value := range values {
		list = append(list, parseToken(value, true))
	}
	return list
}

// parseToken reads a token that is written as a string or as an object with flags. special is the
// default of that flag. The token's content is empty if the value is neither.
func parseToken(value json.RawMessage, special bool) addedJSON {
	a := addedJSON{ID: -1, Special: special}
	if json.Unmarshal(value, &a.Content) == nil {
		return a
	}
	var members settings
	if json.Unmarshal(value, &members) != nil || json.Unmarshal(value, &a) != nil {
		return addedJSON{ID: -1}
	}
	if !members.has("normalized") {
		a.Normalized = !a.Special
	}
	return a
}
