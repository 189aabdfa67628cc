package model

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// inputsJSON is how the inputs of a group of modules are rounded at run time.
type inputsJSON struct {
	Bits     int             `json:"num_bits"`
	Type     string          `json:"type"`
	Strategy string          `json:"strategy"`
	Dynamic  json.RawMessage `json:"dynamic"` // a word in some schemes
}

// format returns the format of [Checkpoint.RoundedInputs], or "" if there is none for it.
func (i *inputsJSON) format() string {
	switch {
	case i == nil || i.Bits != 8 || i.Strategy != "token" || string(i.Dynamic) != "true":
		return ""
	case i.Type == "float":
		return "fp8"
	}
	return "int8"
}

// RoundedInputs returns the format, int8 or fp8, to which the model's runtime rounds the inputs of a
// linear module, each token with a scale of its own; "" if it does not. Scales that are stored with
// the model are ignored.
func (c *Checkpoint) RoundedInputs(module string) string {
	rows, _ := c.config.rowsOf(WeightOf(module))
	for _, r := range rows {
		name := strings.Replace(r.checkpoint, "*", "0", 1)
		if format, ok := c.inputs[strings.TrimSuffix(name, weightSuffix)]; ok {
			return format
		}
	}
	return c.inputs[module]
}

// findInputs finds the formats of the inputs of compressed modules, if any are rounded. Groups name
// their modules, match them by a regular expression after "re:", or have all that no other group has.
func (c *Checkpoint) findInputs(q *quantizationJSON) error {
	type target struct {
		module  string
		pattern *regexp.Regexp
		format  string
	}
	var targets []target
	rest := ""
	if !slices.ContainsFunc(slices.Collect(maps.Values(q.Groups)), func(g quantGroupJSON) bool { return g.Inputs.format() != "" }) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(q.Groups)) {
		g := q.Groups[name]
		format := g.Inputs.format()
		for _, t := range g.Targets {
			pattern, ok := strings.CutPrefix(t, "re:")
			switch {
			case ok:
				re, err := regexp.Compile("^(?:" + pattern + ")")
				if err != nil {
					return fault.Unsupported("target %q of quantization group %s: %v", t, name, err)
				}
				targets = append(targets, target{pattern: re, format: format})
			case strings.Contains(t, "."):
				targets = append(targets, target{module: t, format: format})
			default: // a class such as Linear
				rest = format
			}
		}
	}
	c.inputs = map[string]string{}
	for name, t := range c.tensors {
		module, ok := strings.CutSuffix(name, ".weight")
		if !ok || t.compressed == nil {
			continue
		}
		c.inputs[module] = rest
		for _, t := range targets {
			if t.module == module || t.pattern != nil && t.pattern.MatchString(module) {
				c.inputs[module] = t.format
				break
			}
		}
	}
	return nil
}
