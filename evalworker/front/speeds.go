package front

import (
	"cmp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/objective"
)

// nearPresets is the number of presets that a model's speed is set beside.
const nearPresets = 2

// OtherSpeeds returns the forecast tokens a second of the original and of the presets that are
// nearest to a size, as "the original 31.5, Q4_K_M 80.2". It is empty for a run without a device.
func (f Front) OtherSpeeds(bytes int64) string {
	if f.Original == nil {
		return ""
	}
	text := func(name string, t objective.Times) string { return name + " " + t.Speed() }
	presets := slices.DeleteFunc(slices.Clone(f.Baselines), func(b Baseline) bool { return len(b.Presets()) == 0 })
	away := func(b Baseline) int64 { return max(b.Bytes-bytes, bytes-b.Bytes) }
	slices.SortStableFunc(presets, func(a, b Baseline) int { return cmp.Compare(away(a), away(b)) })
	parts := []string{text("the "+f.DenseName(), *f.Original)}
	for _, b := range presets[:min(nearPresets, len(presets))] {
		parts = append(parts, text(b.Presets()[0], b.Times))
	}
	return strings.Join(parts, ", ")
}
