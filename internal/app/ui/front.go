package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// PrintMeasured prints the scores on held-out text before a training and, if it has ended, after
// it. size is the size of the model before, in bytes.
func (con *Console) PrintMeasured(size int64, before payload.HeldOutLoss, after *payload.FinishFinetuneResult) {
	cells := func(name string, size int64, m payload.HeldOutLoss) []string {
		kl, nll := objective.Mean{Value: m.KL, Error: m.KLError}, objective.Mean{Value: m.NLL, Error: m.NLLError}
		return []string{name, Megabytes(size), kl.Text(4), nll.Text(4)}
	}
	rows := [][]string{cells("before", size, before)}
	if after != nil && after.After.Windows > 0 {
		rows = append(rows, cells("after", after.Bytes, after.After))
	}
	Table(con.Stdout, []string{"", ">SIZE", ">KL", ">NLL"}, rows)
}

// PrintFront prints a table of the points and their baselines, smallest first.
func (con *Console) PrintFront(f front.Front) {
	var rows [][]string
	byID := map[string]front.Baseline{}
	for _, b := range f.Baselines {
		byID[b.ID] = b
	}
	task := f.Dense != nil && f.Dense.Task != nil
	held := func(m *front.Measured) []string {
		var cells []string
		for _, o := range objective.List() {
			switch {
			case m == nil:
				cells = append(cells, "-")
			case o == objective.NLL: // GAIN is a difference of it
				cells = append(cells, m.NLL.Text(4))
			default:
				cells = append(cells, Small(m.Of(o).Value))
			}
		}
		switch {
		case task && m != nil && m.Task != nil:
			cells = append(cells, m.Task.Accuracy.Text(3))
		case task:
			cells = append(cells, "-")
		}
		return cells
	}
	var others []objective.Objective // beside bytes: times, if they were measured, and what tells points apart
	for _, o := range objective.Sizes()[1:] {
		if slices.ContainsFunc(f.Points, func(p front.Point) bool {
			return o != objective.MACs && p.Of(o) != 0 || p.Of(o) != f.Points[0].Of(o)
		}) {
			others = append(others, o)
		}
	}
	sizes := func(id string, bytes int64, bits float64, size objective.Size) []string {
		cells := []string{id, Megabytes(bytes), fmt.Sprintf("%.3f", bits)}
		for _, o := range others {
			if o == objective.MACs {
				cells = append(cells, Count(size.MACs))
			} else {
				cells = append(cells, Rate(size.Of(o)))
			}
		}
		return cells
	}
	healed := func(h front.Healed, size objective.Size) []string {
		gain := "-"
		if h.Gain != nil {
			gain = h.Gain.NLL.SignedText(4)
		}
		cells := append(sizes(marked(f, h.ID), h.Bytes, h.Bits, size), held(h.HeldOut)...)
		return append(append(cells, held(nil)...), gain)
	}
	// A front in progress has only the scores of the search. One of many sizes has the uniform
	// baselines of a few.
	searched, compared := true, 0
	for _, p := range f.Points {
		searched = searched && p.HeldOut == nil
		if p.Uniform != nil {
			compared++
		}
	}
	compare := 2*compared >= len(f.Points) || len(f.Healed) > 0
	measured := slices.ContainsFunc(f.Points, func(p front.Point) bool { return p.HeldOut != nil || p.Search != nil })
	for i, p := range f.Points {
		if searched {
			p.HeldOut = p.Search
		}
		// Of a long front only the measured points are shown or, before there are any, some.
		if p.HeldOut == nil && len(f.Points) > payload.FrontRows && (measured || i%(len(f.Points)/payload.FrontRows+1) != 0 && !f.Chosen(p.ID)) {
			continue
		}
		gain := "-"
		uniform := held(nil)
		if p.Uniform != nil {
			gain = p.Uniform.NLL.SignedText(4)
			uniform = held(byID[p.Uniform.ID].HeldOut)
		}
		cells := append(sizes(marked(f, p.ID), p.Bytes, p.Bits, p.Size), held(p.HeldOut)...)
		rows = append(rows, append(append(cells, uniform...), gain))
		for _, h := range f.Healed {
			if h.Parent == p.ID {
				rows = append(rows, healed(h, p.Size))
			}
		}
	}
	for _, h := range f.Healed { // of mixes that are no points
		if !slices.ContainsFunc(f.Points, func(p front.Point) bool { return p.ID == h.Parent }) {
			rows = append(rows, healed(h, objective.Size{}))
		}
	}
	head := []string{"POINT", ">SIZE", ">BITS/W"}
	for _, o := range others {
		head = append(head, ">"+o.Title)
	}
	head = append(head, titles(">")...)
	uniform := titles(">UNIFORM ")
	if task {
		head, uniform = append(head, ">ACCURACY"), append(uniform, ">UNIFORM ACCURACY")
	}
	if compare = compare && !searched; compare {
		head = slices.Concat(head, uniform, []string{">GAIN"})
	}
	for i := range rows {
		rows[i] = rows[i][:len(head)]
	}
	Table(con.Stdout, head, rows)
	if measured || len(f.Points) == 0 {
		con.printLegend(f, searched, compare)
	} else {
		con.Printf("Nothing has been measured yet: these configurations were selected by their estimated KL " +
			"cost. * written as a file\n")
	}
	choice := f.HealingChoice()
	if best, ok := f.Best(); ok && choice == "" && best.Delta == "" {
		for _, h := range f.Healed {
			if h.Parent == best.ID && h.HeldOut != nil && best.HeldOut != nil {
				con.Printf("%s is unchanged: healing did not improve it (KL %s, before %s)\n", best.ID, Small(h.HeldOut.KL.Value), Small(best.HeldOut.KL.Value))
			}
		}
	}
	if choice != "" {
		con.Printf("%s\n", choice)
	}
	for _, p := range f.Points {
		if p.Refined != nil {
			con.Printf("%s was %v; baselines were not refined, unless they have the same configuration\n", p.ID, p.Refined)
		}
		if t := p.RefinementTrial; t != nil && t.Stopped {
			con.Printf("%s was not refined: %v\n", p.ID, t)
		}
		if p.Baseline != "" && (choice == "" || !p.Answer) {
			con.Printf("%s is the baseline %s: the search found nothing better of this size\n", p.ID, p.Baseline)
		}
	}
	con.printBaselines(f)
	con.printPresets(f)
	if f.Dense != nil {
		con.Printf("%s, in 16 bits: %s, NLL %s\n", f.DenseName(), Megabytes(f.DenseBytes), f.Dense.NLL.Text(4))
		if t := f.Dense.Task; t != nil {
			model := strings.Replace(f.DenseName(), "original", "original model", 1)
			con.Printf("task: %d questions, accuracy of the %s %s, random guessing %.3f\n", t.Questions, model, t.Accuracy.Text(3), t.Chance)
			if t.AtChance() {
				con.Printf("%s\n", strings.Replace(AtChance, "original model", model, 1))
			}
		}
	}
	switch {
	case f.Ended == payload.EndedQuick:
		con.Printf("this is a quick run: it has not searched or measured anything on held-out text\n")
	case f.Partial:
		con.Printf("the run has not finished; these are its results so far\n")
	}
	if IsTerminal(con.Stdout) {
		var places []report.Place
		for _, p := range f.Points {
			if p.HeldOut != nil {
				places = append(places, report.Place{Bytes: p.Bytes, KL: p.HeldOut.KL.Value})
			}
		}
		if lines := report.Braille(places, plotWidth(con.Stdout), plotLines); lines != nil {
			con.Printf("\nKL by size\n%s\n", strings.Join(lines, "\n"))
		}
	}
	con.printDomains(f)
	con.PrintNumbers(f)
	con.printExample(f)
	con.PrintShares(f)
}

// printLegend explains the columns of a front: which number decides, and on what text. searched
// says that the scores come from the search, compare that there are columns for the uniform
// baseline.
func (con *Console) printLegend(f front.Front, searched, compare bool) {
	text, star := "held-out text", "the selected model"
	if searched {
		text = "the search text"
	}
	if len(f.Files) > 0 {
		star = "written as a file"
	}
	decides := "Models are ranked by it; lower is better."
	if f.Fitness != "" {
		decides = "Lower is better, but models are ranked by " + f.Fitness.Name() + "."
	}
	con.Printf("KL: how far the predictions are from the original's. %s NLL: the loss on the text.\n"+
		"Both in nats per token, on %s. * %s\n", decides, text, star)
	if compare {
		con.Printf("UNIFORM: a model of the same size with one level for all units. GAIN: " +
			"how much lower the NLL is than that model's\n")
	}
	if len(f.Healed) > 0 {
		con.Printf("healed: the point above after fine-tuning, including any bytes that it adds. GAIN: " +
			"how much lower the NLL is than before\n")
	}
}

// printDomains prints the scores on each of several texts.
func (con *Console) printDomains(f front.Front) {
	if f.Dense == nil || len(f.Dense.Domains) == 0 {
		return
	}
	head := []string{"KL BY TEXT"}
	for _, d := range f.Dense.Domains {
		head = append(head, ">"+d.Name)
	}
	var rows [][]string
	for _, p := range f.Points {
		if p.HeldOut == nil {
			continue
		}
		row, sum := []string{p.ID}, 0.0
		for _, d := range p.HeldOut.Domains {
			row, sum = append(row, Small(d.KL.Value)), sum+d.KL.Value
		}
		rows = append(rows, append(row, Small(sum/float64(len(p.HeldOut.Domains)))))
	}
	con.Printf("\n")
	Table(con.Stdout, append(head, ">MEAN"), rows)
}

// marked returns the id of a model with a star if the run ends with it.
func marked(f front.Front, id string) string {
	if f.Chosen(id) {
		return id + "*"
	}
	return id
}

// printExample says in words how good the answer is: the model of each file, or the best one.
func (con *Console) printExample(f front.Front) {
	var answers []front.Model
	for _, file := range f.Files {
		if m, err := f.Lookup(file.ID); err == nil {
			answers = append(answers, m)
		}
	}
	if best, ok := f.Best(); ok && len(answers) == 0 {
		answers = append(answers, best)
	}
	for _, m := range answers {
		if m.HeldOut == nil {
			continue
		}
		without := ""
		if m.Removed != "" {
			without = ", without " + m.Removed
		}
		con.Printf("\n%s: %s, %.0f %% of the %s in 16 bits%s: %s. %s\n", m.ID, Megabytes(m.Bytes), 100*float64(m.Bytes)/float64(f.DenseBytes), f.DenseName(), without, objective.Closeness(m.HeldOut.KL.Value), f.Worth(m.Bytes, m.HeldOut, m.Uniform))
		if m.HeldOut.PerToken != nil {
			con.Printf("KL by token: %s\n", PerToken(*m.HeldOut.PerToken))
		}
	}
}

// printBaselines prints the baselines of a run with a target, which all have about the same size.
func (con *Console) printBaselines(f front.Front) {
	if f.Target == "" || len(f.Baselines) == 0 {
		return
	}
	var rows [][]string
	for _, b := range f.Baselines {
		if b.HeldOut == nil || len(b.Presets()) == len(b.Kinds) {
			continue
		}
		row := []string{strings.Join(b.Kinds, ", "), Megabytes(b.Bytes), fmt.Sprintf("%.3f", b.Bits)}
		for _, o := range objective.List() {
			row = append(row, Small(b.HeldOut.Of(o).Value))
		}
		rows = append(rows, row)
	}
	con.Printf("\n")
	Table(con.Stdout, append([]string{"BASELINE", ">SIZE", ">BITS/W"}, titles(">")...), rows)
	con.Printf("\n")
}

// printPresets prints the runtime's presets, each with the point that takes its place: see
// [front.Front.Against].
func (con *Console) printPresets(f front.Front) {
	head := []string{">SIZE", ">KL"}
	if slices.ContainsFunc(f.Baselines, func(b front.Baseline) bool { return b.Decode > 0 }) {
		head = append(head, ">DECODE")
	}
	cells := func(m front.Compressed) []string {
		return []string{Megabytes(m.Bytes), Small(m.HeldOut.KL.Value), Rate(m.Decode)}[:len(head)]
	}
	var rows [][]string
	runtime := ""
	for _, b := range f.Baselines {
		names := b.Presets()
		if b.HeldOut == nil || len(names) == 0 {
			continue
		}
		runtime = export.PresetOf(names[0])
		row := append([]string{strings.Join(names, ", ")}, cells(b.Compressed)...)
		if p, by, ok := f.Against(b); ok {
			row = slices.Concat(row, []string{p.ID}, cells(p.Compressed), []string{by})
		} else {
			row = slices.Concat(row, []string{"-"}, make([]string, len(row)))
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		return
	}
	if f.Target == "" { // else below the other baselines
		con.Printf("\n")
	}
	Table(con.Stdout, slices.Concat([]string{strings.ToUpper(runtime) + " PRESET"}, head, []string{"REPLACED BY"}, head, []string{">COMPARISON"}), rows)
	con.Printf("These presets use %s's quantization types with this run's quantization method, "+
		"which loses less quality than the runtime's own.\n\n", runtime)
}

// PrintRows prints the short form of a front in a status.
func (con *Console) PrintRows(rows []payload.FrontRow) {
	var cells [][]string
	for _, r := range rows {
		line := []string{r.ID, Megabytes(r.Bytes), fmt.Sprintf("%.3f", r.Bits)}
		for _, o := range objective.List() {
			if r.NLL == 0 { // not scored
				line = append(line, "-")
			} else {
				line = append(line, Small(*r.Of(o)))
			}
		}
		cells = append(cells, line)
	}
	Table(con.Stdout, append([]string{"POINT", ">SIZE", ">BITS/W"}, titles(">")...), cells)
	con.Printf("measured on the search text; models are ranked by KL divergence, and lower is better\n")
}

// titles returns the heads of the objectives' columns, after a prefix.
func titles(prefix string) (heads []string) {
	for _, o := range objective.List() {
		heads = append(heads, prefix+o.Title)
	}
	return heads
}

// PrintShares prints how a run has shared out its memory, and what else fits into it beside the
// same weights.
func (con *Console) PrintShares(f front.Front) {
	m := f.Shares
	if m == nil {
		return
	}
	weights, kl := 0.0, ">KV CACHE KL" // until the weights are measured
	if best, ok := f.Best(); ok && best.HeldOut != nil {
		weights, kl = best.HeldOut.KL.Value, ">KL"
	}
	server, buffers := "LLAMA-SERVER", "buffers "+Megabytes(m.ComputeBytes)
	switch m.Runtime {
	case jobs.DeployableVLLM:
		server, buffers = "VLLM SERVE", "without vLLM's buffers"
	case jobs.DeployableMLX:
		server, buffers = "MLX_LM.SERVER", buffers+" (estimated)"
	}
	con.Printf("\nmemory  %s at %d tokens of context: weights at most %s, KV cache %s, %s\n", Megabytes(m.Memory), m.Context, Megabytes(m.WeightsBytes), Megabytes(m.CacheBytes), buffers)
	con.Printf("        a KV cache with keys in %s and values in %s adds %s to the KL divergence, measured on %d tokens\n", m.Keys, m.Values, Small(m.KL), m.Priced)
	var rows [][]string
	for _, c := range m.Others {
		rows = append(rows, []string{fmt.Sprint(c.Context), Small(weights + c.KL), c.Flags()})
	}
	con.Printf("\n")
	Table(con.Stdout, []string{">LONGEST CONTEXT", kl, server}, rows)
}
