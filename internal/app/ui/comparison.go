package ui

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
)

// PrintComparison prints the means over the seeds of each method, with their standard errors, and
// the baselines.
func (con *Console) PrintComparison(c report.Comparison) {
	marks := []int64{c.Budget / 8, c.Budget / 4, c.Budget / 2, c.Budget}
	head := []string{"METHOD", ">FIRST"}
	for _, m := range marks {
		head = append(head, ">"+Count(m))
	}
	kl := func(p report.SearchPoint) float64 { return p.KL.Value }
	methods := c.Methods()
	decimals := 4 // or as many as give the best answer three digits
	for _, seeds := range methods {
		if m, _ := seeds.Mean(c.Budget, kl); m.Value > 1e-9 {
			decimals = max(decimals, 2-int(math.Floor(math.Log10(m.Value))))
		}
	}
	var rows [][]string
	for _, seeds := range methods {
		text := func(m objective.Mean, decimals int) string {
			if len(seeds) == 1 {
				return fmt.Sprintf("%.*f", decimals, m.Value)
			}
			return m.Text(decimals)
		}
		last := func(of func(report.SearchPoint) float64) objective.Mean {
			m, _ := seeds.Mean(c.Budget, of)
			return m
		}
		first, _ := seeds.Mean(0, kl)
		row := []string{seeds.Name(), text(first, decimals)}
		for _, mark := range marks {
			cell := "-"
			if m, ok := seeds.Mean(mark, kl); ok {
				cell = text(m, decimals)
			}
			row = append(row, cell)
		}
		rows = append(rows, append(row, text(last(report.SearchPoint.Perplexity), 3),
			Count(int64(last(func(p report.SearchPoint) float64 { return float64(p.Tokens) }).Value)),
			fmt.Sprintf("%.0f s", last(func(p report.SearchPoint) float64 { return p.Seconds }).Value)))
	}
	for _, b := range c.Baselines {
		rows = append(rows, slices.Concat([]string{b.Name()}, make([]string, len(marks)), []string{fmt.Sprintf("%.*f", decimals, max(0, b.KL.Value)), fmt.Sprintf("%.3f", b.Perplexity())}))
	}
	Table(con.Stdout, append(head, ">PERPLEXITY", ">TOKENS", ">TIME"), rows)
	con.Printf("KL divergence from the original model on held-out text, in nats per token, " +
		"after each number of search tokens. PERPLEXITY is that of the final result.\n")
	if n := len(methods[0]); n > 1 {
		con.Printf("Means ± standard errors over %d seeds.\n", n)
	}
	for _, seeds := range methods {
		switch s := seeds[0]; {
		case s.Plan != "":
			con.Printf("%s is %s.\n", s.Method, s.Plan)
		case s.Method == jobs.MethodGuided:
			con.Printf("%s first estimates the KL cost of each level; the tokens and time for that are not counted.\n", s.Method)
		}
	}
}
