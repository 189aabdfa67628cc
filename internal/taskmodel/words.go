package taskmodel

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// span is a range of bytes in a text.
type span struct{ from, to int }

func (s span) of(text string) string { return text[s.from:s.to] }

func alphanumeric(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsNumber(r) || unicode.IsMark(r)
}

// joins reports whether a character forms a word with its neighbors. In scripts without spaces,
// each character counts as a word.
func joins(r rune) bool {
	unspaced := r >= utf8.RuneSelf && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai)
	return r == '_' || alphanumeric(r) && !unspaced
}

// insideWord reports whether a position lies between two characters of a word.
func insideWord(text string, at int) bool {
	before, _ := utf8.DecodeLastRuneInString(text[:at])
	after, _ := utf8.DecodeRuneInString(text[at:])
	return joins(before) && joins(after)
}

func words(text string) (all []span) {
	for at, r := range text {
		switch end := at + utf8.RuneLen(r); {
		case insideWord(text, at):
			all[len(all)-1].to = end
		case r == '_' || alphanumeric(r):
			all = append(all, span{at, end})
		}
	}
	return all
}

// find returns the positions at which a text has the value as whole words.
func find(text, value string) (positions []int) {
	for at := 0; value != ""; at++ {
		skipped := strings.Index(text[at:], value)
		if skipped < 0 {
			break
		}
		at += skipped
		if !insideWord(text, at) && !insideWord(text, at+len(value)) {
			positions = append(positions, at)
		}
	}
	return positions
}

// atoms splits a text after each word except the last.
func atoms(text string) (all []string) {
	if text == "" {
		return nil
	}
	list, from := words(text), 0
	for i := range len(list) - 1 {
		all = append(all, text[from:list[i].to])
		from = list[i].to
	}
	return append(all, text[from:])
}
