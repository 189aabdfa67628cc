package packed

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestStack checks that a matrix that is cut into parts has the same bytes after Stack.
func TestStack(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 9))
	var whole []Matrix
	for bits := 2; bits <= 8; bits++ {
		for _, l := range []Layout{{bits, 16, false}, {bits, 0, false}, {bits, 5, true}} {
			g, _ := randomGrouped(r, 43, 83, l)
			whole = append(whole, g)
		}
	}
	for _, typ := range GGMLTypes() {
		whole = append(whole, randomGGML(r, typ, 43, 2))
	}
	for _, m := range whole {
		t.Run(m.Format(), func(t *testing.T) {
			rows, cols := m.Shape()
			var cut []Matrix
			for _, at := range [][2]int{{0, 16}, {16, 40}, {40, rows}} {
				var parts []Part
				for _, p := range m.Parts() { // a part has as many bits for every row
					bits := len(p.Data) * 8 / rows
					if p.Name == "zeros" {
						l := m.(*Grouped).layout
						bits = l.Groups(cols) * l.Bits
					}
					p.Data = p.Data[at[0]*bits/8 : (at[1]*bits+7)/8]
					parts = append(parts, p)
				}
				p, err := Unpack(m.Format(), at[1]-at[0], cols, parts)
				if err != nil {
					t.Fatal(err)
				}
				cut = append(cut, p)
			}
			got, err := Stack(cut)
			if err != nil {
				t.Fatal(err)
			}
			if n, c := got.Shape(); n != rows || c != cols {
				t.Fatalf("%d x %d", n, c)
			}
			for i, p := range got.Parts() {
				if want := m.Parts()[i]; !bytes.Equal(p.Data, want.Data) || fmt.Sprint(p.Shape) != fmt.Sprint(want.Shape) {
					t.Errorf("%s has other bytes", p.Name)
				}
			}
		})
	}
	a, _ := randomGrouped(r, 8, 83, Layout{4, 16, false})
	b, _ := randomGrouped(r, 8, 83, Layout{3, 16, false})
	if _, err := Stack([]Matrix{a, b}); err == nil {
		t.Errorf("%s below %s is taken", b.Format(), a.Format())
	}
}

// TestStackWithinBytes stacks matrices whose zero points do not end with a whole byte.
func TestStackWithinBytes(t *testing.T) {
	const rows, cols = 7, 48
	part, _ := randomGrouped(rand.New(rand.NewPCG(3, 9)), rows, cols, Layout{3, 16, false})
	stack, err := Stack([]Matrix{part, part, part})
	if err != nil {
		t.Fatal(err)
	}
	want, got := make([]float32, rows*cols), make([]float32, 3*rows*cols)
	part.DecodeRows(0, rows, want)
	stack.DecodeRows(0, 3*rows, got)
	if !slices.Equal(got, slices.Repeat(want, 3)) {
		t.Errorf("got %v, want three times %v", got, want)
	}
}

func TestReorder(t *testing.T) {
	const rows = 43
	r := rand.New(rand.NewPCG(2, 9))
	all := []Matrix{randomGGML(r, GGMLTypes()[0], rows, 2)}
	for _, l := range []Layout{{3, 16, false}, {4, 0, false}, {5, 5, true}} { // rows of zeros end within bytes
		g, _ := randomGrouped(r, rows, 83, l)
		all = append(all, g)
	}
	for _, m := range all {
		to := r.Perm(rows)
		moved, err := Reorder(m, to)
		if err != nil {
			t.Fatal(err)
		}
		_, cols := m.Shape()
		got, want := make([]float32, cols), make([]float32, cols)
		for i, row := range to {
			m.DecodeRows(i, 1, want)
			if moved.DecodeRows(row, 1, got); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("%s: row %d is not the former row %d", m.Format(), row, i)
			}
		}
	}
}
