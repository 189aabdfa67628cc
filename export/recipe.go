package export

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// recipeLevel is a level in terms of llm-compressor's modifiers.
type recipeLevel struct {
	method   string // of the level
	weights  weightsJSON
	sparsity string // of sparsegpt and wanda
	mask     string
	inputs   bool // are rounded to 8 bits of the type of the weights
}

// quantizer is a modifier that rounds weights, a stage of a recipe.
type quantizer struct {
	stage, modifier, options string
	methods                  []string
}

var quantizers = []quantizer{
	{"gptq", "GPTQModifier", gptqOptions + "      actorder: null\n", []string{"gptq"}},
	{"actorder", "GPTQModifier", gptqOptions + "      actorder: static\n", []string{"actorder"}},
	{"quantization", "QuantizationModifier", "", []string{"rtn", "int8", "fp8"}},
}

// gptqOptions are the options of GPTQModifier and SparseGPTModifier.
const gptqOptions = "      block_size: 128\n      dampening_frac: 0.01\n"

// Recipe writes the levels of a candidate as a recipe for llm-compressor, which builds them again
// from the dense model and its own calibration text. Levels of gptq, actorder, rtn, int8 and fp8
// become config groups of a modifier, and each sparsegpt and wanda level a stage of its own. Dense
// modules are ignored.
//
// It returns an error for levels that llm-compressor has no modifier for: drops, widths, other
// methods, levels of the embedding or the head, and groups that do not divide a row.
//
// https://github.com/vllm-project/llm-compressor
func Recipe(c model.Config, assigned level.Assignment) ([]byte, error) {
	if c.Listed() {
		return nil, fmt.Errorf("export: %s can only be exported as GGUF: use --format gguf", c.Family())
	}
	cols := map[string]int{}
	for _, m := range c.Modules() {
		cols[m.Name] = m.Cols
	}
	levelOf := map[string]string{} // by unit; "" for those that are dense
	levels := map[string]recipeLevel{}
	for _, unit := range slices.Sorted(maps.Keys(assigned)) {
		l, err := newRecipeLevel(assigned[unit])
		name := assigned[unit].String()
		switch {
		case err != nil:
			return nil, fmt.Errorf("export: level %s of %s: %w", name, unit, err)
		case cols[unit] == 0:
			return nil, fmt.Errorf("export: level %s of %s: a recipe can only have linear modules of layers", name, unit)
		case l.weights.Group != nil && cols[unit]%*l.weights.Group != 0:
			return nil, fmt.Errorf("export: level %s of %s: groups of %d do not divide its %d columns, as llm-compressor requires", name, unit, *l.weights.Group, cols[unit])
		}
		levels[name], levelOf[unit] = l, name
	}
	targets := func(level string) []string {
		return moduleTargets(c, func(module string) bool { return levelOf[module] == level })
	}
	var b bytes.Buffer
	names := slices.Sorted(maps.Keys(levels))
	sparse := 0
	for _, name := range names {
		if l := levels[name]; l.sparsity != "" {
			sparse++
			modifier, options := "SparseGPTModifier", gptqOptions
			if l.method == "wanda" {
				modifier, options = "WandaPruningModifier", ""
			}
			fmt.Fprintf(&b, "sparse_%d_stage:\n  sparse_modifiers:\n    %s:\n      sparsity: %s\n      mask_structure: '%s'\n%s", sparse, modifier, l.sparsity, l.mask, options)
			list(&b, "      ", "targets", targets(name))
		}
	}
	for _, q := range quantizers {
		group := 0
		for _, name := range names {
			l := levels[name]
			if !slices.Contains(q.methods, l.method) {
				continue
			}
			if group == 0 {
				fmt.Fprintf(&b, "%s_stage:\n  %s_modifiers:\n    %s:\n%s", q.stage, q.stage, q.modifier, q.options)
				list(&b, "      ", "ignore", append(targets(""), "lm_head"))
				b.WriteString("      config_groups:\n")
			}
			fmt.Fprintf(&b, "        group_%d:\n", group)
			list(&b, "          ", "targets", targets(name))
			size := "null"
			if l.weights.Group != nil {
				size = strconv.Itoa(*l.weights.Group)
			}
			fmt.Fprintf(&b, "          weights: {num_bits: %d, type: %s, symmetric: %t, strategy: %s, group_size: %s, dynamic: false}\n",
				l.weights.Bits, l.weights.Type, l.weights.Symmetric, l.weights.Strategy, size)
			if l.inputs {
				fmt.Fprintf(&b, "          input_activations: {num_bits: 8, type: %s, symmetric: true, strategy: token, dynamic: true}\n", l.weights.Type)
			}
			group++
		}
	}
	if b.Len() == 0 {
		return nil, fmt.Errorf("export: every level is dense: there is nothing for a recipe to do")
	}
	return b.Bytes(), nil
}

// list writes a YAML list of strings, which must not contain single quotes.
func list(b *bytes.Buffer, indent, key string, values []string) {
	fmt.Fprintf(b, "%s%s:\n", indent, key)
	for _, v := range values {
		fmt.Fprintf(b, "%s  - '%s'\n", indent, v)
	}
}

// newRecipeLevel converts a level to llm-compressor's terms.
func newRecipeLevel(l level.Level) (recipeLevel, error) {
	layout, integers := l.Integers()
	w := weightsOf(layout.Bits, layout.Group, layout.Symmetric, l.FP8())
	out := recipeLevel{method: l.Method().Name, weights: w, inputs: l.RoundsInputs()}
	switch {
	case l.Narrower():
	case integers && slices.ContainsFunc(quantizers, func(q quantizer) bool { return slices.Contains(q.methods, out.method) }):
		return out, nil
	case (out.method == "sparsegpt" || out.method == "wanda") && l.Pruned():
		_, out.sparsity, _ = strings.Cut(l.String(), "-")
		out.mask = "0:0"
		if keep, of, ok := l.Pattern(); ok {
			out.mask, out.sparsity = out.sparsity, strconv.FormatFloat(1-float64(keep)/float64(of), 'g', -1, 64)
		}
		return out, nil
	}
	return recipeLevel{}, fmt.Errorf("llm-compressor has no modifier for it (only for gptq, actorder, rtn, int8, fp8, sparsegpt and wanda)")
}
