package ordered

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
)

// Member is a member of a JSON object, with its value as it was written.
type Member struct {
	Key   string
	Value json.RawMessage
}

// Object is a JSON object that keeps the order of its members and the formatting of their values.
type Object []Member

// Parse reads an object.
func Parse(data []byte) (Object, error) {
	d := json.NewDecoder(bytes.NewReader(data))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return nil, fmt.Errorf("no JSON object")
	}
	var o Object
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return nil, err
		}
		m := Member{Key: key.(string)} // the decoder only returns strings for keys
		if err := d.Decode(&m.Value); err != nil {
			return nil, err
		}
		o = append(o, m)
	}
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, fmt.Errorf("the JSON object is followed by more data")
	}
	return o, nil
}

// Get returns the value of the last member with a key, or nil if there is none.
func (o Object) Get(key string) json.RawMessage {
	var value json.RawMessage
	for _, m := range o {
		if m.Key == key {
			value = m.Value
		}
	}
	return value
}

// Set replaces the value of a member in place, or appends a new member.
func (o *Object) Set(key string, value any) {
	raw, err := json.Marshal(value)
	if err != nil {
		panic(err) // callers pass values that can be encoded
	}
	found := false
	for i := range *o {
		if (*o)[i].Key == key {
			(*o)[i].Value, found = raw, true
		}
	}
	if !found {
		*o = append(*o, Member{key, raw})
	}
}

// Remove removes a member.
func (o *Object) Remove(key string) {
	kept := (*o)[:0]
	for _, m := range *o {
		if m.Key != key {
			kept = append(kept, m)
		}
	}
	*o = kept
}

// MarshalJSON encodes the members in their order.
func (o Object) MarshalJSON() ([]byte, error) {
	out := []byte{'{'}
	for i, m := range o {
		key, err := json.Marshal(m.Key)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			out = append(out, ',')
		}
		out = append(append(append(out, key...), ':'), m.Value...)
	}
	return append(out, '}'), nil
}

// File returns the object as the text of a file, indented by two spaces.
func (o Object) File() ([]byte, error) {
	raw, err := o.MarshalJSON()
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := json.Indent(&b, raw, "", "  "); err != nil {
		return nil, err
	}
	b.WriteByte('\n')
	return b.Bytes(), nil
}
