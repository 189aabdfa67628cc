package main

import (
	"fmt"
	"math"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// codebook generates the searches of the types with a codebook. AVX-512 runs them as they are.
func codebook(g *gen) {
	g.nearestPoints(4)
	g.nearestPoints(8)
	g.leastErrors()
}

// These are the offsets of the fields of kernel.Octet, its size, and kernel.octetBatch.
const (
	octetX, octetV, octetScale, octetOffset        = 0, 8, 16, 24
	octetSums, octetCodes, octetSigns, octetUnsure = 32, 48, 52, 53
	octetBytes, octetBatch                         = 56, 32
)

// The stages of a search pass these numbers of each octet to each other, on the stack.
const (
	stateSizes      = 0   // [8]float64: the weights in units of the scale, without sign or offset
	stateSingle     = 64  // [8]float32: the same
	stateImportance = 96  // [8]float32
	stateCells      = 128 // [8]int32: the index of each weight's value, later each point's cell
	stateMargins    = 160 // [8]float32: the lead that the best point needs
	stateErrors     = 192 // [2][16]float32: the errors of the points in one or two lists
	stateBytes      = 320
)

// search generates the search for points of dim coordinates.
//
// The steps for one octet form a long chain, in which the CPU would mostly wait. Each stage is
// therefore a loop over all octets, whose iterations overlap.
type search struct {
	*gen
	dim          int
	states       reg.GPVirtual // of all octets
	octet, state reg.GPVirtual // of the current octet
}

func (g *gen) nearestPoints(dim int) {
	g.function(avx2, fmt.Sprint("nearest", dim), "octets *byte, n int, values *[8]float32, count int, per float64, "+
		"signs int, even bool, near *uint32, coordinates *float64",
		"does what Codebook.round does for 1 to 32 octets, or marks them as unsure.")
	g.Attributes(0) // The frame is too large for NOSPLIT.
	s := search{gen: g, dim: dim, states: g.GP64()}
	g.LEAQ(g.AllocLocal(octetBatch*stateBytes+64).Offset(63), s.states)
	g.ANDQ(operand.I8(-64), s.states)
	s.sizes()
	g.CMPB(g.address("even"), operand.U8(0))
	g.JEQ(operand.LabelRef("anySigns"))
	s.evenSigns()
	g.Label("anySigns")
	s.cellsAndMargins()
	s.errors()
	s.best()
	s.sums()
	g.end()
}

// stage generates a loop over the octets.
func (s *search) stage(name string, body func()) {
	s.octet, s.state = s.argument("octets"), s.GP64()
	s.MOVQ(s.states, s.state)
	left := s.argument("n")
	s.Label(name)
	body()
	s.ADDQ(operand.I8(octetBytes), s.octet)
	s.ADDQ(operand.I32(stateBytes), s.state)
	s.DECQ(left)
	s.JNZ(operand.LabelRef(name))
}

// op returns x op y in a new register.
func (g *gen) op(instruction func(...operand.Op), x, y operand.Op) reg.VecVirtual {
	r := g.YMM()
	instruction(y, x, r)
	return r
}

// repeat returns a register with four copies of 64 bits.
func (g *gen) repeat(bits uint64) reg.VecVirtual {
	word := g.GP64()
	g.MOVQ(operand.U64(bits), word)
	return g.repeatWord(word)
}

func (g *gen) repeatWord(word reg.GPVirtual) reg.VecVirtual {
	r := g.YMM()
	g.VMOVQ(word, r.AsX())
	g.VPBROADCASTQ(r.AsX(), r)
	return r
}

func (g *gen) repeat32(x float32) reg.VecVirtual {
	return g.repeat(uint64(math.Float32bits(x)) * (1<<32 + 1))
}

// broadcast returns a register with four copies of a float64 in memory.
func (g *gen) broadcast(x operand.Mem) reg.VecVirtual {
	r := g.YMM()
	g.VBROADCASTSD(x, r)
	return r
}

// broadcast32 returns a register with eight copies of a float32 in memory.
func (g *gen) broadcast32(x operand.Mem) reg.VecVirtual {
	r := g.YMM()
	g.VBROADCASTSS(x, r)
	return r
}

func (g *gen) fetch(x operand.Mem) reg.VecVirtual {
	r := g.YMM()
	g.VMOVUPS(x, r)
	return r
}

// across combines each group of 4 or 8 elements of 32 bits, and leaves the result in all of them.
func (g *gen) across(instruction func(...operand.Op), x reg.VecVirtual, group int) reg.VecVirtual {
	other := g.YMM()
	if group == 8 {
		g.VPERM2F128(operand.U8(1), x, x, other)
		x = g.op(instruction, x, other)
	}
	for _, order := range []operand.U8{0x4e, 0xb1} {
		g.VPSHUFD(order, x, other)
		x = g.op(instruction, x, other)
	}
	return x
}

// mask returns the sign bits of the elements of two registers, which have so many elements each.
func (g *gen) mask(x [2]reg.VecVirtual, elements int) reg.GPVirtual {
	instruction, low, high := g.VMOVMSKPS, g.GP64(), g.GP64()
	if elements == 4 {
		instruction = g.VMOVMSKPD
	}
	instruction(x[0], low.As32())
	instruction(x[1], high.As32())
	g.SHLQ(operand.U8(elements), high)
	g.ORQ(high, low)
	return low
}

// These are predicates of VCMPPS and VCMPPD. notGreater also holds if either number is NaN.
const less, notGreater operand.U8 = 0x11, 0x1a

func (s *search) field(offset int) reg.GPVirtual {
	r := s.GP64()
	s.MOVQ(at(s.octet, offset), r)
	return r
}

// firstValue returns the codebook's first value in float64.
func (s *search) firstValue() reg.VecVirtual {
	r := s.broadcast32(at(s.argument("values"), 0))
	s.VCVTPS2PD(r.AsX(), r)
	return r
}

// narrow stores two registers of float64 numbers in 32 bits each. It stores them at once, because a
// load that spans two recent stores has to wait for both.
func (s *search) narrow(convert func(from, to operand.Op), x [2]reg.VecVirtual, offset int) {
	low, high := s.YMM(), s.XMM()
	convert(x[0], low.AsX())
	convert(x[1], high)
	s.VINSERTF128(operand.U8(1), high, low, low)
	s.VMOVUPS(low, at(s.state, offset))
}

// sizes computes the sizes, signs and cells of the weights, exactly as Go does.
func (s *search) sizes() {
	signs, word := s.argument("signs"), s.GP64()
	s.MOVQ(signs, word)
	s.SHLQ(operand.U8(63), word)
	drop := s.repeatWord(word) // the sign bit, if weights have separate signs
	first, per := s.firstValue(), s.broadcast(s.address("per"))
	zero, half, one := s.repeat(0), s.repeat(math.Float64bits(0.5)), s.repeat(math.Float64bits(1))
	last := s.YMM()
	s.VMOVQ(s.argument("count"), last.AsX())
	s.VPBROADCASTD(last.AsX(), last)
	s.VCVTDQ2PD(last.AsX(), last)
	s.VSUBPD(one, last, last)
	toSingle := func(from, to operand.Op) { s.VCVTPD2PSY(from, to) }
	s.stage("sizes", func() {
		x, v := s.field(octetX), s.field(octetV)
		inverse := s.op(s.VDIVPD, one, s.broadcast(at(s.octet, octetScale)))
		offset := s.broadcast(at(s.octet, octetOffset))
		var negative, size, importance [2]reg.VecVirtual
		for i := range size {
			w := s.fetch(at(x, 32*i))
			negative[i] = s.YMM()
			s.VCMPPD(less, zero, w, negative[i])
			s.VANDNPD(w, drop, w)
			size[i] = s.op(s.VSUBPD, s.op(s.VMULPD, w, inverse), offset)
			s.VMOVUPD(size[i], at(s.state, stateSizes+32*i))
		}
		bits := s.mask(negative, 4)
		s.ANDQ(signs, bits)
		s.MOVB(bits.As8(), at(s.octet, octetSigns))
		s.narrow(toSingle, size, stateSingle)
		for i := range importance {
			importance[i] = s.fetch(at(v, 32*i))
		}
		s.narrow(toSingle, importance, stateImportance)
		// A negative scale would make the costs of signs negative, which Go orders differently.
		s.CMPQ(at(s.octet, octetScale), operand.I8(0))
		s.SETLT(at(s.octet, octetUnsure))
	})
	s.stage("cells", func() {
		var cell [2]reg.VecVirtual
		for i := range cell {
			t := s.op(s.VSUBPD, s.fetch(at(s.state, stateSizes+32*i)), first)
			t = s.op(s.VADDPD, s.op(s.VMULPD, t, per), half)
			cell[i] = s.op(s.VMINPD, s.op(s.VMAXPD, t, zero), last) // NaN becomes 0.
		}
		s.narrow(func(from, to operand.Op) { s.VCVTTPD2DQY(from, to) }, cell, stateCells)
	})
}

// evenSigns changes the cheapest sign of each octet that has an odd number of negative weights.
func (s *search) evenSigns() {
	first, values := s.firstValue(), s.fetch(at(s.argument("values"), 0))
	s.stage("costs", func() {
		v, nearest := s.field(octetV), s.YMM()
		s.VPERMPS(values, s.fetch(at(s.state, stateCells)), nearest)
		for i := range 2 {
			if i == 1 {
				s.VEXTRACTF128(operand.U8(1), nearest, nearest.AsX())
			}
			size, value := s.fetch(at(s.state, stateSizes+32*i)), s.YMM()
			s.VCVTPS2PD(nearest.AsX(), value)
			right, wrong := s.op(s.VSUBPD, size, value), s.op(s.VADDPD, size, first)
			cost := s.op(s.VSUBPD, s.op(s.VMULPD, wrong, wrong), s.op(s.VMULPD, right, right))
			s.VMOVUPD(s.op(s.VMULPD, cost, at(v, 32*i)), at(s.state, stateErrors+32*i))
		}
	})
	s.stage("signs", func() {
		cost := [2]reg.VecVirtual{s.fetch(at(s.state, stateErrors)), s.fetch(at(s.state, stateErrors+32))}
		least, other := s.op(s.VMINPD, cost[0], cost[1]), s.YMM()
		s.VPERM2F128(operand.U8(1), least, least, other)
		s.VMINPD(other, least, least)
		s.VPSHUFD(operand.U8(0x4e), least, other)
		s.VMINPD(other, least, least)
		for _, c := range cost {
			s.VCMPPD(notGreater, least, c, c)
		}
		j := s.mask(cost, 4)
		s.BSFQ(j, j)

		// A branch would be unpredictable, so an even number takes these steps without effect.
		odd, bit, signs := s.GP64(), s.GP64(), s.GP64()
		s.MOVBQZX(at(s.octet, octetSigns), signs)
		s.XORQ(odd, odd)
		s.TESTB(signs.As8(), signs.As8())
		s.SETPC(odd.As8())
		s.MOVQ(signs, bit)
		s.BTCQ(j, bit)
		s.TESTQ(odd, odd)
		s.CMOVQNE(bit, signs)
		s.MOVB(signs.As8(), at(s.octet, octetSigns))
		s.LEAQ(at(odd, -1), bit)
		s.ANDL(bit.As32(), at(s.state, stateCells).Idx(j, 4))
		s.SHLQ(operand.U8(31), odd)
		s.XORL(odd.As32(), at(s.state, stateSingle).Idx(j, 4))
		s.XORL(odd.As32(), at(s.state, stateSizes+4).Idx(j, 8))
	})
}

// cellsAndMargins computes the offset of each point's list, and the lead that its best point needs.
//
// Let u be 2⁻²⁴, let m be the size of a weight plus that of the largest value, and let S be the sum
// of v·m². In float32 a difference is off by at most 2u·m and its square by 5u·m². The importance
// adds u·S to the error of the sum, and the additions 8u·S. So two sums are in the right order if
// they differ by more than 28u·S, and the margin is 32u·S. A tiny number is added to v to cover
// underflow. After an overflow the margin is not finite, and no point has that lead.
func (s *search) cellsAndMargins() {
	count, power := s.argument("count"), s.GP64()
	s.MOVQ(operand.U32(1), power)
	for j := range 8 { // The first state's errors are free to build the place values in.
		if j == s.dim {
			s.MOVQ(operand.U32(1), power)
		}
		s.MOVL(power.As32(), at(s.states, stateErrors+4*j))
		s.IMULQ(count, power)
	}
	places, values := s.fetch(at(s.states, stateErrors)), s.argument("values")
	magnitude := s.repeat(0x7fffffff_7fffffff)
	top := s.across(s.VMAXPS, s.op(s.VANDPS, magnitude, at(values, 0)), 8)
	tiny, factor := s.repeat32(0x1p-60), s.repeat32(0x1p-19)
	near := s.argument("near")
	s.stage("margins", func() {
		cell := s.across(s.VPADDD, s.op(s.VPMADDWD, places, at(s.state, stateCells)), s.dim)
		s.VPSLLD(operand.U8(6), cell, cell) // A list has 64 bytes.
		s.VMOVUPS(cell, at(s.state, stateCells))
		for point := range 8 / s.dim { // The lists do not fit into the first-level cache.
			s.PREFETCHT0(at(s.list(near, point), 0))
		}
		m := s.op(s.VADDPS, s.op(s.VANDPS, magnitude, at(s.state, stateSingle)), top)
		bound := s.op(s.VMULPS, s.op(s.VMULPS, m, m), s.op(s.VADDPS, tiny, at(s.state, stateImportance)))
		s.VMOVUPS(s.op(s.VMULPS, s.across(s.VADDPS, bound, s.dim), factor), at(s.state, stateMargins))
	})
}

// list returns the address of the list for an octet's first or second point.
func (s *search) list(near reg.GPVirtual, point int) reg.GPVirtual {
	r := s.GP64()
	s.MOVL(at(s.state, stateCells+16*point), r.As32())
	s.ADDQ(near, r)
	return r
}

// errors computes the errors of the points in the lists, in float32. Each lane is one point.
func (s *search) errors() {
	near, values := s.argument("near"), s.fetch(at(s.argument("values"), 0))
	s.stage("errors", func() {
		for point := range 8 / s.dim {
			list := s.list(near, point)
			indices := [2]reg.VecVirtual{s.fetch(at(list, 0)), s.fetch(at(list, 32))}
			var sums [2]reg.VecVirtual
			for j := range s.dim {
				d := s.op(s.VSUBPS, values, s.broadcast32(at(s.state, stateSingle+16*point+4*j)))
				squares, v := s.op(s.VMULPS, d, d), s.broadcast32(at(s.state, stateImportance+16*point+4*j))
				for i, index := range indices {
					if j > 0 {
						s.VPSRLD(operand.U8(16/s.dim), index, index)
					}
					square := s.YMM()
					if s.dim == 4 {
						s.VPERMPS(squares, index, square) // It reads three bits of the index.
					} else {
						s.VPERMILPS(index, squares, square) // It reads two.
					}
					if j == 0 {
						sums[i] = s.op(s.VMULPS, square, v)
					} else {
						s.VFMADD231PS(square, v, sums[i])
					}
				}
			}
			for i, sum := range sums {
				s.VMOVUPS(sum, at(s.state, stateErrors+64*point+32*i))
			}
		}
	})
}

// best sets the codes, and marks an octet as unsure if a second point is within the margin.
func (s *search) best() {
	near := s.argument("near")
	s.stage("best", func() {
		for point := range 8 / s.dim {
			first := at(s.state, stateErrors+64*point)
			errors := [2]reg.VecVirtual{s.fetch(first), s.fetch(first.Offset(32))}
			least := s.across(s.VMINPS, s.op(s.VMINPS, errors[0], errors[1]), 8)
			margin := s.broadcast32(at(s.state, stateMargins+16*point))
			limit := s.op(s.VADDPS, least, margin)
			for _, e := range errors {
				s.VCMPPS(notGreater, limit, e, e)
			}
			within, other := s.mask(errors, 8), s.GP64()
			s.LEAQ(at(within, -1), other)
			s.TESTQ(within, other)
			s.SETNE(other.As8())
			s.ORB(other.As8(), at(s.octet, octetUnsure))
			s.ORQ(operand.U32(1<<15), within) // Even negative importances must not lead out of the list.
			s.BSFQ(within, within)
			s.MOVWQZX(at(s.list(near, point), 2).Idx(within, 4), within)
			if point == 0 {
				s.MOVL(within.As32(), at(s.octet, octetCodes))
			} else {
				s.MOVW(within.As16(), at(s.octet, octetCodes+2))
			}
		}
	})
}

// sums computes VXK and VKK side by side, with the additions in the order that Go has.
func (s *search) sums() {
	coordinates := s.argument("coordinates")
	s.stage("sums", func() {
		v, offset, sums := s.field(octetV), s.broadcast(at(s.octet, octetOffset)), s.XMM()
		s.VXORPD(sums, sums, sums)
		var point operand.Mem
		for i := range 2 {
			if s.dim == 8 && i == 1 {
				point = point.Offset(32)
			} else {
				code := s.GP64()
				s.MOVWQZX(at(s.octet, octetCodes+2*i), code)
				s.IMUL3Q(operand.U32(8*s.dim), code, code)
				point = at(coordinates, 0).Idx(code, 1)
			}
			k := s.op(s.VADDPD, offset, point)
			vk := s.op(s.VMULPD, k, at(v, 32*i))
			vxk := s.op(s.VMULPD, vk, s.op(s.VADDPD, offset, at(s.state, stateSizes+32*i)))
			vkk := s.op(s.VMULPD, vk, k)
			terms := []reg.VecVirtual{s.op(s.VUNPCKLPD, vxk, vkk), s.op(s.VUNPCKHPD, vxk, vkk)}
			for _, t := range terms {
				s.VADDPD(t.AsX(), sums, sums)
			}
			for _, t := range terms {
				s.VEXTRACTF128(operand.U8(1), t, t.AsX())
				s.VADDPD(t.AsX(), sums, sums)
			}
		}
		s.VMULSD(at(s.octet, octetScale), sums, sums)
		s.VMOVUPD(sums, at(s.octet, octetSums))
	})
}

// leastErrors generates the least errors of roundings. Each lane is one scale.
func (g *gen) leastErrors() {
	g.function(avx2, "leastErrors", "scales *[4]float64, n int, roundings *float64, count int",
		"computes the same as leastErrorsGo, for n >= 1 and count >= 1.")
	scales, n, infinity := g.argument("scales"), g.argument("n"), g.repeat(math.Float64bits(math.Inf(1)))
	g.Label("scales")
	scale, least := g.fetch(at(scales, 0)), g.YMM()
	g.VMOVUPD(infinity, least)
	rounding, count := g.argument("roundings"), g.argument("count")
	g.Label("roundings")
	vxk := g.broadcast(at(rounding, 0))
	e := g.op(g.VMULPD, scale, g.broadcast(at(rounding, 8)))
	e = g.op(g.VMULPD, scale, g.op(g.VSUBPD, e, g.op(g.VADDPD, vxk, vxk)))
	// The minimum in both orders keeps a NaN and prefers -0 to 0, as Go's min does.
	g.VORPD(g.op(g.VMINPD, least, e), g.op(g.VMINPD, e, least), least)
	g.ADDQ(operand.I8(16), rounding)
	g.DECQ(count)
	g.JNZ(operand.LabelRef("roundings"))
	g.VMOVUPD(least, at(scales, 0))
	g.ADDQ(operand.I8(32), scales)
	g.DECQ(n)
	g.JNZ(operand.LabelRef("scales"))
	g.end()
}
