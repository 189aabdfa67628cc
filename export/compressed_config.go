package export

import (
	"fmt"
	"regexp"
	"slices"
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
	ignore := append(e.targets(uncompressed), e.smallMatrices()...)
	if e.out.MTPLayers > 0 {
		ignore = append(ignore, `re:.*mtp\..*`)
	}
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

// smallMatrices returns the checkpoint's names of the linear modules that have no levels, such as
// routers.
func (e *hfExport) smallMatrices() (names []string) {
	for _, s := range e.stored {
		small := s.Sources == nil || e.tensors[s.Sources[0]].Name == ""
		if small && len(s.Shape) == 2 {
			names = append(names, moduleName(s))
		}
	}
	return names
}

// targets returns regular expressions that match the modules of a scheme, with the layers numbered
// as in the checkpoint.
func (e *hfExport) targets(s scheme) []string {
	return moduleTargets(e.out, func(module string) bool { return e.tensor(module).scheme == s })
}

// storedModule splits the name of a stored matrix into its list of layers, the modules between the
// layer and the matrix, and its own name.
var storedModule = regexp.MustCompile(`(\w+)\.\d+\.(.*\.)?(\w+)\.weight$`)

// modulePattern is a regular expression for a kind of module, in the parts of storedModule.
type modulePattern struct{ list, parent, name string }

// patternOf returns the pattern for a stored part of a module. It also matches the other names by
// which versions of vLLM look the module up.
func patternOf(c model.Config, m model.Module, stored string) modulePattern {
	parts := storedModule.FindStringSubmatch(stored)
	p := modulePattern{parts[1], regexp.QuoteMeta(parts[2]), parts[3]}
	switch {
	case m.Count > 1:
		p.parent = `(\w+\.)?experts\.\d+\.`
		if !strings.HasSuffix(p.name, "_proj") { // Mixtral
			p.name += "|" + string(m.Role)
		}
	case m.Role == model.K && c.KeysAreValues && c.Window(m.Block) == 0:
		p.name += "|v_proj"
	case m.Role == model.OutputGate && p.name == "gate_proj":
		p.name += "|output_gate_proj"
	}
	return p
}

// moduleTargets returns regular expressions in the syntax of compressed-tensors that match the
// linear modules of a model that are in a set, and no others. They are matched from the start of a
// name.
func moduleTargets(c model.Config, in func(module string) bool) []string {
	stored := map[string][]string{}
	for _, s := range c.CheckpointTensors(true) {
		if !strings.Contains(s.Name, ".experts.") || strings.Contains(s.Name, ".experts.0.") {
			stored[s.Sources[0]] = append(stored[s.Sources[0]], s.Name)
		}
	}
	var kinds []modulePattern              // in forward order
	layers := map[modulePattern][]string{} // whose module of a kind is in the set
	for _, m := range c.BranchModules() {
		for _, name := range stored[model.WeightOf(m.Name)] {
			kind := patternOf(c, m, name)
			if !slices.Contains(kinds, kind) {
				kinds = append(kinds, kind)
			}
			if in(m.Name) {
				layers[kind] = append(layers[kind], strconv.Itoa(m.Block))
			}
		}
	}
	kinds = slices.DeleteFunc(kinds, func(kind modulePattern) bool { return layers[kind] == nil })
	return joinPatterns(kinds, layers, c.Layers)
}

// joinPatterns returns one regular expression for the kinds that share their parent and their layers.
func joinPatterns(kinds []modulePattern, layers map[modulePattern][]string, total int) (targets []string) {
	names := map[string][]string{}
	for _, kind := range kinds {
		numbers := `\d+`
		if len(layers[kind]) < total {
			numbers = "(" + strings.Join(layers[kind], "|") + ")"
		}
		prefix := fmt.Sprintf(`re:.*\.%s\.%s\.%s`, kind.list, numbers, kind.parent)
		if names[prefix] == nil {
			targets = append(targets, prefix)
		}
		names[prefix] = append(names[prefix], kind.name)
	}
	for i, prefix := range targets {
		targets[i] += "(" + strings.Join(names[prefix], "|") + ")$"
	}
	return targets
}
