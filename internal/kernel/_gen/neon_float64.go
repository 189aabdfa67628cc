package main

import "fmt"

// quad returns four consecutive registers of two float64 numbers each.
func quad(first int) string {
	return fmt.Sprintf("[V%d.D2, V%d.D2, V%d.D2, V%d.D2]", first, first+1, first+2, first+3)
}

// trial writes the sums of a fit, or the errors, of 8 trials: see [gen.trial].
func (f *neonFile) trial(errors bool) {
	// The first of four registers each, then single ones.
	const sums, inverse, offset, scale, low, top, middle, x, importance, d, k, q = 0, 12, 16, 20, 24, 25, 26, 27, 28, 29, 30, 31
	name, parameters, doc := trialSignature(errors)
	f.begin(kernel{name: name, set: neon, parameters: parameters}, doc)
	load := func(name string, first int) {
		f.into("R0", name)
		f.line("VLD1 (R0), %s", quad(first))
	}
	load("inverse", inverse)
	load("offset", offset)
	count := 3 // of sums
	if errors {
		count = 1
		load("scale", scale)
	}
	f.line("FMOVD low+%d(FP), F%d", f.offsets["low"], low)
	f.line("FMOVD top+%d(FP), F%d", f.offsets["top"], top)
	f.line("FMOVD $(256.0), F%d", middle)
	for _, r := range []int{low, top, middle} {
		f.line("VDUP V%d.D[0], V%[1]d.D2", r)
	}
	for i, name := range []string{"sums", "x", "importance", "n", "table"} {
		f.into(fmt.Sprint("R", i), name)
	}
	for v := range 4 * count {
		f.zero(sums + v)
	}
	f.line("CBZ R4, integers")
	for _, loop := range []string{"table", "integers"} {
		f.label(loop)
		f.line("VLD1R.P 8(R1), [V%d.D2]", x)
		f.line("VLD1R.P 8(R2), [V%d.D2]", importance)
		for j := range 4 {
			f.op("fsub.2d", d, x, offset+j)
			f.op("fmul.2d", k, d, inverse+j)
			f.op("fmax.2d", k, k, low)
			f.op("fmin.2d", k, k, top)
			if loop == "table" {
				f.look(k, middle)
			} else {
				f.op("frintn.2d", k, k)
			}
			if errors {
				f.op("fmul.2d", k, k, scale+j)
				f.op("fsub.2d", d, d, k)
				f.op("fmul.2d", d, d, d)
				f.op("fmul.2d", d, d, importance)
				f.op("fadd.2d", sums+j, sums+j, d)
				continue
			}
			f.op("fmul.2d", q, k, importance)
			f.op("fmul.2d", k, k, q)
			f.op("fmul.2d", d, q, x)
			for i, term := range []int{q, k, d} {
				f.op("fadd.2d", sums+4*i+j, sums+4*i+j, term)
			}
		}
		f.repeat("R3", loop)
		for i := range count {
			f.line("VST1.P %s, 64(R0)", quad(sums+4*i))
		}
		f.line("RET")
	}
}

// look replaces the numbers of register k by their entries of the table at R4.
func (f *neonFile) look(k, middle int) {
	f.op("fadd.2d", k, k, k)
	f.op("fadd.2d", k, k, middle)
	f.op("fcvtzs.2d", k, k)
	for lane := range 2 {
		f.line("VMOV V%d.D[%d], R%d", k, lane, 5+lane)
	}
	for lane := range 2 {
		f.line("AND $511, R%d", 5+lane)
		f.line("ADD R%d<<3, R4, R%[1]d", 5+lane)
		f.line("VLD1 (R%d), V%d.D[%d]", 5+lane, k, lane)
	}
}

// tile64 writes a tile of so many rows and 8 columns of a product in float64: see [gen.tile64]. Row
// r of C is in V(4r) … V(4r+3), and is multiplied through R(8+r).
func (f *neonFile) tile64(rows int) {
	const panel, number = 24, 28
	f.begin(tile64Signature(neon, rows, 8))
	for i, name := range []string{"k", "lda", "b", "c", "ldc"} {
		f.into(fmt.Sprint("R", i), name)
	}
	f.into("R8", "a")
	f.line("MOVD R3, R6")
	for r := range rows {
		if r > 0 {
			f.line("ADD R1, R%d, R%d", 7+r, 8+r)
		}
		f.line("VLD1 (R6), %s", quad(4*r))
		f.line("ADD R4, R6")
	}
	f.label("loop")
	f.line("VLD1 (R2), %s", quad(panel))
	f.line("ADD $%d, R2", 8*16)
	for r := range rows {
		f.line("VLD1R.P 8(R%d), [V%d.D2]", 8+r, number+r)
		for v := range 4 {
			f.op("fmls.2d", 4*r+v, number+r, panel+v)
		}
	}
	f.repeat("R0", "loop")
	for r := range rows {
		f.line("VST1 %s, (R3)", quad(4*r))
		f.line("ADD R4, R3")
	}
	f.line("RET")
}
