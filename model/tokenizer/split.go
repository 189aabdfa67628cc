package tokenizer

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// stages split text into words, each stage splitting the pieces of the one before. The regular
// expressions in the files need look-ahead, which package regexp does not support, so the known
// ones are implemented as scanners.
type stages []stage

// stage is one step. It has a scanner or adds a space, or both; the space is then added first.
type stage struct {
	name  string // name of the scanner in scanners
	space bool   // add a space to pieces that do not start with one
	// next returns the length of the word at the start of s, at least one character. s is not
	// empty, and no word extends beyond it.
	next func(s string) int
}

func (st stages) cut(s string, word func(string)) {
	if len(s) == 0 {
		return
	}
	if len(st) == 0 {
		word(s)
		return
	}
	if st[0].space && s[0] != ' ' {
		s = " " + s
	}
	if st[0].next == nil {
		st[1:].cut(s, word)
		return
	}
	for len(s) > 0 {
		n := st[0].next(s)
		st[1:].cut(s[:n], word)
		s = s[n:]
	}
}

// Classes of characters that the expressions distinguish.
type class byte

const (
	classOther class = iota
	classLetter
	classNumber
	classSpace
)

// classOf returns the class of the character at the start of s, and its length; s is not empty.
func classOf(s string) (class, int) {
	if b := s[0]; b < utf8.RuneSelf {
		return asciiClass[b], 1
	}
	r, n := utf8.DecodeRuneInString(s)
	switch {
	case isLetter(r):
		return classLetter, n
	case isNumber(r):
		return classNumber, n
	case unicode.IsSpace(r):
		return classSpace, n
	}
	return classOther, n
}

var asciiClass = func() (table [utf8.RuneSelf]class) {
	for r := range rune(utf8.RuneSelf) {
		switch {
		case unicode.IsLetter(r):
			table[r] = classLetter
		case unicode.IsNumber(r):
			table[r] = classNumber
		case unicode.IsSpace(r):
			table[r] = classSpace
		}
	}
	return table
}()

// run returns the length of the run of characters of one class at the start of s.
func run(s string, want class) int {
	n := 0
	for n < len(s) {
		c, size := classOf(s[n:])
		if c != want {
			break
		}
		n += size
	}
	return n
}

// spaces returns the length of \s+(?!\S)|\s+ at the start of s, which starts with white space: all
// of it at the end of s, otherwise all but the last character, which belongs to the next word.
func spaces(s string) int {
	n := run(s, classSpace)
	if n == len(s) {
		return n
	}
	_, last := utf8.DecodeLastRuneInString(s[:n])
	if n == last {
		return n
	}
	return n - last
}

// nextGPT2 scans
//
//	's|'t|'re|'ve|'m|'ll|'d| ?\p{L}+| ?\p{N}+| ?[^\s\p{L}\p{N}]+|\s+(?!\S)|\s+
func nextGPT2(s string) int {
	if n := contraction(s, false); n > 0 {
		return n
	}
	skip := 0
	if s[0] == ' ' && len(s) > 1 {
		skip = 1
	}
	if c, _ := classOf(s[skip:]); c != classSpace {
		return skip + run(s[skip:], c)
	}
	return spaces(s)
}

// nextLlama3 returns the scanner of
//
//	(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}{1,digits}| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+
//
// with digits 3 for Llama 3 and 1 for Qwen 2.
func nextLlama3(digits int) func(s string) int {
	return func(s string) int {
		if n := contraction(s, true); n > 0 {
			return n
		}
		c, size := classOf(s)
		switch {
		case c == classLetter:
			return run(s, classLetter)
		case c == classNumber:
			return numbers(s, digits)
		case s[0] != '\r' && s[0] != '\n':
			if n := run(s[size:], classLetter); n > 0 {
				return size + n
			}
		}
		return others(s, "\r\n", symbols)
	}
}

// nextQwen35 scans the expression of Qwen 2 with marks counted among the letters:
//
//	(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?[\p{L}\p{M}]+|\p{N}| ?[^\s\p{L}\p{M}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+
func nextQwen35(s string) int {
	if n := contraction(s, true); n > 0 {
		return n
	}
	r, size := utf8.DecodeRuneInString(s)
	if isNumber(r) {
		return size
	}
	inWord := func(r rune) bool { return isLetter(r) || isMark(r) }
	if r != '\r' && r != '\n' {
		if n := runOf(s[size:], inWord, true); n > 0 || inWord(r) {
			return size + n
		}
	}
	return others(s, "\r\n", func(s string) int {
		return runOf(s, func(r rune) bool { return inWord(r) || isNumber(r) || unicode.IsSpace(r) }, false)
	})
}

// numbers returns the length of \p{N}{1,digits} at the start of s.
func numbers(s string, digits int) int {
	n := 0
	for range digits {
		if n == len(s) {
			break
		}
		c, size := classOf(s[n:])
		if c != classNumber {
			break
		}
		n += size
	}
	return n
}

// symbols returns the length of [^\s\p{L}\p{N}]* at the start of s.
func symbols(s string) int { return run(s, classOther) }

// others returns the length of ` ?X+[tail]*|\s*[\r\n]+|\s+(?!\S)|\s+` at the start of s, one of
// which matches. runX returns the length of X* at the start of a text.
func others(s, tail string, runX func(string) int) int {
	skip := 0
	if s[0] == ' ' {
		skip = 1
	}
	if n := runX(s[skip:]); n > 0 {
		return len(s) - len(strings.TrimLeft(s[skip+n:], tail))
	}
	// \s*[\r\n]+ ends at the last line end.
	if n := strings.LastIndexAny(s[:run(s, classSpace)], "\r\n"); n >= 0 {
		return n + 1
	}
	return spaces(s)
}

// contraction returns the length of 's|'t|'re|'ve|'m|'ll|'d at the start of s, or 0 if there is
// none. With fold, case is ignored, and ſ (U+017F) is an s.
func contraction(s string, fold bool) int {
	if s[0] != '\'' || len(s) < 2 {
		return 0
	}
	lower := func(b byte) byte {
		if fold && b >= 'A' && b <= 'Z' {
			b += 'a' - 'A'
		}
		return b
	}
	switch lower(s[1]) {
	case 's', 't', 'm', 'd':
		return 2
	case 'r', 'v':
		if len(s) > 2 && lower(s[2]) == 'e' {
			return 3
		}
	case 'l':
		if len(s) > 2 && lower(s[2]) == 'l' {
			return 3
		}
	}
	if fold && len(s) > 2 && s[1:3] == "ſ" {
		return 3
	}
	return 0
}

// nextDigit makes every digit a separate word.
func nextDigit(s string) int {
	r, n := utf8.DecodeRuneInString(s)
	if isDigit(r) {
		return n
	}
	return runOf(s, isDigit, false)
}

// nextDigits makes every run of digits a separate word.
func nextDigits(s string) int { return alternate(s, isDigit) }

// isDigit reports whether the reference's pre-tokenizer Digits takes r for a digit: any number.
func isDigit(r rune) bool {
	if r < utf8.RuneSelf {
		return r >= '0' && r <= '9'
	}
	return isNumber(r) || unicode.Is(numbers17, r)
}

// nextNumber scans \p{N}+ and the text between matches.
func nextNumber(s string) int { return alternate(s, isNumber) }

// nextPunctuation scans [\p{P}\$\+<=>\^~\|]+ and the text between matches.
func nextPunctuation(s string) int {
	return alternate(s, func(r rune) bool { return isPunct(r) || strings.ContainsRune("$+<=>^~|", r) })
}

// nextTriple scans [0-9][0-9][0-9] and the text between matches.
func nextTriple(s string) int {
	digits := 0
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			digits = 0
			continue
		}
		if digits++; digits == 3 {
			if i == 2 {
				return 3
			}
			return i - 2
		}
	}
	return len(s)
}

// alternate returns the length of the run at the start of s whose characters are all in a set, or
// all outside it.
func alternate(s string, in func(rune) bool) int {
	r, _ := utf8.DecodeRuneInString(s)
	return runOf(s, in, in(r))
}

// runOf returns the length of the run at the start of s for whose characters in returns want.
func runOf(s string, in func(rune) bool, want bool) int {
	for i, r := range s {
		if in(r) != want {
			return i
		}
	}
	return len(s)
}
