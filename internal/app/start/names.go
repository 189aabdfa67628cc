package start

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// The longest names that Ollama takes for a model or a tag, and the Hub for a repository.
const (
	maxOllamaName = 80
	maxHubName    = 96
)

var (
	accented     = regexp.MustCompile(`([A-Za-z])\pM+`)
	otherLetter  = regexp.MustCompile(`[^\PL[:ascii:]]`)
	notInName    = regexp.MustCompile(`[^A-Za-z0-9._-]+`)
	doubledSign  = regexp.MustCompile(`(-)-+|(\.)\.+`)
	latinLetters = strings.NewReplacer("ß", "ss", "æ", "ae", "Æ", "Ae", "ø", "o", "Ø", "O", "ł", "l", "Ł", "L",
		"đ", "d", "Đ", "D", "ı", "i", "œ", "oe", "Œ", "Oe")
)

// asciiName returns a name of at most limit ASCII characters. A long name keeps its end, which has
// the size. Accents are dropped. Letters of other scripts are replaced by a digest of the name, so
// that two models do not get the same one.
func asciiName(name string, limit int) string {
	name = accented.ReplaceAllString(latinLetters.Replace(norm.NFKD.String(name)), "$1")
	plain := strings.Trim(notInName.ReplaceAllString(name, "-"), "._-")
	prefix := ""
	if otherLetter.MatchString(name) {
		sum := sha256.Sum256([]byte(name))
		prefix, plain = fmt.Sprintf("model-%x-", sum[:3]), doubledSign.ReplaceAllString(plain, "$1$2")
	}
	plain = plain[max(0, len(prefix)+len(plain)-limit):]
	return cmp.Or(strings.TrimSuffix(prefix+strings.TrimLeft(plain, "._-"), "-"), "model")
}

// OllamaName returns a name as Ollama takes it for a model or a tag.
func OllamaName(name string) string { return strings.ToLower(asciiName(name, maxOllamaName)) }

// HubName returns a name as the Hugging Face Hub takes it for a repository.
func HubName(name string) string {
	return doubledSign.ReplaceAllString(asciiName(name, maxHubName), "$1$2")
}
