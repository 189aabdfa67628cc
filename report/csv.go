package report

import (
	"cmp"
	"encoding/csv"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/objective"
)

// record is a row of a table by the names of its columns. Those that it lacks are empty.
type record map[string]string

// columns returns the names of the columns. Scripts count on their places, so new ones come last.
func columns() []string {
	head := []string{"run", "text", "step", "model", "bytes", "bits_per_weight"}
	for _, o := range objective.List() {
		head = append(head, o.Name, o.Name+"_err")
	}
	return append(head, "ppl", "ppl_err", "method", "seed", "generation", "tokens", "kind", "name", "survivor", "sparsity")
}

// numberPrefix begins the columns of a task's or a command's numbers, whose names may be any.
const numberPrefix = "fitness."

// with adds such numbers to the record.
func (r record) with(numbers objective.Numbers) record {
	for name, v := range numbers {
		r[numberPrefix+name] = number(v)
	}
	return r
}

// setMean fills in the column of a mean, and that of its standard error if it has one.
func (r record) setMean(name string, m objective.Mean) {
	r[name] = number(m.Value)
	if m.HasError() {
		r[name+"_err"] = number(m.Error)
	}
}

func writeRecords(w io.Writer, records []record) error {
	head, own := columns(), record{}
	for _, r := range records {
		maps.Copy(own, r)
	}
	maps.DeleteFunc(own, func(name, _ string) bool { return !strings.HasPrefix(name, numberPrefix) })
	head = append(head, slices.Sorted(maps.Keys(own))...)
	rows := [][]string{head}
	for _, r := range records {
		row := make([]string, len(head))
		for i, name := range head {
			row[i] = r[name]
		}
		rows = append(rows, row)
	}
	return csv.NewWriter(w).WriteAll(rows)
}

func number(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

func integer[T int | int64](n T) string { return strconv.FormatInt(int64(n), 10) }

// perplexity returns the perplexity of a mean NLL in nats per token, with its standard error to
// first order.
func perplexity(nll objective.Mean) objective.Mean {
	return objective.Mean{Value: math.Exp(nll.Value), Error: math.Exp(nll.Value) * nll.Error}
}

// heldOutRecord returns the row of a model with scores on held-out text.
func heldOutRecord(kind, id string, bytes int64, bits float64, scores objective.Scores[objective.Mean]) record {
	r := record{"text": "held-out", "kind": kind, "model": id, "bytes": integer(bytes), "bits_per_weight": number(bits)}
	r.setMean("ppl", perplexity(scores.NLL))
	for _, o := range objective.List() {
		r.setMean(o.Name, *scores.Of(o))
	}
	return r
}

// WriteCSV writes all evaluations of runs as comma-separated values with a header: trials of the
// search in its order, then the models of the report, then the original. A baseline of several
// kinds has a row for each. Scores are in nats per token; what was not measured is empty.
// docs/guides/figures.md describes the columns.
func WriteCSV(w io.Writer, runs []Run) error {
	var all []record
	for _, run := range runs {
		var list []record
		for _, t := range run.Trials {
			list = append(list, t.record().with(*cmp.Or(t.Numbers, new(objective.Numbers))))
		}
		for _, m := range run.Models {
			if !m.Searched || len(run.Trials) == 0 { // else its evaluation is above
				list = append(list, m.records(run)...)
			}
		}
		if run.Original != nil {
			list = append(list, heldOutRecord(KindOriginal, KindOriginal, run.DenseBytes, 16, *run.Original).with(run.OriginalNumbers))
		}
		for _, r := range list {
			r["run"], r["method"], r["seed"] = run.ID, run.Method, strconv.FormatUint(run.Seed, 10)
		}
		all = append(all, list...)
	}
	return writeRecords(w, all)
}

func (t Trial) record() record {
	r := record{"text": "search", "kind": "candidate", "step": integer(t.Step), "model": t.ID, "bytes": integer(t.Bytes), "bits_per_weight": number(t.Bits), "tokens": integer(t.Spent)}
	for _, o := range objective.List() {
		if v := *t.Of(o); v != nil {
			r[o.Name] = number(*v)
		}
	}
	if t.NLL != nil {
		r["ppl"] = number(math.Exp(*t.NLL))
	}
	if s := t.Selection; s != nil {
		r["generation"], r["survivor"] = integer(s.Generation), strconv.FormatBool(s.Survivor)
	}
	return r
}

// records returns a row for each kind of a model of the run.
func (m Model) records(run Run) (list []record) {
	kinds := m.Kinds
	switch {
	case kinds != nil:
	case m.Answer:
		kinds = []string{"answer"}
	case m.Parent != "":
		kinds = []string{"healed"}
	default:
		kinds = []string{"front"}
	}
	for _, kind := range kinds {
		r := heldOutRecord(kind, m.ID, m.Bytes, m.Bits, m.Scores).with(m.Numbers)
		if r["name"] = m.Name; slices.Contains(m.Presets, kind) {
			r["kind"], r["name"] = "preset", kind
		}
		if m.Searched {
			r["text"] = "search"
		}
		if m.Kinds == nil {
			r["tokens"] = integer(run.Tokens)
		}
		if run.Sparse && m.Levels != nil {
			r["sparsity"] = number(m.Sparsity)
		}
		list = append(list, r)
	}
	return list
}
