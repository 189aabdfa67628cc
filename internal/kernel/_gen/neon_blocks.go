package main

import (
	"fmt"
	"slices"
)

// neonBlocks is [blockwise] for arm64. Four registers for each block would not leave enough of
// them, so the body of a loop is written once for each quarter of a block.
type neonBlocks struct {
	*neonFile
	pointers int   // general registers in use
	free     []int // vector registers
	quarter  int   // that the body of a loop is being written for; -1 outside
	steps    []neonStep
}

// neonValue is a block. One that is made in the body of a loop gets its register when the body is
// complete, for as long as it is needed.
type neonValue struct{ registers []int } // for each quarter

// neonStep is an instruction of the body of a loop.
type neonStep struct {
	values []*neonValue
	write  func(registers []int)
}

// tableRegister points to the constants, which are loaded where they are needed.
const tableRegister = "R15"

// writeConstants writes the table of constants, a register's worth of each.
func (f *neonFile) writeConstants() {
	f.code.WriteString("\n")
	for i, c := range constants {
		for half := range 2 {
			fmt.Fprintf(&f.code, "DATA constants<>+%d(SB)/8, $%#016x\n", 16*i+8*half, uint64(c.bits)<<32|uint64(c.bits))
		}
	}
	fmt.Fprintf(&f.code, "GLOBL constants<>(SB), RODATA|NOPTR, $%d\n", 16*len(constants))
}

func (b *neonBlocks) function(i isa, name, parameters, doc string) {
	b.begin(kernel{name: name, set: i, parameters: parameters}, doc)
	b.pointers, b.quarter, b.free = 0, -1, nil
	for r := range 32 {
		b.free = append(b.free, r)
	}
}

func (b *neonBlocks) take() (register int) {
	register, b.free = b.free[0], b.free[1:]
	return register
}

func (b *neonBlocks) argument(name string) string {
	register := fmt.Sprint("R", b.pointers)
	b.pointers++
	b.into(register, name)
	return register
}

func (b *neonBlocks) splat(name string) *neonValue {
	r := b.take()
	b.line("FMOVS %s+%d(FP), F%d", name, b.offsets[name], r)
	b.line("VDUP V%d.S[0], V%[1]d.S4", r)
	return &neonValue{[]int{r, r, r, r}}
}

func (b *neonBlocks) useExp() { b.line("MOVD $constants<>(SB), %s", tableRegister) }
func (b *neonBlocks) end()    { b.line("RET") }

func (b *neonBlocks) loop(pointers []string, body func()) {
	blocks := b.argument("blocks")
	b.label("loop")
	for b.quarter = 0; b.quarter < 4; b.quarter++ {
		body()
		b.flush()
	}
	b.quarter = -1
	for _, p := range pointers {
		b.line("ADD $%d, %s", blockBytes, p)
	}
	b.repeat(blocks, "loop")
}

// flush writes the steps of a quarter.
func (b *neonBlocks) flush() {
	own := map[*neonValue]int{}
	for i, s := range b.steps {
		var registers []int
		for _, v := range s.values {
			if _, has := own[v]; v.registers != nil {
				own[v] = v.registers[b.quarter]
			} else if !has {
				own[v] = b.take()
			}
			registers = append(registers, own[v])
		}
		s.write(registers)
		for j, v := range s.values {
			needed := slices.ContainsFunc(b.steps[i+1:], func(later neonStep) bool { return slices.Contains(later.values, v) })
			if v.registers == nil && !needed && slices.Index(s.values, v) == j {
				b.free = append(b.free, own[v])
			}
		}
	}
	b.steps = nil
}

// do adds an instruction of opcodes and returns its destination, the first value.
func (b *neonBlocks) do(name string, values ...*neonValue) *neonValue {
	b.steps = append(b.steps, neonStep{values, func(registers []int) { b.op(name, registers...) }})
	return values[0]
}

// move adds a load or a store, whose format takes an offset, a pointer and a register. Outside a
// loop it moves the whole block at once.
func (b *neonBlocks) move(format string, v *neonValue, pointer string, offset int) *neonValue {
	if b.quarter >= 0 {
		b.steps = append(b.steps, neonStep{[]*neonValue{v}, func(registers []int) { b.line(format, offset, pointer, registers[0]) }})
		return v
	}
	for q := range 4 {
		if len(v.registers) == q {
			v.registers = append(v.registers, b.take())
		}
		b.line(format, 16*q, pointer, v.registers[q])
	}
	return v
}

const neonLoad, neonStore = "FMOVQ %d(%s), F%d", "FMOVQ F%[3]d, %[1]d(%[2]s)"

func (b *neonBlocks) load(from string) *neonValue {
	return b.move(neonLoad, new(neonValue), from, 16*b.quarter)
}

func (b *neonBlocks) store(v *neonValue, to string) { b.move(neonStore, v, to, 16*b.quarter) }

func (b *neonBlocks) constant(name string) *neonValue {
	for i, c := range constants {
		if c.name == name {
			return b.move(neonLoad, new(neonValue), tableRegister, 16*i)
		}
	}
	panic("gen: no constant " + name)
}

func (b *neonBlocks) zeros() *neonValue {
	v := new(neonValue)
	return b.do("eor", v, v, v)
}

func (b *neonBlocks) copy(x *neonValue) *neonValue   { return b.do("orr", new(neonValue), x, x) }
func (b *neonBlocks) add(x, y *neonValue) *neonValue { return b.do("fadd", new(neonValue), x, y) }
func (b *neonBlocks) sub(x, y *neonValue) *neonValue { return b.do("fsub", new(neonValue), x, y) }
func (b *neonBlocks) mul(x, y *neonValue) *neonValue { return b.do("fmul", new(neonValue), x, y) }
func (b *neonBlocks) div(x, y *neonValue) *neonValue { return b.do("fdiv", new(neonValue), x, y) }
func (b *neonBlocks) addTo(z, x *neonValue)          { b.do("fadd", z, z, x) }
func (b *neonBlocks) maxTo(z, x *neonValue)          { b.do("bit", z, x, b.do("fcmgt", new(neonValue), x, z)) }
func (b *neonBlocks) fmaTo(z, x, y *neonValue)       { b.do("fmla", z, x, y) }

// exp is exp32 of a block: see exp.go of package kernel for the steps. fmin and fmax pass NaN on.
func (b *neonBlocks) exp(x *neonValue) *neonValue {
	c := b.constant
	y := b.do("fmin", new(neonValue), x, c("expMax"))
	b.do("fmax", y, y, c("expMin"))
	magic := c("magic")
	t := b.do("fmla", b.copy(magic), y, c("log2E"))
	n := b.sub(t, magic)
	b.do("fmls", y, n, c("ln2Hi"))
	b.do("fmls", y, n, c("ln2Lo"))
	p := c("c6")
	for _, name := range []string{"c5", "c4", "c3", "c2", "one", "one"} {
		p = b.do("fmla", c(name), p, y)
	}
	b.do("sub", t, t, magic) // the integer n
	half, bias := b.do("sshr #1", new(neonValue), t), c("bias")
	b.do("sub", t, t, half)
	for _, h := range []*neonValue{half, t} {
		b.do("add", h, h, bias)
		b.do("fmul", p, p, b.do("shl #23", h, h))
	}
	return p
}
