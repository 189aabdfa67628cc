package sparseft

import (
	"fmt"
	"math"
)

// lora trains W + s·B·A, or (W + s·B·A)⊙M with the gradient through M: two factors with AdamW,
// s = α/r. In a stack of experts, each expert has its own factors.
//
// E. Hu et al., LoRA: Low-Rank Adaptation of Large Language Models, arXiv 2106.09685.
type lora struct {
	*tensor
	masked     bool
	rank       int
	scale      float64
	a, b       []float32 // A, count x rank x cols, and B, rows x rank
	sumA, sumB []float32 // summed gradients of the step's microbatches
	adamA      adam
	adamB      adam

	da []float64 // gradient of A over the current microbatch
}

// newLoRA returns factors whose product is zero: A is uniform in ±1/√cols, as in PEFT, and B is
// zero.
func newLoRA(t *tensor, o *Options, rank int) *lora {
	l := &lora{
		tensor: t, masked: o.LowRank == MergedMasked, rank: rank, scale: o.Alpha / float64(rank),
		a: make([]float32, t.count*rank*t.cols), b: make([]float32, t.rows*rank),
		sumA: make([]float32, t.count*rank*t.cols), sumB: make([]float32, t.rows*rank),
		adamA: newAdam(t.count*rank*t.cols, false), adamB: newAdam(t.rows*rank, false),
	}
	r := random(o.Seed, t.name, "lora_A")
	bound := 1 / math.Sqrt(float64(t.cols))
	for i := range l.a {
		l.a[i] = float32(bound * (float64(2*r.Float64()) - 1))
	}
	return l
}

// block adds a block of dW to the gradients of the factors: dA = s·Bᵀ·dW, dB = s·dW·Aᵀ.
func (l *lora) block(block []float32, from, to int) {
	for i := from; i < to; i++ {
		row := block[(i-from)*l.cols : (i-from+1)*l.cols]
		first := i / l.height() * l.rank // of this expert's rows in A
		for q := range l.rank {
			a := l.a[(first+q)*l.cols:][:l.cols]
			da := l.da[(first+q)*l.cols:][:l.cols]
			b := float64(l.b[i*l.rank+q])
			dot := 0.0
			for j, g := range row {
				dot += float64(float64(g) * float64(a[j]))
				da[j] += float64(float64(g) * b)
			}
			l.sumB[i*l.rank+q] += float32(l.scale * dot)
		}
	}
}

// single presents the gradient of one matrix as a stack of one.
type single struct{ Factored }

func (s single) ProjectExpert(_ int, left, u, right, v []float32, k int) {
	s.Left(left, u, k)
	s.Right(right, v, k)
}

// projector returns g in the form that project needs, or nil if the dense gradient must be used.
func (l *lora) projector(g Gradient) stacked {
	f, ok := g.(Factored)
	switch {
	case !ok || l.masked:
		return nil
	case l.count == 1:
		return single{f}
	}
	s, _ := g.(stacked)
	return s
}

// project adds to the gradients of an expert's factors without computing the dense gradient.
func (l *lora) project(g stacked, expert int) error {
	rows, sizeA := l.height(), l.rank*l.cols
	first := expert * rows
	da, db, bT := make([]float32, sizeA), make([]float32, l.rank*rows), make([]float32, l.rank*rows)
	for i := range rows {
		for q := range l.rank {
			bT[q*rows+i] = l.b[(first+i)*l.rank+q]
		}
	}
	g.ProjectExpert(expert, da, bT, db, l.a[expert*sizeA:][:sizeA], l.rank)
	if i := finite(da); i >= 0 {
		return fmt.Errorf("the gradient of %s.lora_A is %v at row %d, column %d", l.name, da[i], expert*l.rank+i/l.cols, i%l.cols)
	}
	if i := finite(db); i >= 0 {
		return fmt.Errorf("the gradient of %s.lora_B is %v at row %d, column %d", l.name, db[i], first+i%rows, i/rows)
	}
	for i, x := range da {
		l.sumA[expert*sizeA+i] += float32(l.scale * float64(x))
	}
	for i := range rows {
		for q := range l.rank {
			l.sumB[(first+i)*l.rank+q] += float32(l.scale * float64(db[q*rows+i]))
		}
	}
	return nil
}

// begin and end bracket the blocks of a microbatch.
func (l *lora) begin() { l.da = make([]float64, len(l.a)) }

func (l *lora) end() {
	for i, g := range l.da {
		l.sumA[i] += float32(l.scale * g)
	}
	l.da = nil
}

// check returns the flat index of a weight whose row or column holds the first gradient that is too
// large.
func (l *lora) check(m *stepParams) int {
	if i := m.check(l.sumA); i >= 0 {
		return i % l.cols
	}
	if i := m.check(l.sumB); i >= 0 {
		return i / l.rank * l.cols
	}
	return -1
}

func (l *lora) update(m *stepParams) {
	l.adamA.update(m, l.a, l.sumA)
	l.adamB.update(m, l.b, l.sumB)
}

// arrays visits the state.
func (l *lora) arrays(v *arrays) {
	v.floats("lora_A", &l.a)
	v.floats("lora_B", &l.b)
	v.sums("lora_A.sum", &l.sumA, len(l.a))
	v.sums("lora_B.sum", &l.sumB, len(l.b))
	l.adamA.arrays("lora_A.", v)
	l.adamB.arrays("lora_B.", v)
}

func (l *lora) restored(step int) error {
	if n, m := l.count*l.rank*l.cols, l.rows*l.rank; len(l.a) != n || len(l.sumA) != n || len(l.b) != m || len(l.sumB) != m {
		return fmt.Errorf("factors of %d and %d weights with sums of %d and %d, want rank %d", len(l.a), len(l.b), len(l.sumA), len(l.sumB), l.rank)
	}
	if err := l.adamA.restored(len(l.a), step, false); err != nil {
		return err
	}
	return l.adamB.restored(len(l.b), step, false)
}

// addProduct adds rows of s·B·A, summed over the rank in float64, to w.
func addProduct(w, a, b []float32, scale float64, rank, cols, from, to int) {
	sum := make([]float64, cols)
	experts := len(a) / (rank * cols)
	height := len(b) / rank / experts
	for i := from; i < to; i++ {
		clear(sum)
		first := i / height * rank
		for q := range rank {
			x := float64(b[i*rank+q])
			for j, y := range a[(first+q)*cols:][:cols] {
				sum[j] += float64(x * float64(y))
			}
		}
		for j, row := 0, w[(i-from)*cols:(i-from+1)*cols]; j < cols; j++ {
			row[j] += float32(scale * sum[j])
		}
	}
}

func (l *lora) add(g Gradient, _ *stepParams) error {
	if s := l.projector(g); s != nil {
		for expert := range l.count {
			if err := l.project(s, expert); err != nil {
				return err
			}
		}
		return nil
	}
	l.begin()
	if err := l.scan(g, l.masked, l); err != nil {
		return err
	}
	l.end()
	return nil
}

func (l *lora) patch() Patch { return Patch{Whole: true} }

func (l *lora) weights(dst []float32, from, to int) {
	l.base.Rows(dst, from, to)
	addProduct(dst, l.a, l.b, l.scale, l.rank, l.cols, from, to)
	if l.masked {
		l.mask.clear(dst, from*l.cols)
	}
}

func (l *lora) trainable() int { return len(l.a) + len(l.b) }

func (l *lora) bytes() int64 {
	n := 4 * int64(l.trainable())
	if l.masked {
		n += l.mask.size()
	}
	return n
}

func (l *lora) result(d *TensorDelta) {
	d.Rank, d.Scale = l.rank, l.scale
	d.A, d.B = append([]float32{}, l.a...), append([]float32{}, l.b...)
	if l.masked {
		d.Mask = l.mask
	}
}
