package compare

import "github.com/paretopress/paretopress/report"

// panels returns a plot for each measure.
func (r Result) panels() []report.Panel {
	kl := report.Panel{Title: "KL divergence (lower is better)", Unit: "nats per token", Logarithmic: true}
	top := report.Panel{Title: "Same top token", Unit: "% of positions"}
	var tasks []report.Panel
	for _, a := range r.Original.Tasks {
		tasks = append(tasks, report.Panel{Title: a.Task, Unit: "accuracy, %", Original: new(100 * a.Accuracy.Value)})
	}
	for _, f := range r.Files {
		if f.KL != nil {
			kl.Marks = append(kl.Marks, f.mark(*f.KL, 0, 1))
		}
		if f.PerToken != nil {
			top.Marks = append(top.Marks, f.mark(Estimate{Value: f.SameTop}, 0, 100))
		}
		// With the paired interval, a bar misses the original's line if the difference is significant.
		for i, a := range f.Tasks {
			tasks[i].Marks = append(tasks[i].Marks, f.mark(a.Difference, r.Original.Tasks[i].Accuracy.Value, 100))
		}
	}
	return append([]report.Panel{kl, top}, tasks...)
}

// mark places a file at scale·(offset + e).
func (f File) mark(e Estimate, offset, scale float64) report.Mark {
	value := scale * (offset + e.Value)
	m := report.Mark{Name: f.Name, Bytes: f.Bytes, Value: value, Low: value, High: value}
	if f.Tokenizer.TokenizesDifferently() {
		m.Name += otherTokenizer
	}
	if e.Interval != nil {
		m.Low, m.High = scale*(offset+e.Low), scale*(offset+e.High)
	}
	return m
}
