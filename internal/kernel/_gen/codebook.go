package main

import (
	"fmt"
	"math"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// codebook generates the searches for the nearest of 16 points. They exist only for AVX-512, which
// can look up 8 float64 numbers in a register.
func codebook(g *gen) {
	g.nearestPoint(4)
	g.nearestPoint(8)
}

// nearestPoint generates the search for points of dim coordinates. Each lane is one point.
func (g *gen) nearestPoint(dim int) {
	name := fmt.Sprint("nearest", dim)
	g.function(avx512, name, fmt.Sprintf("index *int, points *[16]uint32, values *[8]float64, x, importance *[%d]float64", dim),
		"computes the same index as "+name+"Go.")
	points, x, importance := g.argument("points"), g.argument("x"), g.argument("importance")
	values := g.ZMM()
	if dim == 4 {
		g.VMOVUPD(at(g.argument("values"), 0), values)
	} else { // The lookup reads three bits, and the third belongs to the next coordinate.
		g.VBROADCASTF64X4(at(g.argument("values"), 0), values)
	}
	fields := [2]reg.VecVirtual{g.ZMM(), g.ZMM()}
	for half, f := range fields {
		g.VPMOVZXDQ(at(points, 32*half), f)
	}
	// term returns every point's error in coordinate j. It must be called for j = 0, 1, 2, ….
	term := func(j int) (errors [2]reg.VecVirtual) {
		table := g.ZMM()
		g.VSUBPD_BCST(at(x, 8*j), values, table)
		g.VMULPD(table, table, table)
		g.VMULPD_BCST(at(importance, 8*j), table, table)
		for half, f := range fields {
			errors[half] = g.ZMM()
			g.VPERMPD(table, f, errors[half])
			g.VPSRLQ(operand.U8(16/dim), f, f)
		}
		return errors
	}
	add := func(a, b [2]reg.VecVirtual) [2]reg.VecVirtual {
		for half := range a {
			g.VADDPD(b[half], a[half], a[half])
		}
		return a
	}
	quarter := term
	if dim == 8 {
		quarter = func(i int) [2]reg.VecVirtual { return add(term(2*i), term(2*i+1)) }
	}
	sums := quarter(0)
	for i := 1; i < 4; i++ {
		sums = add(sums, quarter(i))
	}
	g.MOVQ(g.firstSmallest(sums), at(g.argument("index"), 0))
	g.end()
}

// firstSmallest returns the index of the first of the smallest among 16 numbers that are not
// negative. NaN counts as infinity.
func (g *gen) firstSmallest(numbers [2]reg.VecVirtual) reg.GPVirtual {
	index, least, other := g.GP64(), g.ZMM(), g.ZMM()
	g.MOVQ(operand.U64(math.Float64bits(math.Inf(1))), index)
	g.VPBROADCASTQ(index, other)
	for _, n := range numbers {
		g.VPMINUQ(other, n, n)
	}
	g.VPMINUQ(numbers[0], numbers[1], least)
	for _, by := range []operand.U8{4, 2, 1} {
		g.VALIGNQ(by, least, least, other)
		g.VPMINUQ(other, least, least)
	}
	low, high := g.K(), g.K()
	g.VPCMPEQQ(least, numbers[0], low)
	g.VPCMPEQQ(least, numbers[1], high)
	g.KUNPCKBW(low, high, low)
	g.KMOVW(low, index.As32())
	g.BSFL(index.As32(), index.As32())
	return index
}
