package front

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/objective"
)

// Against returns the smallest point that is at least as near to the original as a baseline and not
// larger, and by what it is better: "12 % smaller" or, if it has the same size, "3.1x lower KL" by
// the KL divergence, or "as good" or "equal" where [objective.Ranks] does not rank them. ok is false
// if there is no such point, or if either was not measured.
// In a run that knows the speed of its models, the point is no slower either.
func (f Front) Against(b Baseline) (p Point, by string, ok bool) {
	if b.HeldOut == nil {
		return p, "", false
	}
	at := slices.IndexFunc(f.Points, func(p Point) bool {
		return p.HeldOut != nil && (p.Bytes <= b.Bytes || objective.SameSize(p.Bytes, b.Bytes)) && p.HeldOut.KL.Value <= b.HeldOut.KL.Value &&
			(b.Decode == 0 || p.Decode <= b.Decode)
	})
	if at < 0 {
		return p, "", false
	}
	p = f.Points[at]
	times := b.HeldOut.KL.Value / p.HeldOut.KL.Value
	switch {
	case !objective.SameSize(p.Bytes, b.Bytes):
		by = fmt.Sprintf("%.0f %% smaller", 100*(1-float64(p.Bytes)/float64(b.Bytes)))
	case b.HeldOut.KL.Value < objective.AsGood:
		by = "as good"
	case objective.Ranks(p.HeldOut.KL, b.HeldOut.KL): // infinite for a point without any loss
		by = fmt.Sprintf("%.2gx lower KL", times)
	default:
		by = "equal"
	}
	return p, by, true
}

// Worth says in words how near a compressed model is to the original, beside llama.cpp's presets
// and the uniform baseline with the given id, as far as the front has them. bytes and m are the
// model's size and its scores on held-out text. The result is empty if there is nothing to compare
// with.
func (f Front) Worth(bytes int64, m *Measured, uniform string) string {
	if m == nil || m.KL.Value <= 0 {
		return ""
	}
	var all []string
	var larger *Baseline // the largest preset that is no nearer, of the same size at least
	for i, b := range f.Baselines {
		if b.HeldOut == nil {
			continue
		}
		times, same := b.HeldOut.KL.Value/m.KL.Value, objective.SameSize(b.Bytes, bytes)
		farther := times > 1 && objective.Ranks(b.HeldOut.KL, m.KL)
		if len(b.Presets()) > 0 && (b.Bytes > bytes && times >= 1 && !same || same && farther) && (larger == nil || b.Bytes > larger.Bytes) {
			larger = &f.Baselines[i]
		}
		if b.ID == uniform && farther {
			all = append(all, fmt.Sprintf("A uniformly compressed model of the same size has %.2g times the KL divergence.", times))
		}
	}
	if larger != nil {
		than := fmt.Sprintf("It is closer to the original than the quantization types of %s's preset %s, which take %.0f %% more space.",
			export.PresetOf(larger.Presets()[0]), larger.Presets()[0], max(1, 100*(float64(larger.Bytes)/float64(bytes)-1)))
		if !objective.Ranks(larger.HeldOut.KL, m.KL) {
			than = strings.Replace(than, "closer to the original than", "as good as", 1)
		}
		if objective.SameSize(larger.Bytes, bytes) {
			than = fmt.Sprintf("At the same size, the quantization types of %s's preset %s give %.2g times the KL divergence.",
				export.PresetOf(larger.Presets()[0]), larger.Presets()[0], larger.HeldOut.KL.Value/m.KL.Value)
		}
		all = append([]string{than}, all...)
	}
	if m.KL.Value < objective.AsGood {
		all = append(all, "When several models are as good as the original on this text, choose by size and speed.")
	}
	return strings.Join(all, " ")
}

// Example returns the point of the run's answer, see [Front.Best]. ok is false if there is none
// that was measured on held-out text.
//
// Deprecated: use [Front.Best].
func (f Front) Example() (p Point, ok bool) {
	best, ok := f.Best()
	at := slices.IndexFunc(f.Points, func(p Point) bool { return p.ID == strings.TrimSuffix(best.ID, HealedSuffix) })
	if !ok || at < 0 || f.Points[at].HeldOut == nil {
		return p, false
	}
	return f.Points[at], true
}

// HealingChoice returns a sentence about the answer if another mix was better before healing, and
// an empty string otherwise.
func (f Front) HealingChoice() string {
	at := slices.IndexFunc(f.Points, func(n Point) bool { return n.Answer })
	if len(f.Mixes) == 0 || at < 0 || f.Points[at].ID == f.Mixes[0].ID {
		return ""
	}
	answer, kind := f.Points[at], ""
	if answer.Baseline != "" {
		kind = ", the baseline " + answer.Baseline + ","
	}
	return fmt.Sprintf("%s%s is the best of %d configurations after healing; before healing, %s was better (KL %.4f, not %.4f)",
		answer.ID, kind, len(f.Mixes), f.Mixes[0].ID, f.Mixes[0].HeldOut.KL.Value, answer.HeldOut.KL.Value)
}
