package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// methodName returns the name of a method in legends. A search that departs from the method's paper
// says so, or a figure would pass it off as the published one.
func methodName(method string, variant bool) string {
	if variant {
		return method + " (variant)"
	}
	return method
}

// subject says what was compressed, and how far.
func subject(model, target string) string {
	if target == "" {
		return model
	}
	return model + " at " + target
}

// distinct returns what of says of the runs, each text once and none that is empty.
func distinct(runs []Run, of func(Run) string) (list []string) {
	for _, r := range runs {
		if s := of(r); s != "" && !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// titleOf returns the title of a page or a figure: the models with their targets and, for several
// runs, the methods.
func titleOf(runs []Run) string {
	title := strings.Join(distinct(runs, func(r Run) string { return subject(r.Model, r.Target) }), ", ")
	if methods := distinct(runs, func(r Run) string { return methodName(r.Method, r.Variant) }); len(runs) > 1 && len(methods) > 0 {
		title += ": " + strings.Join(methods, ", ")
	}
	return title
}

// namesOf returns the name of each run in legends: its method, with the model, the target and the
// seed if the runs differ in those, and with its id if nothing else tells it from another.
func namesOf(runs []Run) []string {
	if len(runs) == 1 {
		return []string{"paretopress"}
	}
	names := make([]string, len(runs))
	for i, r := range runs {
		names[i] = methodName(r.Method, r.Variant)
	}
	add := func(i int, s string) { names[i] = strings.TrimPrefix(names[i]+", "+s, ", ") }
	for _, of := range []func(Run) string{
		func(r Run) string { return r.Model },
		func(r Run) string { return cmp.Or(r.Target, "all sizes") },
		func(r Run) string { return fmt.Sprint("seed ", r.Seed) },
	} {
		if len(distinct(runs, of)) > 1 {
			for i, r := range runs {
				add(i, of(r))
			}
		}
	}
	short := slices.Clone(names)
	for i, name := range short {
		if slices.Contains(short[:i], name) || slices.Contains(short[i+1:], name) {
			add(i, runs[i].ID)
		}
	}
	return names
}

// Kinds of baselines that figures treat apart from the others.
const (
	kindUniform = "uniform"
	kindLevel   = "level"
)

// baselineName returns the name of a baseline in figures, given its kinds.
func baselineName(kinds []string) string {
	var names []string
	for _, kind := range kinds {
		switch {
		case kind == "owl":
			names = append(names, "OWL")
		case kind == "random":
			names = append(names, "random levels")
		case kind != kindLevel:
			names = append(names, kind)
		}
	}
	return cmp.Or(strings.Join(names, " = "), "one level")
}

// label returns the name of a baseline or of another's file in figures, and "" for a run's own model.
func (m Model) label() string {
	switch {
	case m.Name != "" || m.Kinds == nil:
		return m.Name
	case len(m.Presets) > 0:
		return m.Presets[0]
	}
	return baselineName(m.Kinds)
}
