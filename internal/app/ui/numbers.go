package ui

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/objective"
)

// PrintNumbers prints what a task or a command has measured of the models of a front, and the
// candidates on which it has failed; of a search by NLL the perplexities, and nothing of one by KL.
func (con *Console) PrintNumbers(f front.Front) {
	if f.Fitness == "" {
		return
	}
	name, others := f.Fitness.Name(), objective.Numbers{}
	if f.Fitness.OnText() {
		name = "perplexity"
	}
	numbers := func(m *front.Measured) objective.Numbers {
		switch {
		case m == nil:
			return nil
		case f.Fitness.OnText():
			return objective.Numbers{name: math.Exp(m.NLL.Value)}
		}
		return m.Numbers
	}
	for _, p := range f.Points {
		maps.Copy(others, numbers(p.HeldOut))
	}
	delete(others, name)
	held := append([]string{name}, slices.Sorted(maps.Keys(others))...)
	var rows [][]string
	add := func(label string, bytes int64, searched, heldOut *front.Measured) {
		if searched == nil && heldOut == nil {
			return
		}
		row := []string{label, Megabytes(bytes), numbers(searched).Text(name)}
		for _, n := range held {
			row = append(row, numbers(heldOut).Text(n))
		}
		rows = append(rows, row)
	}
	for _, p := range f.Points {
		if p.HeldOut != nil || p.Answer {
			add(marked(f, p.ID), p.Bytes, p.Search, p.HeldOut)
		}
	}
	for _, b := range f.Baselines {
		add(b.ID+" "+strings.Join(b.Kinds, ", "), b.Bytes, b.Search, b.HeldOut)
	}
	add(f.DenseName(), f.DenseBytes, nil, f.Dense)
	head := []string{"MODEL", ">SIZE", ">" + name + " IN THE SEARCH", ">HELD OUT"}
	for _, n := range held[1:] {
		head = append(head, ">"+n)
	}
	con.Printf("\n")
	Table(con.Stdout, head, rows)
	better := "lower"
	if f.Fitness.Max() {
		better = "higher"
	}
	con.Printf("The search optimized %s (%s is better). For the models that it selected (*), "+
		"the scores from the search are optimistic.\n", name, better)
	for _, why := range f.Failures {
		con.Printf("failed  %s\n", why)
	}
	if f.Failed > len(f.Failures) {
		con.Printf("failed  %d evaluations in all: see evaluations.jsonl in the run directory\n", f.Failed)
	}
	con.Printf("\n")
}
