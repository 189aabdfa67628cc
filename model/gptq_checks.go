package model

import (
	"math"
	"slices"
)

// GPTQ has two conventions for zero points, and published checkpoints do not always name the right
// one. With the wrong one, every weight is off by one quantization step.

// zeroFormats has the checkpoint_format for each [gptqMatrix.zeroOffset].
var zeroFormats = [2]string{"gptq_v2", "gptq"}

// checkZeros compares the zero points of GPTQ matrices with the settings. It corrects the
// convention where the files prove it wrong, and otherwise only warns.
func (c *Checkpoint) checkZeros(q *quantizationJSON, all []*gptqMatrix) {
	symmetric, asymmetric := false, false
	for _, s := range q.integerSettings() {
		symmetric = symmetric || or(s.Symmetric, true)
		asymmetric = asymmetric || !or(s.Symmetric, false)
	}
	var corrected, uneven []*gptqMatrix
	for _, w := range all {
		other := *w
		other.zeroOffset = 1 - w.zeroOffset
		switch {
		case w.centered(1): // The first group shows that it is right, without reading all zero points.
		case symmetric && other.centered(w.scales.Rows()):
			*w, corrected = other, append(corrected, w)
		default:
			uneven = append(uneven, w)
		}
	}
	declared, actual := zeroFormats[q.zeroOffset()], zeroFormats[1-q.zeroOffset()]
	switch {
	case len(corrected) > 0:
		c.warn("the zero points in %s are those of a symmetric model in the format %s, but the settings imply %s: "+
			"they are read as %s, and other programs need %s", corrected[0].zeros.Name, actual, declared, actual, q.otherZeros())
	case offByOne(uneven) && q.disputed:
		for _, w := range uneven {
			w.zeroOffset = 1 - w.zeroOffset
		}
		c.warn("the zero points are read in the format %s, because the weights would be off by one step in %s",
			actual, declared)
	case offByOne(uneven):
		c.warn("the weights seem to be off by one quantization step, as if their zero points were in the format %s "+
			"and not %s: if the model's scores are poor, set %s", actual, declared, q.otherZeros())
	case len(uneven) > 0 && !asymmetric:
		c.warn("the zero points in %s are not symmetric, although %s says that they are: they are read as they are "+
			"stored, and other programs need sym set to false", uneven[0].zeros.Name, q.file)
	}
}

// otherZeros returns the setting that selects the other convention for zero points.
func (q *quantizationJSON) otherZeros() string {
	setting := `"checkpoint_format": "` + zeroFormats[1-q.zeroOffset()] + `"`
	switch q.Method {
	case methodGPTQ:
	case methodAutoRound:
		setting = [2]string{`"packing_format": "auto_round:auto_gptq"`, `"packing_format": "auto_round"`}[q.zeroOffset()]
	default:
		return `"quant_method": "gptq" and ` + setting + " in the quantization_config of config.json"
	}
	return setting + " in the quantization settings of " + q.file
}

// centered reports whether the first groups of all rows have the zero point of symmetric
// quantization.
func (w *gptqMatrix) centered(groups int) bool {
	for g := range groups {
		for row := range w.rows {
			if w.zero(row, g) != 1<<(w.bits-1) {
				return false
			}
		}
	}
	return true
}

// offByOne reports whether a sample of the weights has a mean of about one quantization step, and
// would have a mean of about 0 in the other convention, as the weights of a trained model do.
func offByOne(all []*gptqMatrix) bool {
	const modules, rows, cols = 16, 1024, 64
	n, sum, squares := 0, 0, 0
	for i := 0; i < len(all); i += blocksIn(len(all), modules) {
		w := all[i]
		towardOther := 1 - 2*w.zeroOffset
		for col := range min(w.cols, cols) {
			for row := range min(w.rows, rows) {
				steps := (w.code(row, col) - w.zero(row, w.group(col))) * towardOther
				n, sum, squares = n+1, sum+steps, squares+steps*steps
			}
		}
	}
	if n == 0 {
		return false
	}
	standardError := math.Sqrt(float64(squares)) / float64(n)
	return standardError < 0.15 && math.Abs(float64(sum)/float64(n)-1) < 0.3
}

// checkOrder warns if the settings say that columns were reordered, but no module has their order.
func (c *Checkpoint) checkOrder(q *quantizationJSON, all []*gptqMatrix) {
	grouped := slices.ContainsFunc(all, func(w *gptqMatrix) bool { return w.scales.Rows() > 1 })
	ordered := slices.ContainsFunc(all, func(w *gptqMatrix) bool { return w.order.Name != "" })
	if q.Reordered && !q.StaticGroups && grouped && !ordered {
		c.warn("%s sets desc_act, but no g_idx tensor has the order of the columns, so they are read in their "+
			"own order: if the model's scores are poor, download or quantize it again", q.file)
	}
}
