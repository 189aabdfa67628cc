package space

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
)

// llama.cpp rounds the inputs of a quantized matrix to 8 bits in blocks of 32, and keeps the scale
// and the sum of a block in binary16. The kernels of some types read the sum, which overflows long
// before the scale does, and every output of the model is NaN from then on.
//
// The lists are from ggml in llama.cpp 1.0.0: vec_dot_type in ggml-cpu.c; vecdotq.cuh and
// mmq_get_q8_1_ds_layout for CUDA, HIP and MUSA; mul_mmq_funcs.glsl for Vulkan.
var (
	sumsOnCPUs  = []packed.GGMLType{packed.Q4_1, packed.Q5_1}
	sumsOnCards = []packed.GGMLType{packed.Q4_0, packed.Q5_0, packed.Q2K, packed.Q4K, packed.Q5K, packed.IQ1S}
)

const (
	maxHalf  = 65504 // the largest finite number of binary16
	maxInput = 127 * maxHalf

	// peakMargin is the factor by which the inputs of another text may exceed those of calibration.
	// docs/explanation/evaluation.md has the measurements.
	peakMargin = 4
)

// computes reports whether llama.cpp computes a level on inputs with a peak: on CPUs, or on
// graphics cards too.
func computes(l level.Level, peak float64, cards bool) bool {
	t, ok := l.GGML()
	switch {
	case !ok:
		return true
	case slices.Contains(sumsOnCPUs, t) || cards && slices.Contains(sumsOnCards, t):
		return peak <= maxHalf
	}
	// CPUs give the types with blocks of 256 weights a scale in float32.
	return peak <= maxInput || !cards && t.Block() == 256
}

// Overflow describes a matrix whose inputs are too large for some of llama.cpp's kernels.
type Overflow struct {
	Unit string `json:"unit"`
	// Peak is the largest sum of the magnitudes of 32 neighbouring inputs in calibration.
	Peak     float64  `json:"peak"`
	RuledOut []string `json:"ruled_out,omitempty"` // names of the levels that the unit loses
	// Risky says that the unit keeps levels that may overflow on a graphics card or on another
	// text, since it has no others or one of them keeps its grid.
	Risky bool `json:"risky,omitempty"`
}

// Overflows returns the units of a space for llama.cpp that have levels which may overflow, given
// the peaks of the inputs by module. levels is from [Levels]. If every level of a unit overflows on
// the calibration text on a CPU, the error is [fault.ErrJob].
func Overflows(s *search.Space, levels [][]level.Level, peaks map[string]float64) (all []Overflow, err error) {
	for u, unit := range s.Units {
		o := Overflow{Unit: unit.Name, Peak: peaks[unit.Name]}
		failing := func(margin float64, cards bool) (names []string) {
			for i, l := range levels[u] {
				if !computes(l, margin*o.Peak, cards) {
					names = append(names, unit.Levels[i].Name)
				}
			}
			return names
		}
		// A grid stands in for all larger levels, so a unit that loses it loses much.
		enough := func() bool {
			return len(o.RuledOut) < len(unit.Levels) && (!levels[u][0].OnGrid() || !slices.Contains(o.RuledOut, unit.Levels[0].Name))
		}
		if o.RuledOut = failing(peakMargin, true); o.RuledOut == nil && o.Peak <= maxHalf {
			continue
		}
		if !enough() {
			o.RuledOut, o.Risky = failing(peakMargin, false), true
		}
		if !enough() {
			o.RuledOut = failing(1, false)
		}
		if len(o.RuledOut) == len(unit.Levels) {
			return nil, fault.Job("--types: the inputs of %s reach %.0f, where llama.cpp computes NaN with %s; add q8_0 and iq4_nl", o.Unit, o.Peak, typesOf(o.RuledOut))
		}
		all = append(all, o)
	}
	return all, nil
}

// typesOf lists the ggml types of some levels.
func typesOf(levels []string) string {
	var types []string
	for _, name := range levels {
		if l, err := level.Parse(name); err == nil {
			if t, ok := l.GGML(); ok && !slices.Contains(types, t.String()) {
				types = append(types, t.String())
			}
		}
	}
	return strings.Join(types, ", ")
}

// Without returns a space without the levels that are ruled out, and for each unit the numbers that
// its remaining levels have in s.
func Without(s *search.Space, overflows []Overflow) (narrow *search.Space, kept [][]int) {
	out := *s
	out.Units = slices.Clone(s.Units)
	for u := range out.Units {
		unit, ruledOut := &out.Units[u], []string(nil)
		if at := slices.IndexFunc(overflows, func(o Overflow) bool { return o.Unit == unit.Name }); at >= 0 {
			ruledOut = overflows[at].RuledOut
		}
		if len(ruledOut) > 0 { // the units of a group have the same levels
			unit.Group = fmt.Sprintf("%s-%d", unit.Group, u)
		}
		unit.Levels, kept = nil, append(kept, nil)
		for i, l := range s.Units[u].Levels {
			if !slices.Contains(ruledOut, l.Name) {
				unit.Levels, kept[u] = append(unit.Levels, l), append(kept[u], i)
			}
		}
	}
	return &out, kept
}

// OverflowNotes returns what a user must know of the overflows of a run, a sentence each.
func OverflowNotes(overflows []Overflow) (notes []string) {
	say := func(match func(Overflow) bool, text func(ruledOut string) string) {
		var largest Overflow
		var ruledOut []string
		n := 0
		for _, o := range overflows {
			if !match(o) {
				continue
			}
			if n, ruledOut = n+1, append(ruledOut, o.RuledOut...); o.Peak > largest.Peak {
				largest = o
			}
		}
		if n == 0 {
			return
		}
		others := ""
		if n > 1 {
			others = fmt.Sprintf(" (the largest of %d such matrices)", n)
		}
		notes = append(notes, fmt.Sprintf("32 inputs of %s add up to %.0f%s: %s", largest.Unit, largest.Peak, others, text(typesOf(ruledOut))))
	}
	say(func(o Overflow) bool { return len(o.RuledOut) > 0 }, func(types string) string {
		return "the search avoids " + types + " there, with which llama.cpp may overflow 16 bits and compute NaN"
	})
	// Metal and cuBLAS round the inputs of a prompt to binary16, whatever the type of the weights.
	say(func(o Overflow) bool { return o.Risky || o.Peak > maxHalf }, func(string) string {
		return "GPUs may overflow there even with the matrix's current type; " +
			"if the model generates nonsense, run it on the CPU (-dev none)"
	})
	return notes
}
