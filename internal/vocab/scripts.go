package vocab

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/language"
)

// Scripts is a sorted list of writing systems, by their names in [unicode.Scripts].
type Scripts []string

// scriptNames maps the ISO 15924 codes of the scripts in current use to Unicode's names.
var scriptNames = map[string]string{
	"Adlm": "Adlam", "Arab": "Arabic", "Armn": "Armenian", "Beng": "Bengali", "Cans": "Canadian_Aboriginal",
	"Cher": "Cherokee", "Copt": "Coptic", "Cyrl": "Cyrillic", "Deva": "Devanagari", "Ethi": "Ethiopic",
	"Geor": "Georgian", "Grek": "Greek", "Gujr": "Gujarati", "Guru": "Gurmukhi", "Hang": "Hangul", "Hani": "Han",
	"Hans": "Han", "Hant": "Han Bopomofo", "Hebr": "Hebrew", "Jpan": "Han Hiragana Katakana", "Khmr": "Khmer",
	"Knda": "Kannada", "Kore": "Han Hangul", "Laoo": "Lao", "Latn": "Latin", "Mlym": "Malayalam", "Mong": "Mongolian",
	"Mtei": "Meetei_Mayek", "Mymr": "Myanmar", "Nkoo": "Nko", "Olck": "Ol_Chiki", "Orya": "Oriya", "Sinh": "Sinhala",
	"Syrc": "Syriac", "Taml": "Tamil", "Telu": "Telugu", "Tfng": "Tifinagh", "Thaa": "Thaana", "Thai": "Thai",
	"Tibt": "Tibetan", "Vaii": "Vai", "Yiii": "Yi",
}

// ParseLanguages reads BCP 47 tags such as en, pt-BR or sr-Latn. It returns them sorted and in
// their canonical spelling, with the scripts that they are written in.
func ParseLanguages(given []string) (tags []string, scripts Scripts, err error) {
	for _, name := range given {
		tag, err := language.Parse(strings.TrimSpace(name))
		_, known := tag.Base()
		if err != nil || known != language.Exact {
			return nil, nil, fmt.Errorf("%q is not a language code; use ISO 639 codes such as en, de, ja or zh", name)
		}
		script, _ := tag.Script()
		names, ok := scriptNames[script.String()]
		if !ok {
			return nil, nil, fmt.Errorf("the script of language %q is not known; name it as in sr-Latn, "+
				"or use --vocabulary-from", name)
		}
		tags = append(tags, tag.String())
		scripts = scripts.With(strings.Fields(names))
	}
	slices.Sort(tags)
	return slices.Compact(tags), scripts, nil
}

// ScriptsOf returns the scripts that have at least one in 200 of the letters of a text.
func ScriptsOf(text []byte) (scripts Scripts) {
	counts, letters := map[rune]int{}, 0
	for _, r := range string(text) {
		if unicode.IsLetter(r) && !shared(r) {
			counts[r]++
			letters++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unicode.Scripts)) {
		n := 0
		for r, count := range counts {
			if unicode.Is(unicode.Scripts[name], r) {
				n += count
			}
		}
		if n > 0 && 200*n >= letters {
			scripts = append(scripts, name)
		}
	}
	return scripts
}

// With returns the union of two lists.
func (s Scripts) With(more Scripts) Scripts {
	all := slices.Concat(s, more)
	slices.Sort(all)
	return slices.Compact(all)
}

// shared reports whether all scripts use a character, as with digits, punctuation and emoji. The
// explicit range covers emoji that are newer than Go's tables.
func shared(r rune) bool {
	return unicode.In(r, unicode.Common, unicode.Inherited) || r >= 0x1F300 && r <= 0x1FAFF
}

// has reports whether text in the scripts may contain a character. ASCII always counts, because
// source code and tool calls need it.
func (s Scripts) has(r rune) bool {
	if r < utf8.RuneSelf || shared(r) {
		return true
	}
	return slices.ContainsFunc(s, func(name string) bool {
		table := unicode.Scripts[name] // A file may name an unknown script.
		return table != nil && unicode.Is(table, r)
	})
}

// Spell reports whether a token can occur in text that is written in the scripts. The token may
// begin or end within a character. A single Greek letter counts as a mathematical symbol.
func (s Scripts) Spell(token string) bool {
	if letters := []rune(strings.TrimSpace(token)); len(letters) == 1 && letters[0] >= 'Α' && letters[0] <= 'ω' {
		return true
	}
	for token != "" {
		if !utf8.FullRuneInString(token) {
			return s.completes(token)
		}
		r, n := utf8.DecodeRuneInString(token) // A stray byte is U+FFFD, which all scripts share.
		if !s.has(r) {
			return false
		}
		token = token[n:]
	}
	return true
}

// completes reports whether a character of the scripts begins with the given bytes.
func (s Scripts) completes(prefix string) bool {
	if utf8.FullRuneInString(prefix) {
		r, n := utf8.DecodeRuneInString(prefix)
		return n > 1 && s.has(r)
	}
	for next := byte(0x80); next < 0xC0; next++ {
		if s.completes(prefix + string([]byte{next})) {
			return true
		}
	}
	return false
}

// Foreign reports whether more than a tenth of the letters of a text belong to other scripts.
func (s Scripts) Foreign(text string) bool {
	letters, others := 0, 0
	for _, r := range text {
		if !unicode.IsLetter(r) {
			continue
		}
		letters++
		if !s.has(r) {
			others++
		}
	}
	return 10*others > letters
}
