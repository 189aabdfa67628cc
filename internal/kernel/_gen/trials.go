package main

import (
	"fmt"
	"math"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// trials generates the loops of searches for scales: the lanes are trials, each of which takes the
// weights in their order.
func trials(g *gen) {
	for _, i := range []isa{avx512, avx2} {
		g.trial(i, false)
		g.trial(i, true)
	}
}

// trialSignature describes the function for the sums of a fit, or for the errors.
func trialSignature(errors bool) (name, parameters, doc string) {
	name, parameters = "fitTrials", "sums *[3][8]float64, x, importance *float64, n int, inverse, offset *[8]float64, low, top float64, table *[512]float64"
	sum := `
		q := importance[i] * k
		sums[0][j] += q
		sums[1][j] += q * k
		sums[2][j] += q * x[i]`
	if errors {
		name, parameters = "errTrials", "sums *[8]float64, x, importance *float64, n int, scale, inverse, offset *[8]float64, low, top float64, table *[512]float64"
		sum = `
		d := x[i] - offset[j] - scale[j]*k
		sums[j] += d * d * importance[i]`
	}
	return name, parameters, `computes, for 8 trials j and n weights, n >= 1,

	for i := range n {
		k := min(max((x[i]-offset[j])*inverse[j], low), top)
		if table == nil {
			k = math.RoundToEven(k)
		} else {
			k = table[int(2*k+256)&511]
		}` + sum + `
	}`
}

// trial generates the sums of a fit, or the errors, of 8 trials.
func (g *gen) trial(i isa, errors bool) {
	name, parameters, doc := trialSignature(errors)
	g.function(i, name, parameters, doc)
	table := g.argument("table")
	g.TESTQ(table, table)
	g.JZ(operand.LabelRef("integers"))
	g.trialLoops(errors, &table)
	g.Label("integers")
	g.trialLoops(errors, nil)
}

// trialLoops generates the loops that round to the entries of a table or, where that is nil, to
// integers, and the end of the function.
func (g *gen) trialLoops(errors bool, table *reg.GPVirtual) {
	sums, x, v, n := g.argument("sums"), g.argument("x"), g.argument("importance"), g.argument("n")
	splat := func(name string) reg.VecVirtual {
		r := g.reg()
		g.VBROADCASTSD(g.address(name), r)
		return r
	}
	constant := func(value float64) reg.VecVirtual {
		bits, low, r := g.GP64(), g.XMM(), g.reg()
		g.MOVQ(operand.U64(math.Float64bits(value)), bits)
		g.VMOVQ(bits, low)
		g.VBROADCASTSD(low, r)
		return r
	}
	low, top := splat("low"), splat("top")
	shift, loop := constant(3<<51), "integers%d"
	var last reg.VecVirtual
	if table != nil {
		shift, loop = constant(256), "table%d"
		bits, low := g.GP32(), g.XMM()
		g.MOVL(operand.U32(511), bits)
		g.VMOVD(bits, low)
		last = low
		if g.isa == avx512 {
			last = g.YMM()
		}
		g.VPBROADCASTD(low, last)
	}
	pointers := map[string]reg.GPVirtual{"inverse": g.argument("inverse"), "offset": g.argument("offset")}
	if errors {
		pointers["scale"] = g.argument("scale")
	}
	for part := range 64 / g.bytes { // of the trials
		load := func(name string) reg.VecVirtual {
			r := g.reg()
			g.VMOVUPD(at(pointers[name], part*g.bytes), r)
			return r
		}
		inverse, offset := load("inverse"), load("offset")
		var scale reg.VecVirtual
		acc := make([]reg.VecVirtual, 3)
		if errors {
			scale, acc = load("scale"), acc[:1]
		}
		for a := range acc {
			acc[a] = g.reg()
			g.VXORPD(acc[a], acc[a], acc[a])
		}
		px, pv, left := g.GP64(), g.GP64(), g.GP64()
		g.MOVQ(x, px)
		g.MOVQ(v, pv)
		g.MOVQ(n, left)
		label := fmt.Sprintf(loop, part)
		g.Label(label)
		w, weight, t := g.reg(), g.reg(), g.reg()
		g.VBROADCASTSD(at(px, 0), w)
		g.VBROADCASTSD(at(pv, 0), weight)
		d := g.reg()
		g.VSUBPD(offset, w, d)
		g.VMULPD(inverse, d, t)
		g.VMAXPD(t, low, t) // t where neither is larger
		g.VMINPD(t, top, t)
		if table != nil {
			g.look(*table, last, shift, t)
		} else {
			g.VADDPD(shift, t, t)
			g.VSUBPD(shift, t, t)
		}
		if errors {
			g.VMULPD(t, scale, t)
			g.VSUBPD(t, d, d)
			g.VMULPD(d, d, d)
			g.VMULPD(weight, d, d)
			g.VADDPD(d, acc[0], acc[0])
		} else {
			q := g.reg()
			g.VMULPD(t, weight, q)
			g.VADDPD(q, acc[0], acc[0])
			g.VMULPD(q, t, t)
			g.VADDPD(t, acc[1], acc[1])
			g.VMULPD(w, q, q)
			g.VADDPD(q, acc[2], acc[2])
		}
		g.ADDQ(operand.I8(8), px)
		g.ADDQ(operand.I8(8), pv)
		g.DECQ(left)
		g.JNZ(operand.LabelRef(label))
		for a := range acc {
			g.VMOVUPD(acc[a], at(sums, 64*a+part*g.bytes))
		}
	}
	g.end()
}

// reg returns a register of 8 or 4 numbers.
func (g *gen) reg() reg.VecVirtual {
	if g.isa == avx512 {
		return g.ZMM()
	}
	return g.YMM()
}

// look replaces t by its entry of the table, a NaN by any entry.
func (g *gen) look(table reg.Register, last, middle, t reg.VecVirtual) {
	g.VADDPD(t, t, t)
	g.VADDPD(middle, t, t)
	if g.isa == avx512 {
		index, all := g.YMM(), g.K()
		g.VCVTTPD2DQ(t, index)
		g.VPANDD(last, index, index)
		g.KXNORB(all, all, all)
		g.VGATHERDPD(operand.Mem{Base: table, Index: index, Scale: 8}, all, t)
		return
	}
	index, all := g.XMM(), g.YMM()
	g.VCVTTPD2DQY(t, index)
	g.VPAND(last, index, index)
	g.VPCMPEQD(all, all, all)
	g.VGATHERDPD(all, operand.Mem{Base: table, Index: index, Scale: 8}, t)
}
