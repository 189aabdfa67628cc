package tokenizer

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// nextLineEnd makes every \r and every \n a separate word.
func nextLineEnd(s string) int {
	if i := strings.IndexAny(s, "\r\n"); i >= 0 {
		return max(i, 1)
	}
	return len(s)
}

// nextTrail scans \s+ at the end of s, and the text before it.
func nextTrail(s string) int { return cmp.Or(len(strings.TrimRightFunc(s, unicode.IsSpace)), len(s)) }

// nextCJK scans ideographs, other letters between U+0800 and U+9FA5, and Hangul.
func nextCJK(s string) int {
	return alternate(s, func(r rune) bool { return r >= 0x800 && r <= 0x9fa5 || r >= 0xac00 && r <= 0xd7ff })
}

// nextSpaced returns the scanner of \s?[set]+ and of the text between matches.
func nextSpaced(set func(rune) bool) func(s string) int {
	return func(s string) int {
		if n := spaced(s, set); n > 0 {
			return n
		}
		_, n := utf8.DecodeRuneInString(s)
		for n < len(s) && spaced(s[n:], set) == 0 {
			_, size := utf8.DecodeRuneInString(s[n:])
			n += size
		}
		return n
	}
}

// spaced returns the length of \s?[set]+ at the start of s, or 0 if it does not match. The set
// contains no white space except U+3000, which can match either part.
func spaced(s string, set func(rune) bool) int {
	r, size := utf8.DecodeRuneInString(s)
	if unicode.IsSpace(r) {
		if n := runOf(s[size:], set, true); n > 0 {
			return size + n
		}
	}
	return runOf(s, set, true)
}
