package export

import (
	"fmt"
	"path"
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
	for _, m := range e.modules {
		own, ok := layoutOf(m.level.Weights)
		if m.level.Name == "" || !ok || own.Bits != 4 && own.Bits != 8 || level != "" && m.level.Name != level {
			continue
		}
		n := m.Cols
		if n%own.Span(n) == 0 {
			continue
		}
		if level == "" { // the matrices before it had other levels or fit
			level, layout = m.level.Name, own
		}
		unfit++
		fits = slices.DeleteFunc(fits, func(g int) bool { return n%g != 0 || g > own.Group })
		if name := path.Ext(moduleName(m.stored[0]))[1:]; !slices.Contains(kinds, name) {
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

// reordered reports whether a stored tensor differs from its source in its rows or columns.
func reordered(t model.StoredTensor) bool { return t.Row != nil || t.Cols != nil }

// keepsGroups reports whether each group of span columns of a stored matrix comes from one group of
// its source, so that [gather] can move it with its scale.
func keepsGroups(t model.StoredTensor, span int) bool {
	for j, from := range t.Cols {
		if from/span != t.Cols[j-j%span]/span {
			return false
		}
	}
	return !reordered(t) || t.Shape[1]%span == 0 && span%2 == 0
}

// gather returns a stored matrix's share of the codes, scales or zero points of its source. data has
// an element of the given bits, 4 or a multiple of 8, for every span columns of each row.
func gather(t model.StoredTensor, data []byte, span, bits int) []byte {
	if !reordered(t) {
		return data
	}
	rows, n := t.Shape[0], t.Shape[1]/span
	if t.Cols == nil && n*bits%8 == 0 { // Whole rows can be copied.
		n, bits = 1, n*bits
	}
	out, size := make([]byte, (rows*n*bits+7)/8), bits/8
	for to := range rows * n {
		row := to / n
		if t.Row != nil {
			_, row = t.Row(row)
		}
		from := row*n + indexIn(t.Cols, to%n*span)/span
		if bits == 4 {
			out[to/2] |= (data[from/2] >> (from % 2 * 4) & 15) << (to % 2 * 4)
		} else {
			copy(out[to*size:], data[from*size:][:size])
		}
	}
	return out
}
