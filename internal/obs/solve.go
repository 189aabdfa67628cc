package obs

import "github.com/paretopress/paretopress/internal/kernel"

// Solve replaces the rows p, of f.Cols() numbers each, by p·(gram + damping)⁻¹. byInput says which
// factor of H it takes, so that no other is computed than sweeps need: the one of
// [Factor.SweepByInput] or of [Factor.Sweep]. The factor must not be of the first edition.
func (f *Factor) Solve(p []float32, byInput bool) {
	n, t, column := f.cols, (*triangle)(nil), func(i int) int { return i }
	if byInput {
		f.OrderByInput()
		t, column = &f.byInput.factor.triangle, func(i int) int { return f.byInput.order[i] }
	} else {
		t = f.natural()
	}
	if !t.pulls {
		panic("obs: a factor of the first edition cannot solve")
	}
	rows := len(p) / n
	z := kernel.NewPanels(rows, n)
	each := func(visit func(row []float32, panel []float32)) {
		f.each.run(z.Panels(), func(i int) {
			for r := i * width; r < min(rows, (i+1)*width); r++ {
				visit(p[r*n:][:n], z.Data[i*n*width+r%width:])
			}
		})
	}
	each(func(row, panel []float32) {
		for j := range row {
			panel[j*width] = row[column(j)]
		}
	})
	// H = V·D²·Vᵀ, where the stripes hold V above its diagonal of ones.
	t.divideTransposed(z, f.each)
	scale := 2 / float32(f.tokens)
	f.each.run(z.Panels(), func(i int) {
		panel := z.Data[i*n*width:][:n*width]
		for j, d := range t.inverse {
			kernel.Scale(panel[j*width:][:width], scale/d/d)
		}
		t.divide(panel)
	})
	each(func(row, panel []float32) {
		for j := range row {
			row[column(j)] = panel[j*width]
		}
	})
}

// subtractProduct subtracts a·x from the m columns of a panel in c. x holds k columns of a panel.
func subtractProduct(c, a []float32, lda, m int, x []float32, k int) {
	c = c[:m*width]
	kernel.Scale(c, -1)
	kernel.MatMul(c, width, a, lda, m, &kernel.Panels{Rows: width, Cols: k, Data: x[:k*width]}, 0, 1, true)
	kernel.Scale(c, -1)
}

// divide multiplies a panel by V⁻¹ from the right.
func (t *triangle) divide(panel []float32) {
	for i, s := range t.stripes {
		first := i * stripe
		n := min(stripe, len(t.inverse)-first)
		subtractProduct(panel[first*width:], s.data, s.ld, n, panel, first)
		for j := 1; j < n; j++ {
			subtractProduct(panel[(first+j)*width:], s.data[j*s.ld+first:], s.ld, 1, panel[first*width:], j)
		}
	}
}

// divideTransposed multiplies all panels by V⁻ᵀ from the right.
func (t *triangle) divideTransposed(z *kernel.Panels, each Each) {
	const ld = stripe + 16
	v := make([]float32, z.Cols*ld) // the columns of a stripe, as they are in V
	for i := len(t.stripes) - 1; i >= 0; i-- {
		first, s := i*stripe, t.stripes[i]
		n := min(stripe, z.Cols-first)
		kernel.Transpose(v, ld, s.data, s.ld, n, first+n)
		each.run(z.Panels(), func(p int) {
			panel := z.Data[p*z.Cols*width:]
			for j := n - 2; j >= 0; j-- {
				subtractProduct(panel[(first+j)*width:], v[(first+j)*ld+j+1:], ld, 1, panel[(first+j+1)*width:], n-j-1)
			}
			subtractProduct(panel, v, ld, first, panel[first*width:], n)
		})
	}
}
