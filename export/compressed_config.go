package export

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/model"
)

// weightsJSON describes how the weights of a group are stored. Null fields are written as null.
type weightsJSON struct {
	Bits      int    `json:"num_bits"`
	Type      string `json:"type"`
	Symmetric bool   `json:"symmetric"`
	Strategy  string `json:"strategy"`
	Group     *int   `json:"group_size"`
	Dynamic   bool   `json:"dynamic"`
}

// weightsOf describes integers or floats in groups of columns; group 0: the whole row.
func weightsOf(bits, group int, symmetric, float bool) weightsJSON {
	w := weightsJSON{Bits: bits, Type: "int", Symmetric: symmetric, Strategy: "channel"}
	if float {
		w.Type = "float"
	}
	if group > 0 {
		w.Strategy, w.Group = "group", &group
	}
	return w
}

// groupJSON is an entry of config_groups.
type groupJSON struct {
	Targets []string     `json:"targets"`
	Format  string       `json:"format"`
	Weights weightsJSON  `json:"weights"`
	Inputs  *weightsJSON `json:"input_activations"`
	Outputs *weightsJSON `json:"output_activations"`
}

// quantizationConfig returns the quantization_config of config.json, or nil if no module is
// compressed and the cache neither.
func (e *hfExport) quantizationConfig() any {
	if len(e.schemes) == 0 && e.options.Cache == nil {
		return nil
	}
	if len(e.schemes) > 0 && e.schemes[0].format == formatFourBit {
		return e.fourBitConfig()
	}
	groups := ordered.Object{}
	for i, s := range e.schemes {
		groups.Set(fmt.Sprintf("group_%d", i), s.entry(e.targets(s)))
	}
	ignore := e.targets(uncompressed)
	if len(e.schemes) == 1 && len(ignore) == 0 {
		groups = ordered.Object{}
		groups.Set("group_0", e.schemes[0].entry([]string{"Linear"}))
	}
	q := ordered.Object{}
	q.Set("quant_method", "compressed-tensors")
	q.Set("format", e.result.Format)
	q.Set("quantization_status", "compressed")
	q.Set("config_groups", groups)
	q.Set("ignore", append(ignore, "lm_head"))
	q.Set("kv_cache_scheme", nil)
	if e.options.Cache != nil {
		q.Set("kv_cache_scheme", cacheScheme)
	}
	q.Set("global_compression_ratio", nil)
	return q
}

// entry returns the config_groups entry of a scheme.
func (s scheme) entry(targets []string) groupJSON {
	g := groupJSON{Targets: targets, Format: s.format, Weights: weightsOf(s.bits, s.group, s.symmetric, s.format == formatFloat)}
	if s.activations {
		g.Inputs = &weightsJSON{Bits: 8, Type: g.Weights.Type, Symmetric: true, Strategy: "token", Dynamic: true}
	}
	return g
}

// targets returns regular expressions that match the modules of a scheme, with the layers numbered
// as in the folder.
func (e *hfExport) targets(s scheme) []string {
	in := map[string]bool{}
	for _, m := range e.modules() {
		in[m.Name] = m.scheme == s
	}
	return moduleTargets(e.folder, func(module string) bool { return in[module] })
}

// moduleTargets returns regular expressions in the syntax of compressed-tensors that match the
// linear modules of a model that are in a set, and no others. They are matched from the start of a
// name.
func moduleTargets(c model.Config, in func(module string) bool) []string {
	var kinds []string              // names without their layer, in forward order: self_attn.q_proj
	layers := map[string][]string{} // numbers of the layers whose module of a kind is in the set
	for _, m := range whole(c).Modules() {
		kind := m.Name[strings.LastIndexByte(m.Part, '.')+1:]
		if _, ok := layers[kind]; !ok {
			kinds, layers[kind] = append(kinds, kind), nil
		}
		if in(m.Name) {
			layers[kind] = append(layers[kind], strconv.Itoa(m.Block))
		}
	}
	var parts []string            // sub-blocks and numbers of layers, each once, in order of first use
	ends := map[string][]string{} // ends of the names that share a part
	for _, kind := range kinds {
		numbers := layers[kind]
		if len(numbers) == 0 {
			continue
		}
		sub, end, _ := strings.Cut(kind, ".")
		key := sub + ` \d+`
		if len(numbers) < c.Layers {
			key = sub + " (" + strings.Join(numbers, "|") + ")"
		}
		if len(ends[key]) == 0 {
			parts = append(parts, key)
		}
		ends[key] = append(ends[key], end)
	}
	var out []string
	for _, key := range parts {
		sub, numbers, _ := strings.Cut(key, " ")
		out = append(out, fmt.Sprintf(`re:.*\.layers\.%s\.%s\.(%s)$`, numbers, sub, strings.Join(ends[key], "|")))
	}
	return out
}
