package tokenizer

import (
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model/gguf"
)

// Most special tokens of Phi-3 swallow the white space after them. GGUF has no key for this, so
// llama.cpp applies it if general.name matches phi3Name (src/llama-vocab.cpp). It fails to load a
// file with such a name that lacks one of Phi-3's tokens.
var phi3Name = regexp.MustCompile(`(?i)(phi)-?3`)

// phi3Unstripped are the special tokens of Phi-3 that leave white space alone.
var phi3Unstripped = []string{"<unk>", "<s>", "<|endoftext|>"}

const keyName = "general.name"

// isPhi3 reports whether the added tokens treat white space like those of Phi-3.
func (j *tokenizerJSON) isPhi3() bool {
	has := func(text string, strips bool) bool {
		return slices.ContainsFunc(j.Added, func(a addedJSON) bool { return a.Content == text && a.RStrip == strips })
	}
	for _, text := range phi3Unstripped {
		if !has(text, false) {
			return false
		}
	}
	return has("</s>", true)
}

// stripsAfter reports whether a special token swallows the white space after it.
func (v *Vocabulary) stripsAfter(t Token) bool {
	return v.phi3 && !slices.Contains(phi3Unstripped, t.Text)
}

// RenameGGUF sets general.name, or removes it if name is empty. llama.cpp recognizes the tokenizer
// of Phi-3 by this key, so the name is adjusted where it would change how text is encoded.
func RenameGGUF(m *gguf.Metadata, name string) {
	setName(m, name, phi3Name.MatchString(m.String(keyName)))
}

func setName(m *gguf.Metadata, name string, phi3 bool) {
	if !phi3 {
		name = phi3Name.ReplaceAllString(name, "$1 3")
	} else if !phi3Name.MatchString(name) {
		name = strings.TrimSpace("Phi-3 " + name)
	}
	if name == "" {
		*m = slices.DeleteFunc(slices.Clone(*m), func(e gguf.Entry) bool { return e.Key == keyName })
		return
	}
	m.Set(keyName, name)
}
