package chat

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// piece is a text or a tag of a template.
type piece struct {
	tag    byte    // '{' for an expression, '%' for a statement, 0 for a text
	line   int     // ends of lines before it
	text   string  // of a text
	tokens []token // of a tag
}

// token is a part of the content of a tag.
type token struct {
	kind  tokenKind
	text  string // of a literal text, its value
	space bool   // whether white space stands before it
}

type tokenKind int

const (
	other   tokenKind = iota // a number, or one character of an operator or bracket
	name                     // a name or word of the language
	literal                  // a text in quotes
)

// is reports whether a token is a character or a word.
func (t token) is(text string) bool { return t.kind != literal && t.text == text }

// nesting returns 1 for a bracket that opens, -1 for one that closes, and 0 for other tokens.
func (t token) nesting() int {
	switch {
	case t.is("(") || t.is("[") || t.is("{"):
		return 1
	case t.is(")") || t.is("]") || t.is("}"):
		return -1
	}
	return 0
}

// lexer cuts a template into pieces.
type lexer struct {
	rest      string
	line      int  // ends of lines before the rest
	lineStart bool // whether the rest starts a line
	pieces    []piece
}

// lex returns the pieces of a template, without comments. White space beside tags is left out by
// the rules of jinja2 with the settings of transformers, trim_blocks and lstrip_blocks.
func lex(source string) ([]piece, error) {
	source = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(source)
	l := &lexer{rest: strings.TrimSuffix(source, "\n"), lineStart: true} // jinja2 leaves out the last line end
	for l.rest != "" {
		at := 0
		for at < len(l.rest) && (l.rest[at] != '{' || at+1 == len(l.rest) || !strings.ContainsRune("{%#", rune(l.rest[at+1]))) {
			at++
		}
		if at == len(l.rest) {
			l.addText(l.rest)
			break
		}
		kind, sign := l.rest[at+1], byte(0)
		if at+2 < len(l.rest) && strings.IndexByte("-+", l.rest[at+2]) >= 0 {
			sign = l.rest[at+2]
		}
		l.addText(l.before(l.rest[:at], kind, sign))
		l.skip(at + 2)
		if sign != 0 {
			l.skip(1)
		}
		if err := l.tag(kind); err != nil {
			return nil, err
		}
	}
	return l.pieces, nil
}

// skip goes on by n bytes.
func (l *lexer) skip(n int) {
	l.line += strings.Count(l.rest[:n], "\n")
	if n > 0 {
		l.lineStart = l.rest[n-1] == '\n'
	}
	l.rest = l.rest[n:]
}

func (l *lexer) addText(text string) {
	if text != "" {
		l.pieces = append(l.pieces, piece{line: l.line, text: text})
	}
}

// before returns the text before a tag without the white space that the tag strips.
func (l *lexer) before(text string, kind, sign byte) string {
	switch {
	case sign == '-':
		return strings.TrimRightFunc(text, isSpace)
	case sign == '+' || kind == '{':
		return text
	}
	line := strings.LastIndexByte(text, '\n') + 1
	if (line > 0 || l.lineStart) && strings.TrimFunc(text[line:], isSpace) == "" {
		return text[:line]
	}
	return text
}

// after goes past the end of a tag, its sign, and the white space after it that it strips.
func (l *lexer) after(kind byte) {
	switch l.rest[0] {
	case '-':
		l.skip(len(l.rest) - len(strings.TrimLeftFunc(l.rest[3:], isSpace)))
		return
	case '+':
		l.skip(3)
		return
	}
	l.skip(2)
	if kind != '{' && strings.HasPrefix(l.rest, "\n") {
		l.skip(1)
	}
}

// tag reads a tag whose start was read.
func (l *lexer) tag(kind byte) error {
	line := l.line
	if kind == '#' {
		end := strings.Index(l.rest, "#}")
		if end < 0 {
			return fmt.Errorf("line %d: a comment is not closed", line+1)
		}
		if end > 0 && strings.IndexByte("-+", l.rest[end-1]) >= 0 {
			end--
		}
		l.skip(end)
		l.after(kind)
		return nil
	}
	tokens, err := l.tokens(kind)
	if err != nil {
		return fmt.Errorf("line %d: %w", line+1, err)
	}
	if kind != '%' || len(tokens) != 1 || !tokens[0].is("raw") {
		l.after(kind)
		l.pieces = append(l.pieces, piece{tag: kind, line: line, tokens: tokens})
		return nil
	}
	if l.rest[0] == '-' {
		l.after(kind)
	} else {
		l.skip(2) // this tag alone keeps the line end after it
	}
	return l.raw()
}

// raw reads the text after the tag raw and the tag endraw.
func (l *lexer) raw() error {
	for at := 0; ; at += 2 {
		next := strings.Index(l.rest[at:], "{%")
		if next < 0 {
			return errors.New("a raw block is not closed")
		}
		at += next
		inside, sign := l.rest[at+2:], byte(0)
		if inside != "" && strings.IndexByte("-+", inside[0]) >= 0 {
			inside, sign = inside[1:], inside[0]
		}
		inside = strings.TrimLeftFunc(inside, isSpace)
		word, found := strings.CutPrefix(inside, "endraw")
		end := strings.TrimLeftFunc(word, isSpace)
		if !found || !strings.HasPrefix(strings.TrimLeft(end, "-+"), "%}") {
			continue
		}
		l.addText(l.before(l.rest[:at], '%', sign))
		l.skip(len(l.rest) - len(end))
		l.after('%')
		return nil
	}
}

// tokens reads the content of a tag up to its end.
func (l *lexer) tokens(kind byte) (all []token, err error) {
	closing := map[byte]string{'{': "}}", '%': "%}"}[kind]
	depth := 0 // of brackets: in {{ {'a': {}} }} the first two braces end no tag
	for {
		trimmed := strings.TrimLeftFunc(l.rest, isSpace)
		space := len(trimmed) < len(l.rest)
		l.skip(len(l.rest) - len(trimmed))
		if l.rest == "" {
			return nil, errors.New("a tag is not closed")
		}
		signed := l.rest[0] == '-' || l.rest[0] == '+' && kind == '%'
		if depth == 0 && (strings.HasPrefix(l.rest, closing) || signed && strings.HasPrefix(l.rest[1:], closing)) {
			return all, nil
		}
		t := token{space: space}
		size := 0
		switch c, n := utf8.DecodeRuneInString(l.rest); {
		case c == '\'' || c == '"':
			t.kind = literal
			if t.text, size, err = unquoted(l.rest); err != nil {
				return nil, err
			}
		case inWord(c):
			size = len(l.rest) - len(strings.TrimLeftFunc(l.rest, inWord))
			if t.text = l.rest[:size]; c < '0' || c > '9' {
				t.kind = name
			}
		default:
			t.text, size = l.rest[:n], n
			depth += t.nesting()
		}
		l.skip(size)
		all = append(all, t)
	}
}

// inWord reports whether a character is part of a name or number.
func inWord(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }

// isSpace reports whether Python takes a character for white space.
func isSpace(r rune) bool { return unicode.IsSpace(r) || r >= 0x1c && r <= 0x1f }

// escapes are the characters that a backslash and a letter stand for in Python.
var escapes = map[byte]string{
	'\n': "", '\\': "\\", '\'': "'", '"': "\"", 'a': "\a", 'b': "\b", 'f': "\f", 'n': "\n", 'r': "\r", 't': "\t", 'v': "\v",
}

// unquoted returns the text in quotes at the start of s, and how many bytes of s it takes.
func unquoted(s string) (text string, size int, err error) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		if s[i] == s[0] {
			return b.String(), i + 1, nil
		}
		if s[i] != '\\' || i+1 == len(s) {
			b.WriteByte(s[i])
			continue
		}
		i++
		digits := map[byte]int{'x': 2, 'u': 4, 'U': 8}[s[i]]
		var code rune
		if escaped, ok := escapes[s[i]]; ok {
			b.WriteString(escaped)
		} else if n, _ := fmt.Sscanf(s[i+1:min(len(s), i+1+digits)], "%x", &code); digits > 0 && n == 1 {
			b.WriteRune(code)
			i += digits
		} else {
			b.WriteByte('\\')
			b.WriteByte(s[i])
		}
	}
	return "", 0, errors.New("a quoted string is not closed")
}
