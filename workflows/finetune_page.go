package workflows

import (
	"fmt"
	"strings"
	"time"

	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// trainingPage returns the page of a training.
func trainingPage(in payload.FinetuneInput, s payload.Status) string {
	var b strings.Builder
	t := s.Training
	b.WriteString(fmt.Sprintf("**%s** · %s · %s\n\n%s\n\n", in.Model, in.Method, in.Objective, phases(s, payload.PhasePrepare, payload.PhaseTrain, payload.PhaseFinish, payload.PhaseDone)))
	if p := t.Prepared; p != nil {
		about := fmt.Sprintf("- model: %s, %s\n- trains: %d parameters in %d matrices, on %d examples\n",
			p.Model, megabytes(p.Bytes), p.Trainable, p.Targets, p.Examples)
		b.WriteString(about)
		if p.Note != "" {
			b.WriteString("- note: " + p.Note + "\n")
		}
		b.WriteString(fmt.Sprintf("- step %d of %d%s\n", t.Step, t.Steps, speed(*t)))
	}
	b.WriteString("- folder: `" + in.Folder + "`\n")
	if p := t.Prepared; p != nil {
		b.WriteString("\n| held-out | size | KL | NLL |\n|---|---:|---:|---:|\n" + measuredRow("before", p.Bytes, p.Before))
		if f := t.Finished; f != nil {
			if f.After.Windows > 0 {
				b.WriteString(measuredRow("after", f.Bytes, f.After))
			}
			b.WriteString("\ndelta: `" + f.Delta + "`, " + megabytes(f.DeltaBytes) + "\n")
		}
	}
	return b.String()
}

// speed formats the speed and the remaining time of a training.
func speed(t payload.Training) string {
	text := ""
	if t.Step > 0 && t.Loss != 0 {
		text = fmt.Sprintf(", loss %.4f", t.Loss)
	}
	if t.Seconds > 0 {
		text += fmt.Sprintf(", %.0f tokens/s", float64(t.Tokens)/t.Seconds)
	}
	if left := t.Remaining(); left > 0 {
		text += fmt.Sprintf(", %s left", time.Duration(left*float64(time.Second)).Round(time.Second))
	}
	return text
}

// measuredRow returns a row of the table of held-out scores.
func measuredRow(name string, size int64, m payload.HeldOutLoss) string {
	kl, nll := objective.Mean{Value: m.KL, Error: m.KLError}, objective.Mean{Value: m.NLL, Error: m.NLLError}
	return fmt.Sprintf("| %s | %s | %s | %s |\n", name, megabytes(size), kl.Text(4), nll.Text(4))
}
