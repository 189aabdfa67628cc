package main

import (
	"cmp"
	"fmt"
	"strings"
)

// rowsNEON x 16 is the tile of C that leaves 8 of the 32 registers of arm64 for B and A.
const rowsNEON = 6

// arm64 generates the kernels for arm64. avo supports only amd64, so this writes text.
func arm64() *neonFile {
	f := new(neonFile)
	for rows := 1; rows <= rowsNEON; rows++ {
		f.begin(kernel{"matmul", neon, matmulParameters, rows, 16}, fmt.Sprintf(matmulDoc, rows, 16, " Nothing is fetched ahead."))
		f.tile(rows)
	}
	f.begin(kernel{name: "peak", set: neon, parameters: "steps int, x float32"}, `runs a register-only loop on 24 vectors of 4 numbers, steps >= 1.

	for range steps {
		for i := range s {
			s[i] = fma32(x, x, s[i])
		}
	}`)
	f.peak()
	f.writeConstants()
	functions[string, *neonValue](&neonBlocks{neonFile: f}, neon)
	f.trial(false)
	f.trial(true)
	f.tile64(4)
	f.tile64(1)
	f.widen("decodeBF16", "shll", "BF16")
	f.widen("decodeF16", "fcvtl", "F16")
	return f
}

// neonFile is the assembly generated so far, with its Go declarations.
type neonFile struct {
	kernels            []kernel
	code, declarations strings.Builder
	offsets            map[string]int // of the current function's arguments
}

// begin begins a function. Its comment is doc, which quotes the Go loop that the function computes.
func (f *neonFile) begin(k kernel, doc string) {
	f.kernels, f.offsets = append(f.kernels, k), map[string]int{}
	arguments, waiting := 0, []string{} // their bytes; names whose type is still to come
	for p := range strings.SplitSeq(k.parameters, ", ") {
		name, kind, typed := strings.Cut(p, " ")
		if waiting = append(waiting, name); !typed {
			continue
		}
		size := cmp.Or(map[string]int{"bool": 1, "float32": 4}[kind], 8)
		for _, name := range waiting {
			f.offsets[name] = (arguments + size - 1) / size * size
			arguments = f.offsets[name] + size
		}
		waiting = nil
	}
	doc = strings.NewReplacer("\n\t", "\n//\t", "\n", "\n// ").Replace(doc)
	fmt.Fprintf(&f.declarations, "\n// %s %s\n//\n//go:noescape\nfunc %s(%s)\n", k.function(), doc, k.function(), k.parameters)
	fmt.Fprintf(&f.code, "\n// func %s(%s)\nTEXT ·%s(SB), NOSPLIT, $0-%d\n", k.function(), k.parameters, k.function(), arguments)
}

func (f *neonFile) line(format string, args ...any) { fmt.Fprintf(&f.code, "\t"+format+"\n", args...) }

func (f *neonFile) label(name string) { fmt.Fprintf(&f.code, "\n%s:\n", name) }

// into loads an integer or a pointer into a register.
func (f *neonFile) into(register, argument string) {
	f.line("MOVD %s+%d(FP), %s", argument, f.offsets[argument], register)
}

// opcodes has vector instructions with all registers 0, since Go's assembler lacks most that are
// for floating point. They are for 4 lanes unless they end in ".2d". Source: Arm Architecture
// Reference Manual, "Data Processing – Scalar Floating-Point and Advanced SIMD".
var opcodes = map[string]uint32{
	"fadd": 0x4e20d400, "fsub": 0x4ea0d400, "fmul": 0x6e20dc00, "fdiv": 0x6e20fc00, "fmax": 0x4e20f400, "fmin": 0x4ea0f400,
	"fmla": 0x4e20cc00, "fmls": 0x4ea0cc00, "fcmgt": 0x6ea0e400, "bit": 0x6ea01c00, "orr": 0x4ea01c00, "eor": 0x6e201c00,
	"add": 0x4ea08400, "sub": 0x6ea08400, "sshr #1": 0x4f3f0400, "shl #23": 0x4f375400,
	"shll": 0x2e613800, "shll2": 0x6e613800, "fcvtl": 0x0e217800, "fcvtl2": 0x4e217800,
	"fadd.2d": 0x4e60d400, "fsub.2d": 0x4ee0d400, "fmul.2d": 0x6e60dc00, "fmax.2d": 0x4e60f400, "fmin.2d": 0x4ee0f400,
	"fmls.2d": 0x4ee0cc00, "frintn.2d": 0x4e618800, "fcvtzs.2d": 0x4ee1b800,
}

// op writes an instruction of opcodes on two or three vector registers, the destination first.
func (f *neonFile) op(name string, registers ...int) {
	word, ok := opcodes[name]
	if !ok {
		panic("gen: no instruction " + name)
	}
	var names []string
	for i, r := range registers {
		word, names = word|uint32(r)<<[]int{0, 5, 16}[i], append(names, fmt.Sprint("v", r))
	}
	f.line("WORD $%#08x // %s %s", word, name, strings.Join(names, ", "))
}

// widen writes a function that turns numbers of a 16-bit type into float32.
func (f *neonFile) widen(name, instruction, kind string) {
	f.begin(kernel{name: name, set: neon, parameters: "dst *float32, src *byte, blocks int"}, "decodes 16·blocks little-endian "+kind+" numbers, blocks >= 1.")
	f.into("R0", "dst")
	f.into("R1", "src")
	f.into("R2", "blocks")
	f.label("loop")
	f.line("VLD1.P 32(R1), [V4.H8, V5.H8]")
	for v := range 4 {
		f.op(instruction+[]string{"", "2"}[v%2], v, 4+v/2)
	}
	f.line("VST1.P [V0.S4, V1.S4, V2.S4, V3.S4], 64(R0)")
	f.repeat("R2", "loop")
	f.line("RET")
}

// repeat counts a register down and jumps to a label unless it is 0.
func (f *neonFile) repeat(register, label string) {
	f.line("SUBS $1, %s", register)
	f.line("BNE %s", label)
}

func (f *neonFile) zero(vector int) { f.line("VEOR V%d.B16, V%d.B16, V%d.B16", vector, vector, vector) }

// fma is z = fma(x, y, z) for vectors.
func (f *neonFile) fma(z, x, y int) { f.line("VFMLA V%d.S4, V%d.S4, V%d.S4", x, y, z) }

// peak writes the loop of peakNEON: as many sums as the tile has.
func (f *neonFile) peak() {
	const sums = 4 * rowsNEON
	f.line("MOVD steps+0(FP), R0")
	f.line("FMOVS x+8(FP), F%d", sums)
	f.line("VDUP V%d.S[0], V%d.S4", sums, sums)
	for v := range sums {
		f.zero(v)
	}
	f.label("loop")
	for v := range sums {
		f.fma(v, sums, sums)
	}
	f.repeat("R0", "loop")
	f.line("RET")
}

// tile writes the body of a tile's function. Row r of C is in V(4r) … V(4r+3), a step of the panel
// in V24 … V27, and the number of row r of A that it meets in V28 … V31 by turns, read through
// R(8+r).
func (f *neonFile) tile(rows int) {
	vectors := func(first int) string {
		return fmt.Sprintf("[V%d.S4, V%d.S4, V%d.S4, V%d.S4]", first, first+1, first+2, first+3)
	}
	for i, argument := range []string{"k", "a", "lda", "b", "c", "ldc"} {
		f.line("MOVD %s+%d(FP), R%d", argument, 8*i, []int{0, 8, 1, 2, 3, 4}[i])
	}
	f.line("MOVBU accumulate+48(FP), R5")
	for r := 1; r < rows; r++ {
		f.line("ADD R1, R%d, R%d", 7+r, 8+r)
	}
	f.line("CBZ R5, zero")
	f.line("MOVD R3, R6")
	for r := range rows {
		f.line("VLD1 (R6), %s", vectors(4*r))
		f.line("ADD R4, R6")
	}
	f.line("B loop")
	f.label("zero")
	for v := range 4 * rows {
		f.zero(v)
	}
	f.label("loop")
	f.line("VLD1 (R2), %s", vectors(24))
	f.line("ADD $%d, R2", panelBytes)
	for r := range rows {
		x := 28 + r%4
		f.line("VLD1R.P 4(R%d), [V%d.S4]", 8+r, x)
		for v := range 4 {
			f.fma(4*r+v, x, 24+v)
		}
	}
	f.repeat("R0", "loop")
	for r := range rows {
		f.line("VST1 %s, (R3)", vectors(4*r))
		f.line("ADD R4, R3")
	}
	f.line("RET")
}
