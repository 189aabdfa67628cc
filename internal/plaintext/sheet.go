package plaintext

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// errCodePage is the error of a text that is neither in UTF-8 nor in UTF-16.
type errCodePage struct{ error }

// DecodeSheet is like [Decode] for tables that a spreadsheet saved. Excel writes these in the code
// page of its user's Windows, which the file does not name. DecodeSheet assumes the western
// European code page if the other Latin code pages give the same characters, as they do for curly
// quotes and German umlauts, or if the result has words of a western language.
func DecodeSheet(data []byte) ([]byte, error) {
	text, err := Decode(data)
	if errors.As(err, new(errCodePage)) {
		if western, ok := fromWindows(data); ok {
			return Decode(western)
		}
		err = fmt.Errorf("%w, or save it in Excel as CSV UTF-8", err)
	}
	return text, err
}

// latinPages are the code pages of Windows for Latin letters: of the west, of central Europe, of
// Turkey and of the Baltic countries.
var latinPages = []*charmap.Charmap{charmap.Windows1252, charmap.Windows1250, charmap.Windows1254, charmap.Windows1257}

// westernWords are frequent words of western languages. Each has a letter in whose place another
// code page has one that makes no word of it, and a letter in ASCII, which no word in Cyrillic has.
var westernWords = strings.Fields("très même être où après là déjà père più può già così città não são então você às três año años español señor niños mañana på så også når være før från också år")

// fromWindows converts a text from the western European code page of Windows to UTF-8. ok is false
// if the text may be in another code page, or if characters make no sense where they stand, as
// happens with text from another system.
func fromWindows(data []byte) (text []byte, ok bool) {
	text = make([]byte, 0, len(data)+len(data)/16)
	var last rune
	doubtful, known := 0, 0 // words with a letter on which code pages disagree; words in westernWords
	word, doubt := 0, false // start of the present word, and whether it has such a letter
	end := func() {
		if doubt {
			doubtful++
			if slices.Contains(westernWords, strings.ToLower(string(text[word:]))) {
				known++
			}
		}
	}
	for i, b := range data {
		r := latinPages[0].DecodeByte(b)
		if b >= utf8.RuneSelf && misplaced(last, r, next(data, i)) {
			return nil, false
		}
		if !unicode.IsLetter(r) {
			end()
			word, doubt = len(text)+utf8.RuneLen(r), false
		}
		if b >= utf8.RuneSelf && slices.ContainsFunc(latinPages[1:], func(page *charmap.Charmap) bool { return page.DecodeByte(b) != r }) {
			if doubt = true; !unicode.IsLetter(r) {
				doubtful, doubt = doubtful+1, false
			}
		}
		text, last = utf8.AppendRune(text, r), r
	}
	end()
	return text, doubtful <= mostDoubtful*known
}

// mostDoubtful is the maximum number of words in doubt for each that is known.
const mostDoubtful = 20

// next returns the ASCII character after data[i], 0 if there is none.
func next(data []byte, i int) rune {
	if i+1 < len(data) && data[i+1] < utf8.RuneSelf {
		return rune(data[i+1])
	}
	return 0
}

// misplaced reports whether a character cannot stand between two others. What is é in DOS is a low
// quote in Windows, and the dots … of a Mac are É.
func misplaced(before, r, after rune) bool {
	switch {
	case unicode.IsControl(r):
		return true
	case unicode.IsUpper(r):
		return unicode.IsLower(before)
	case unicode.Is(unicode.Ps, r): // the low quotes ‚ and „
		return unicode.IsLetter(before)
	case r != '’' && unicode.In(r, unicode.Pi, unicode.Pf): // other quotes
		return unicode.IsLetter(before) && unicode.IsLetter(after)
	}
	return false
}
