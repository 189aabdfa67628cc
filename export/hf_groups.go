package export

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// groupSizes are the group sizes that every runtime has kernels for, the largest first.
var groupSizes = []int{128, 64, 32}

// layoutOf returns the layout of groups of integers, and false for other weights.
func layoutOf(w model.Weights) (l packed.Layout, ok bool) {
	switch w := w.(type) {
	case *packed.Grouped:
		return w.Layout(), true
	case Planned:
		return w.Layout, w.Layout.Bits > 0
	}
	return l, false
}

// checkGroups returns an error if a level that compressed-tensors has a scheme for does not fit
// some matrices, because its groups do not divide their rows. Written in 16 bits, these few would
// make up most of the folder. The error names them and the largest groups that fit all.
func (e *hfExport) checkGroups() error {
	level, layout := "", packed.Layout{}
	var kinds, cols []string
	unfit, fits := 0, slices.Clone(groupSizes)
	for _, m := range e.modules() {
		own, ok := layoutOf(m.levels)
		if m.level == "" || !ok || own.Bits != 4 && own.Bits != 8 || level != "" && m.level != level {
			continue
		}
		n := m.Cols
		if n%own.Span(n) == 0 {
			continue
		}
		if level == "" { // the matrices before it had other levels or fit
			level, layout = m.level, own
		}
		unfit++
		fits = slices.DeleteFunc(fits, func(g int) bool { return n%g != 0 || g > own.Group })
		if name := m.Name[strings.LastIndexByte(m.Name, '.')+1:]; !slices.Contains(kinds, name) {
			kinds = append(kinds, name)
		}
		if text := fmt.Sprint(n); !slices.Contains(cols, text) {
			cols = append(cols, text)
		}
	}
	if level == "" {
		return nil
	}
	other := "gall"
	if len(fits) > 0 {
		other = fmt.Sprintf("g%d", fits[0])
	}
	return fmt.Errorf("%s does not fit %d matrices (%s), whose rows of %s weights are not a "+
		"multiple of %d: use %s there (or use --simulated to write 16-bit weights)",
		level, unfit, strings.Join(kinds, ", "), strings.Join(cols, " and "), layout.Group, strings.Replace(level, fmt.Sprintf("g%d", layout.Group), other, 1))
}
