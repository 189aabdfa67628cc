package ui

import (
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/objective"
)

// PrintNumbers prints what a task or a command has measured of the models of a front, and the
// candidates on which it has failed. It prints nothing if the search went by a text.
func (con *Console) PrintNumbers(f front.Front) {
	if f.Fitness.OnText() {
		return
	}
	numbers := func(m *front.Measured) objective.Numbers {
		if m == nil {
			return nil
		}
		return m.Numbers
	}
	name, others := f.Fitness.Name(), objective.Numbers{}
	for _, p := range f.Points {
		maps.Copy(others, numbers(p.HeldOut))
	}
	delete(others, name)
	held := append([]string{name}, slices.Sorted(maps.Keys(others))...)
	var rows [][]string
	add := func(label string, bytes int64, searched, heldOut *front.Measured) {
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
	con.Printf("The search went by %s, of which %s is better. Its own numbers flatter its answer (*).\n", name, better)
	for _, why := range f.Failures {
		con.Printf("failed  %s\n", why)
	}
	if f.Failed > len(f.Failures) {
		con.Printf("failed  %d evaluations in all: see evaluations.jsonl in the run's folder\n", f.Failed)
	}
	con.Printf("\n")
}
