package level

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// typeLine reads a line of a list for llama-quantize --tensor-type-file: a regular expression, "="
// and a type of ggml for the tensors whose names it matches. As there, the first line counts that
// matches a name.
func (p *configParser) typeLine(number int, text string) error {
	at := strings.LastIndexByte(text, '=')
	pattern, kind := strings.TrimSpace(text[:at]), strings.ToLower(strings.TrimSpace(text[at+1:]))
	re, err := regexp.Compile(pattern)
	if err != nil {
		return fmt.Errorf("%q is not a regular expression for names of tensors: %w", short(pattern), err)
	}
	if slices.Contains([]string{"f32", "f16", "bf16"}, kind) {
		kind = Level{}.String()
	}
	matched := false
	for _, m := range p.config.Matrices() {
		if !re.MatchString(m.Tensor) {
			continue
		}
		matched = true
		if _, ok := p.seen[m.Name]; ok {
			continue
		}
		if err := p.line(number, m.Name+": "+kind); err != nil {
			return err
		}
	}
	if !matched {
		return fmt.Errorf("no matrix of the model has a GGUF tensor name that matches %s", short(pattern))
	}
	return nil
}
