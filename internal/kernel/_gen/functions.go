package main

// blockwise writes functions on blocks of 16 float32 numbers for some architecture. P is a pointer
// in a register, and V a block in registers. Operations name their operands as the Go expression
// does and, unless their names end in "To", return a block of their own.
type blockwise[P, V any] interface {
	function(i isa, name, parameters, doc string)
	argument(name string) P
	splat(name string) V
	useExp() // before constant and exp
	// loop runs body on each of the argument "blocks", at least 1, and advances the pointers.
	loop(pointers []P, body func())
	end()

	load(from P) V
	store(v V, to P)
	constant(name string) V
	zeros() V
	copy(x V) V
	add(x, y V) V
	sub(x, y V) V
	mul(x, y V) V
	div(x, y V) V
	exp(x V) V
	addTo(z, x V)
	maxTo(z, x V) // z stays where x is NaN
	fmaTo(z, x, y V)
}

// functions generates the functions on vectors that every instruction set has.
func functions[P, V any](g blockwise[P, V], i isa) {
	elementwise(g, i)
	gradients(g, i)
	gelu(g, i)
	reductions(g, i)
}

func elementwise[P, V any](g blockwise[P, V], i isa) {
	g.function(i, "exp", "dst, x *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] = exp32(x[i])`)
	dst, x := g.argument("dst"), g.argument("x")
	g.useExp()
	g.loop([]P{dst, x}, func() {
		g.store(g.exp(g.load(x)), dst)
	})
	g.end()

	g.function(i, "siluMul", "dst, gate, up *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] = float32(gate[i]/(1+exp32(-gate[i]))) * up[i]`)
	dst, gate, up := g.argument("dst"), g.argument("gate"), g.argument("up")
	g.useExp()
	g.loop([]P{dst, gate, up}, func() {
		zero := g.zeros()
		v := g.load(gate)
		e := g.exp(g.sub(zero, v))
		g.store(g.mul(g.div(v, g.add(g.constant("one"), e)), g.load(up)), dst)
	})
	g.end()

	g.function(i, "add", "dst, x *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] += x[i]`)
	dst, x = g.argument("dst"), g.argument("x")
	g.loop([]P{dst, x}, func() {
		g.store(g.add(g.load(dst), g.load(x)), dst)
	})
	g.end()

	g.function(i, "scale", "x *float32, s float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	x[i] *= s`)
	x = g.argument("x")
	s := g.splat("s")
	g.loop([]P{x}, func() {
		g.store(g.mul(g.load(x), s), x)
	})
	g.end()

	g.function(i, "roundTo", "x *float32, step float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	x[i] = step * ((x[i]/step + 3<<22) - 3<<22)`)
	x, s = g.argument("x"), g.splat("step")
	g.useExp()
	g.loop([]P{x}, func() {
		shift := g.constant("magic")
		g.store(g.mul(s, g.sub(g.add(g.div(g.load(x), s), shift), shift)), x)
	})
	g.end()

	g.function(i, "place", "dst, x, offset, inverse, low, top *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] = min(max((x[i]-offset[i])*inverse[i], low[i]), top[i])`)
	dst, x = g.argument("dst"), g.argument("x")
	offset, inverse, low, top := g.argument("offset"), g.argument("inverse"), g.argument("low"), g.argument("top")
	g.loop([]P{dst, x, offset, inverse, low, top}, func() {
		zero := g.zeros()
		t := g.mul(g.sub(g.load(x), g.load(offset)), g.load(inverse))
		g.maxTo(t, g.load(low))
		negated := g.sub(zero, t)
		g.maxTo(negated, g.sub(zero, g.load(top)))
		g.store(g.sub(zero, negated), dst)
	})
	g.end()

	g.function(i, "scaleMul", "dst, x, weight *float32, r float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] = weight[i] * float32(x[i]*r)`)
	dst, x, weight := g.argument("dst"), g.argument("x"), g.argument("weight")
	r := g.splat("r")
	g.loop([]P{dst, x, weight}, func() {
		g.store(g.mul(g.load(weight), g.mul(g.load(x), r)), dst)
	})
	g.end()

	g.function(i, "addScaled", "dst, x *float32, s float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] = fma32(x[i], s, dst[i])`)
	dst, x = g.argument("dst"), g.argument("x")
	s = g.splat("s")
	g.loop([]P{dst, x}, func() {
		d := g.load(dst)
		g.fmaTo(d, g.load(x), s)
		g.store(d, dst)
	})
	g.end()

	g.function(i, "rope", "lo, hi, cos, sin *float32, blocks int", `computes, for 16·blocks pairs, blocks >= 1,

	lo[i], hi[i] = float32(lo[i]*cos[i])-float32(hi[i]*sin[i]), float32(hi[i]*cos[i])+float32(lo[i]*sin[i])`)
	lo, hi, cos, sin := g.argument("lo"), g.argument("hi"), g.argument("cos"), g.argument("sin")
	g.loop([]P{lo, hi, cos, sin}, func() {
		a, b, c, s := g.load(lo), g.load(hi), g.load(cos), g.load(sin)
		g.store(g.sub(g.mul(a, c), g.mul(b, s)), lo)
		g.store(g.add(g.mul(b, c), g.mul(a, s)), hi)
	})
	g.end()
}

// gelu generates the gated activation with GELU, and its gradient.
func gelu[P, V any](g blockwise[P, V], i isa) {
	// sigmoid returns gate², and 1/(1+exp32(-z)) with z as in gelu.go.
	sigmoid := func(v V) (square, s V) {
		zero := g.zeros()
		square = g.mul(v, v)
		z := g.constant("gelu1")
		g.fmaTo(z, square, g.constant("gelu3"))
		return square, g.div(g.constant("one"), g.add(g.constant("one"), g.exp(g.sub(zero, g.mul(v, z)))))
	}
	g.function(i, "geluMul", "dst, gate, up *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] = float32(gate[i]*geluSigmoid(gate[i])) * up[i]`)
	dst, gate, up := g.argument("dst"), g.argument("gate"), g.argument("up")
	g.useExp()
	g.loop([]P{dst, gate, up}, func() {
		v := g.load(gate)
		_, s := sigmoid(v)
		g.store(g.mul(g.mul(v, s), g.load(up)), dst)
	})
	g.end()

	g.function(i, "geluMulGrad", "grad, gate, up *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	d, s := grad[i], geluSigmoid(gate[i])
	a := float32(gate[i]*s)
	slope := fma32(float32(a*(1-s)), fma32(float32(gate[i]*gate[i]), gelu3Slope, gelu1), s)
	grad[i], gate[i], up[i] = float32(a*up[i]), float32(float32(d*up[i])*slope), float32(d*a)`)
	grad, gate, up := g.argument("grad"), g.argument("gate"), g.argument("up")
	g.useExp()
	g.loop([]P{grad, gate, up}, func() {
		v := g.load(gate)
		square, s := sigmoid(v)
		a := g.mul(v, s)
		inner := g.constant("gelu1")
		g.fmaTo(inner, square, g.constant("gelu3Slope"))
		rest := g.mul(a, g.sub(g.constant("one"), s))
		g.fmaTo(s, rest, inner)
		d, u := g.load(grad), g.load(up)
		g.store(g.mul(a, u), grad)
		g.store(g.mul(g.mul(d, u), s), gate)
		g.store(g.mul(d, a), up)
	})
	g.end()
}

// gradients generates the functions used only in backward passes.
func gradients[P, V any](g blockwise[P, V], i isa) {
	g.function(i, "siluMulGrad", "grad, gate, up *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	d, s := grad[i], 1/(1+exp32(-gate[i]))
	a := float32(gate[i]*s)
	grad[i], gate[i], up[i] = float32(a*up[i]), float32(float32(d*up[i])*fma32(a, 1-s, s)), float32(d*a)`)
	grad, gate, up := g.argument("grad"), g.argument("gate"), g.argument("up")
	g.useExp()
	g.loop([]P{grad, gate, up}, func() {
		zero := g.zeros()
		v := g.load(gate)
		s := g.div(g.constant("one"), g.add(g.constant("one"), g.exp(g.sub(zero, v))))
		a := g.mul(v, s)
		slope := g.copy(s)
		g.fmaTo(slope, a, g.sub(g.constant("one"), s))
		d, u := g.load(grad), g.load(up)
		g.store(g.mul(a, u), grad)
		g.store(g.mul(g.mul(d, u), slope), gate)
		g.store(g.mul(d, a), up)
	})
	g.end()

	g.function(i, "softmaxGrad", "grad, p *float32, mean float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	grad[i] = p[i] * (grad[i]-mean)`)
	grad, p := g.argument("grad"), g.argument("p")
	mean := g.splat("mean")
	g.loop([]P{grad, p}, func() {
		g.store(g.mul(g.load(p), g.sub(g.load(grad), mean)), grad)
	})
	g.end()

	g.function(i, "normGrad", "dst, grad, x, weight *float32, r, k float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	dst[i] += float32(float32(grad[i]*weight[i])*r) - float32(x[i]*k)
	grad[i] *= float32(x[i]*r)`)
	dst, grad, x, weight := g.argument("dst"), g.argument("grad"), g.argument("x"), g.argument("weight")
	r, k := g.splat("r"), g.splat("k")
	g.loop([]P{dst, grad, x, weight}, func() {
		d, v := g.load(grad), g.load(x)
		g.store(g.add(g.load(dst), g.sub(g.mul(g.mul(d, g.load(weight)), r), g.mul(v, k))), dst)
		g.store(g.mul(d, g.mul(v, r)), grad)
	})
	g.end()
}

func reductions[P, V any](g blockwise[P, V], i isa) {
	// Lanes wait in memory: acc is read before the loop and written after it.
	reduce := func(pointers []P, body func(acc V)) {
		p := g.argument("acc")
		acc := g.load(p)
		g.loop(pointers, func() { body(acc) })
		g.store(acc, p)
		g.end()
	}

	g.function(i, "sumSquares", "acc *[16]float32, x *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	acc[i%16] = fma32(x[i], x[i], acc[i%16])`)
	x := g.argument("x")
	reduce([]P{x}, func(acc V) {
		v := g.load(x)
		g.fmaTo(acc, v, v)
	})

	g.function(i, "dot", "acc *[16]float32, x, y *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	acc[i%16] = fma32(x[i], y[i], acc[i%16])`)
	x, y := g.argument("x"), g.argument("y")
	reduce([]P{x, y}, func(acc V) { g.fmaTo(acc, g.load(x), g.load(y)) })

	g.function(i, "dotMul", "acc *[16]float32, x, y, weight *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	acc[i%16] = fma32(float32(x[i]*weight[i]), y[i], acc[i%16])`)
	x, y = g.argument("x"), g.argument("y")
	weight := g.argument("weight")
	reduce([]P{x, y, weight}, func(acc V) { g.fmaTo(acc, g.mul(g.load(x), g.load(weight)), g.load(y)) })

	g.function(i, "max", "acc *[16]float32, x *float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	if x[i] > acc[i%16] {
		acc[i%16] = x[i]
	}`)
	x = g.argument("x")
	reduce([]P{x}, func(acc V) {
		g.maxTo(acc, g.load(x))
	})

	g.function(i, "sumExp", "acc *[16]float32, x *float32, shift float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	acc[i%16] += exp32(x[i] - shift)`)
	x = g.argument("x")
	shift := g.splat("shift")
	g.useExp()
	reduce([]P{x}, func(acc V) {
		e := g.exp(g.sub(g.load(x), shift))
		g.addTo(acc, e)
	})

	g.function(i, "expSum", "acc *[16]float32, x *float32, shift float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	x[i] = exp32(x[i] - shift)
	acc[i%16] += x[i]`)
	x = g.argument("x")
	shift = g.splat("shift")
	g.useExp()
	reduce([]P{x}, func(acc V) {
		e := g.exp(g.sub(g.load(x), shift))
		g.store(e, x)
		g.addTo(acc, e)
	})

	g.function(i, "klSum", "acc *[16]float32, student, teacher *float32, lse float32, blocks int", `computes, for 16·blocks elements, blocks >= 1,

	acc[i%16] = fma32(exp32(teacher[i]-lse), teacher[i]-student[i], acc[i%16])`)
	student, teacher := g.argument("student"), g.argument("teacher")
	lse := g.splat("lse")
	g.useExp()
	reduce([]P{student, teacher}, func(acc V) {
		p := g.exp(g.sub(g.load(teacher), lse))
		g.fmaTo(acc, p, g.sub(g.load(teacher), g.load(student)))
	})
}
