package codec

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"
)

// Names of the environment variables that hold the keys, or the path of a file with them.
const (
	Variable     = "PARETOPRESS_KEY"
	FileVariable = "PARETOPRESS_KEY_FILE"
)

// FromEnvironment returns the keys that the environment names; none if it names none. See [Parse]
// for their form. Errors do not contain the keys.
func FromEnvironment(getenv func(string) string) (*Keys, error) {
	text, file := getenv(Variable), getenv(FileVariable)
	from := Variable
	switch {
	case text != "" && file != "":
		return nil, fmt.Errorf("%s and %s are both set", Variable, FileVariable)
	case file != "":
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", FileVariable, err)
		}
		text, from = string(data), fmt.Sprintf("%s: %s", FileVariable, file)
	case text == "":
		return &Keys{}, nil
	}
	keys, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	return keys, nil
}

// Parse reads keys of 32 bytes each, in hexadecimal or base64, separated by commas or white space.
// The first encrypts, the others only decrypt what was encrypted with them before. The word
// none stands for no key, so "none,KEY" reads a key without writing with it yet. In a line, #
// begins a comment.
func Parse(text string) (*Keys, error) {
	var keys [][]byte
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		for _, word := range strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(", \t\r\n", r) }) {
			key, ok := parseKey(word)
			if !ok && word != noKeys {
				return nil, fmt.Errorf("key %d is not %d bytes in hexadecimal or base64, as openssl rand -hex %[2]d prints them", len(keys)+1, keyBytes)
			}
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 { // whoever names a file wants encryption
		return nil, errors.New("there is no key")
	}
	return New(keys...)
}

func parseKey(word string) ([]byte, bool) {
	unpadded := strings.TrimRight(word, "=")
	for _, decode := range []func(string) ([]byte, error){
		hex.DecodeString, base64.RawStdEncoding.DecodeString, base64.RawURLEncoding.DecodeString,
	} {
		if key, err := decode(unpadded); err == nil && len(key) == keyBytes {
			return key, true
		}
	}
	return nil, false
}
