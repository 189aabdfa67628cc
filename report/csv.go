package report

import (
	"encoding/csv"
	"io"
	"strconv"

	"github.com/paretopress/paretopress/objective"
)

// WriteCSV writes all evaluations of runs as comma-separated values with a header: trials of the
// search in its order, then the models of the report. Scores are in nats per token; what was not
// measured is empty.
func WriteCSV(w io.Writer, runs []Run) error {
	head := []string{"run", "text", "step", "model", "bytes", "bits_per_weight"}
	for _, o := range objective.List() {
		head = append(head, o.Name, o.Name+"_err")
	}
	c := csv.NewWriter(w)
	c.Write(head) // the writer keeps its first error
	number := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
	for _, run := range runs {
		for _, t := range run.Trials {
			row := []string{run.ID, "search", strconv.Itoa(t.Step), t.ID, strconv.FormatInt(t.Bytes, 10), number(t.Bits)}
			for _, o := range objective.List() {
				score := ""
				if v := *t.Of(o); v != nil {
					score = number(*v)
				}
				row = append(row, score, "")
			}
			c.Write(row)
		}
		for _, m := range run.Models {
			if m.Searched { // its evaluation is above
				continue
			}
			row := []string{run.ID, "held-out", "", m.ID, strconv.FormatInt(m.Bytes, 10), number(m.Bits)}
			for _, o := range objective.List() {
				row = append(row, number(m.Of(o).Value), number(m.Of(o).Error))
			}
			c.Write(row)
		}
	}
	c.Flush()
	return c.Error()
}
