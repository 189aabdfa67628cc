package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// dotRows generates products of a vector with rows of a matrix, four at a time.
func (g *gen) dotRows(i isa) {
	g.function(i, "dotRows", "dst, x, matrix *float32, ld int, rows *int32, fours, blocks int", `adds to 4·fours elements of dst the products of 16·blocks elements of x
and rows of a matrix, which start ld bytes apart; fours and blocks >= 1.

	for j, row := range rows {
		var acc [16]float32
		for i := range 16 * blocks {
			acc[i%16] = fma32(x[i], matrix[row*ld/4+i], acc[i%16])
		}
		dst[j] += foldSum(acc)
	}`)
	dst, x, matrix, ld := g.argument("dst"), g.argument("x"), g.argument("matrix"), g.argument("ld")
	rows, fours := g.argument("rows"), g.argument("fours")
	g.Label("four")
	from := g.GP64()
	g.MOVQ(x, from)
	ys, sums := make([]reg.GPVirtual, 4), make([]vec, 4)
	for j := range ys {
		ys[j], sums[j] = g.GP64(), g.vec()
		g.MOVLQSX(at(rows, 4*j), ys[j])
		g.IMULQ(ld, ys[j])
		g.ADDQ(matrix, ys[j])
		g.each(func(i int) { g.zero(sums[j][i]) })
	}
	g.loop(append(ys, from), func() {
		v := g.load(from)
		for j, y := range ys {
			g.each(func(i int) { g.VFMADD231PS(at(y, i*g.bytes), v[i], sums[j][i]) })
		}
	})

	var halves [4]reg.VecVirtual
	for j, s := range sums {
		eight, high := g.YMM(), g.XMM()
		if i == avx512 {
			g.VEXTRACTF64X4(operand.U8(1), s[0], eight)
			g.VADDPS(eight, s[0].AsY(), eight)
		} else {
			g.VADDPS(s[1], s[0], eight)
		}
		g.VEXTRACTF128(operand.U8(1), eight, high)
		halves[j] = g.XMM()
		g.VADDPS(high, eight.AsX(), halves[j])
	}
	pair := func(a, b reg.VecVirtual) reg.VecVirtual { // a0+a2, b0+b2, a1+a3, b1+b3
		low, high := g.XMM(), g.XMM()
		g.VUNPCKLPS(b, a, low)
		g.VUNPCKHPS(b, a, high)
		g.VADDPS(high, low, low)
		return low
	}
	low, high := pair(halves[0], halves[1]), pair(halves[2], halves[3])
	even, odd := g.XMM(), g.XMM()
	g.VMOVLHPS(high, low, even)
	g.VMOVHLPS(low, high, odd)
	g.VADDPS(odd, even, even)
	g.VADDPS(at(dst, 0), even, even)
	g.VMOVUPS(even, at(dst, 0))
	g.ADDQ(operand.I8(16), dst)
	g.ADDQ(operand.I8(16), rows)
	g.DECQ(fours)
	g.JNZ(operand.LabelRef("four"))
	g.end()
}
