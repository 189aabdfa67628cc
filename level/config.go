package level

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/model"
)

// Aliases returns the name of a level for which an integer stands in EvoPress's files, as declared
// by a bank. If it is nil, integer levels are errors.
type Aliases func(unit string, number int) (level string, ok bool)

// ParseConfig reads a config file: a "module: level" line for each unit of the model that is not
// dense, with blank lines and # comments. A matrix may also have the name of its tensor in GGUF
// files. It also reads EvoPress's files: integer levels, which aliases resolves, and drop files,
// which have a line "none", "attn", "mlp" or "attn+mlp" for each block. Lists for llama-quantize
// --tensor-type-file, with lines "regular expression=type", are read too.
//
// Errors name the file and the line.
func ParseConfig(name string, data []byte, c model.Config, aliases Aliases) (Assignment, error) {
	p := configParser{config: c, aliases: aliases, seen: map[string]int{}, known: map[string]model.Module{}, tensors: map[string]string{}, out: Assignment{}}
	for _, m := range c.Matrices() {
		p.known[m.Name] = m
		p.tensors[m.Tensor], p.tensors[strings.TrimSuffix(m.Tensor, ".weight")] = m.Name, m.Name
		if m.Last() {
			p.known[m.Part] = m
		}
	}
	data, err := plaintext.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	line := 0
	for text := range strings.Lines(string(plaintext.Blank(data, plaintext.Fence))) {
		line++
		text, _, _ = strings.Cut(text, "#")
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		if err := p.line(line, text); err != nil {
			if kind := otherThanLevels(data); len(p.seen)+p.dropLines == 0 && kind != "" {
				return nil, fmt.Errorf("%s is not a file of levels, with a line \"module: level\" for each, but %s", name, kind)
			}
			return nil, fmt.Errorf("%s:%d: %w", name, line, err)
		}
	}
	units := slices.SortedFunc(maps.Keys(p.out), func(a, b string) int { return p.seen[a] - p.seen[b] })
	for _, unit := range units {
		if err := p.fits(unit); err != nil {
			return nil, fmt.Errorf("%s:%d: %s: %w", name, p.seen[unit], unit, err)
		}
	}
	if p.dropLines > 0 && p.dropLines != c.Layers && p.dropLines != c.Layers-c.MTPLayers {
		return nil, fmt.Errorf("%s: %d lines of dropped sub-blocks for a model of %d blocks", name, p.dropLines, c.Layers)
	}
	return p.out, nil
}

// otherThanLevels says what a file seems to be whose first line has no level, "" if it may be
// misspelt.
func otherThanLevels(data []byte) string {
	text := strings.TrimSpace(string(data[:min(len(data), 1<<16)]))
	first, _, _ := strings.Cut(text, "\n")
	_, after, yaml := strings.Cut(first, ":")
	switch {
	case strings.HasPrefix(text, "{"), strings.HasPrefix(text, "["):
		return "JSON"
	case jobLine.MatchString(text):
		return "a job file, which run and finetune take with -f"
	case len(first) > 200 || !yaml && strings.Count(first, " ") > 3 || strings.Count(after, " ") > 6:
		return "a text"
	}
	return ""
}

// jobLine matches a line that every job file has.
var jobLine = regexp.MustCompile(`(?m)^(model|text|target|size|space): `)

// short returns the beginning of a text for an error.
func short(text string) string {
	if runes := []rune(text); len(runes) > 80 {
		return string(runes[:80]) + "…"
	}
	return text
}

// configParser is the state of reading a config file.
type configParser struct {
	config    model.Config
	aliases   Aliases
	known     map[string]model.Module // unit → module; of a sub-block a last one
	tensors   map[string]string       // tensor in GGUF files, with or without ".weight" → unit
	seen      map[string]int          // unit → line
	dropLines int
	out       Assignment
}

// line reads a line that is not blank.
func (p *configParser) line(number int, text string) error {
	if strings.Contains(text, "=") {
		return p.typeLine(number, text)
	}
	unit, level, ok := strings.Cut(text, ":")
	if !ok {
		return p.dropLine(text)
	}
	if p.dropLines > 0 {
		return fmt.Errorf("%q in a file of dropped sub-blocks", short(text))
	}
	unit, level = strings.TrimSpace(unit), strings.TrimSpace(level)
	if named, ok := p.tensors[unit]; ok {
		unit = named
	}
	if _, known := p.known[unit]; !known {
		if strings.Contains(unit, "*") {
			return fmt.Errorf("the model has no module or sub-block %q: to match several, write PATTERN=TYPE, such as attn_q=q4_K", short(unit))
		}
		return fmt.Errorf("the model has no module or sub-block %q", short(unit))
	}
	if first, ok := p.seen[unit]; ok {
		return fmt.Errorf("%s has a level already, on line %d", unit, first)
	}
	p.seen[unit] = number
	if n, err := strconv.Atoi(level); err == nil {
		if p.aliases == nil {
			return fmt.Errorf("integer level %d needs a bank that declares what it stands for: give --bank", n)
		}
		name, ok := p.aliases(unit, n)
		if !ok {
			return fmt.Errorf("the bank declares no level %d of %s: import EvoPress's database with paretopress bank import", n, unit)
		}
		level = name
	}
	if len(level) > 1<<8 {
		return fmt.Errorf("%q is not a level", short(level))
	}
	l, err := Parse(level)
	if err != nil {
		return err
	}
	plain, m := l.Dense() || l == Drop, p.known[unit]
	subBlock, outside := unit == m.Part, !model.IsInBlock(unit)
	switch {
	case subBlock && m.Role.Sub() == model.MLP && !plain && (l.channels == 0 || l.Stored()):
		return fmt.Errorf("sub-block %s can be dense or drop, or have a width as in width-1024, not %s", unit, level)
	case subBlock && m.Role.Sub() == model.Attention && !plain && (l.groups == 0 || l.Stored()):
		return fmt.Errorf("sub-block %s can be dense or drop, or have fewer KV heads as in groups-2, not %s", unit, level)
	case l.Narrower() && !outside && !p.narrows(unit):
		return fmt.Errorf("%s cannot be %s: its heads and channels cannot be pruned individually; "+
			"only MLPs without experts, and attention that shares no keys, can be narrower", unit, level)
	case l.Narrower() && !subBlock:
		return fmt.Errorf("%s cannot be %s: width levels apply to an MLP, such as %s, and groups levels apply to attention", unit, level, p.config.SubBlock(0, model.MLP))
	case outside && l == Drop:
		return fmt.Errorf("%s cannot be dropped", unit)
	case outside && l.RoundsInputs():
		return fmt.Errorf("%s cannot be %s: only modules inside layers can have 8-bit activations", unit, level)
	}
	if !l.Dense() {
		p.out[unit] = l
	}
	return nil
}

// narrows reports whether a unit is, or belongs to, a branch that can be narrower.
func (p *configParser) narrows(unit string) bool {
	br, ok := p.config.Branch(unit)
	return ok && p.config.CanNarrow(br)
}

// fits returns an error if the level of a unit is not possible together with the others.
func (p *configParser) fits(unit string) error {
	l, m := p.out[unit], p.known[unit]
	if unit == m.Part { // a sub-block
		portions := "KV heads"
		if m.Role.Sub() == model.MLP {
			portions = "channels"
		}
		if n := p.config.Portions(m.Block, m.Role.Sub()); l.Kept() > n {
			return fmt.Errorf("it has %d %s, fewer than %v keeps", n, portions, l)
		}
		return nil
	}
	if p.out[m.Part].Narrower() && l.Stored() && p.narrows(unit) {
		l = l.Narrow(p.out[m.Part])
		if l.Calibrated() {
			return ErrCalibratedWidth(l)
		}
	}
	return l.Fits(l.Shape(p.config, m))
}

// ErrCalibratedWidth returns the error for a level that combines a width or groups with a method
// that needs calibration on the inputs of the whole sub-block.
func ErrCalibratedWidth(l Level) error {
	return fmt.Errorf("level %v: calibrated levels need the whole sub-block, so width "+
		"and groups can only be combined with levels that need no calibration", l)
}

// dropLine reads a line of an EvoPress drop file.
func (p *configParser) dropLine(text string) error {
	if len(p.seen) > 0 {
		return fmt.Errorf("%q, want module: level", short(text))
	}
	if !slices.Contains([]string{"none", "attn", "mlp", "attn+mlp"}, text) {
		return fmt.Errorf("%q, want module: level, or none, attn, mlp or attn+mlp in a drop file", short(text))
	}
	block := p.dropLines
	if p.dropLines++; block >= p.config.Layers {
		return nil // too many lines are reported at the end
	}
	if strings.HasPrefix(text, "attn") && p.config.Has(block, model.Attention) {
		p.out[p.config.SubBlock(block, model.Attention)] = Drop
	}
	if strings.HasSuffix(text, "mlp") && p.config.Has(block, model.MLP) {
		p.out[p.config.SubBlock(block, model.MLP)] = Drop
	}
	return nil
}
