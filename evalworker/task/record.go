package task

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// record holds the keys of one question, and remembers which of them were read.
type record struct {
	place  string // for errors
	fields []field
}

type field struct {
	key    string // as the file spells it
	normal string // see normalKey
	value  json.RawMessage
	used   bool
}

var separators = strings.NewReplacer("_", "", "-", "", " ", "")

// normalKey makes answerKey, answer_key and "Answer Key" the same key.
func normalKey(key string) string { return separators.Replace(strings.ToLower(key)) }

func newRecord(place string, members map[string]json.RawMessage) *record {
	r := &record{place: place}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		r.fields = append(r.fields, field{key: key, normal: normalKey(key), value: members[key]})
	}
	return r
}

func (f field) empty() bool { return string(f.value) == "null" || string(f.value) == `""` }

// inherit adds the unread keys of another record, behind the record's own.
func (r *record) inherit(other *record) {
	for _, f := range other.fields {
		if !f.used {
			r.fields = append(r.fields, f)
		}
	}
}

// find returns the field of the first of the normalized keys that has a value, or nil.
func (r *record) find(keys ...string) *field {
	for _, key := range keys {
		for i, f := range r.fields {
			if f.normal == key && !f.empty() {
				return &r.fields[i]
			}
		}
	}
	return nil
}

// decode reads the first of the keys whose value fits v, and reports whether there was one.
func (r *record) decode(v any, keys ...string) bool {
	for _, key := range keys {
		if f := r.find(key); f != nil && json.Unmarshal(f.value, v) == nil {
			f.used = true
			return true
		}
	}
	return false
}

// text reads the first of the keys that has a text or a number. It returns "" if there is none.
func (r *record) text(keys ...string) string {
	var s scalar
	r.decode(&s, keys...)
	return string(s)
}

// unused returns the keys whose values were not read.
func (r *record) unused() (keys []string) {
	for _, f := range r.fields {
		if !f.used && !f.empty() && f.key != "" {
			keys = append(keys, f.key)
		}
	}
	return keys
}

// lacks returns an error that names the keys that were found and those that are wanted.
func (r *record) lacks(problem, want string) error {
	var keys []string
	for _, f := range r.fields {
		if f.empty() {
			f.key += " (empty)"
		}
		keys = append(keys, f.key)
	}
	return fmt.Errorf("%s: found the keys [%.300s], want %s", problem, strings.Join(keys, ", "), want)
}

// scalar is a text, or a number as it is written: datasets have both for choices and for labels.
type scalar string

func (s *scalar) UnmarshalJSON(data []byte) error {
	switch data[0] {
	case '"':
		return json.Unmarshal(data, (*string)(s))
	case '{', '[':
		return fmt.Errorf("want a string or a number, not %.40s", data)
	}
	if string(data) != "null" {
		*s = scalar(data)
	}
	return nil
}

// texts returns scalars as strings.
func texts(list []scalar) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}
