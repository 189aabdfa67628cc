package quant

import (
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
)

// octet is the number of weights whose signs are stored together.
const octet = 8

// pointSearch rounds weights to the points of a codebook. The kernel is several times as fast with
// many independent octets, so callers first add all runs of weights, then call search, and then
// take the results in the same order.
type pointSearch struct {
	*codebookIndex
	octets []kernel.Octet // those that were added since the last search
	found  []kernel.Octet // the results that have not been taken yet, in the same memory
}

// add adds weights x with importances v, a multiple of 8. If the type has an offset, they are
// rounded both with the offset added and with it subtracted.
func (p *pointSearch) add(x, v []float64, scale float64) {
	offset := float64(p.book.Offset)
	p.addWithOffset(x, v, scale, offset)
	if offset != 0 {
		p.addWithOffset(x, v, scale, -offset)
	}
}

// addWithOffset adds weights whose offset is already chosen.
func (p *pointSearch) addWithOffset(x, v []float64, scale, offset float64) {
	first, n := len(p.octets), len(x)/octet
	p.octets = slices.Grow(p.octets, n)[:first+n]
	added := p.octets[first:]
	for i := range added {
		o := &added[i]
		o.X, o.V, o.Scale, o.Offset = (*[octet]float64)(x[i*octet:]), (*[octet]float64)(v[i*octet:]), scale, offset
	}
}

// search rounds all weights that were added.
func (p *pointSearch) search() {
	p.points.Round(p.octets)
	p.found, p.octets = p.octets, p.octets[:0]
}

// next returns the results of the next n octets.
func (p *pointSearch) next(n int) []kernel.Octet {
	results := p.found[:n]
	p.found = p.found[n:]
	return results
}

// take returns the rounding of the next sub-block that was given to add. If the type has an offset,
// each span of weights that share it gets the better one. subtract is 1 if the last span subtracts.
func (p *pointSearch) take() (r kernel.Rounding, subtract uint8) {
	n := p.book.Sub / octet
	added := p.next(n)
	if p.book.Offset == 0 {
		return total(added), 0
	}
	subtracted, span := p.next(n), p.book.OffsetSpan/octet
	for at := 0; at < n; at += span {
		both := [2]kernel.Rounding{total(added[at : at+span]), total(subtracted[at : at+span])}
		subtract = better(both[0], both[1], added[0].Scale)
		r.VXK += both[subtract].VXK
		r.VKK += both[subtract].VKK
	}
	return r, subtract
}

// better returns 1 if b has a smaller error than a, and otherwise 0.
func better(a, b kernel.Rounding, scale float64) uint8 {
	if b.Err(scale) < a.Err(scale) {
		return 1
	}
	return 0
}

// total adds up the roundings of octets.
func total(octets []kernel.Octet) (r kernel.Rounding) {
	for i := range octets {
		r.VXK += octets[i].VXK
		r.VKK += octets[i].VKK
	}
	return r
}
