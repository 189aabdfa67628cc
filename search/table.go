package search

import (
	"fmt"
	"math"
	"slices"
)

// Table estimates what each level of each unit of a space costs. It follows from gradients of the
// dense model alone, so one table serves every size.
//
// A level changes the loss of every part of a text a little: to first order by a vector of numbers,
// one for each part. Products has the products of these vectors. If the labels of the loss are
// drawn from the dense model, their mean is the Fisher information, the Hessian of the KL
// divergence, along the levels.
type Table struct {
	// Products has for each unit the symmetric L×L matrix of products of its L levels, row-major,
	// in nats per token. Half of the diagonal is the KL divergence that a level causes alone.
	Products [][]float64 `json:"products"`
	// Squares has for each unit the costs of its levels by the square of the change over a whole
	// window: the estimate (gradient·error)² of others, to compare with.
	Squares [][]float64 `json:"squares"`
	// Errors has for each unit the squared errors of its levels, each weight's weighted by the mean
	// square of its input, to compare with.
	Errors [][]float64 `json:"errors"`
	// Sampled says that the costs come from samples of the levels, which are not built before a
	// candidate has them. A search then asks for few of them.
	Sampled bool `json:"sampled,omitempty"`
	// Alone says that the costs are scores of single units, where there are no gradients: a search ends
	// with the candidates that they pick.
	Alone bool `json:"alone,omitempty"`
}

// Add adds the next unit of the space. changes has for each of its levels the change of the summed
// loss, to first order, through each segment of a text, with perWindow segments to a window; dense
// levels may have none. errors has the squared errors of the levels, and predictions is the number
// of tokens that the loss is a sum over.
func (t *Table) Add(changes [][]float32, errors []float64, perWindow, predictions int) {
	n, count := len(changes), float64(predictions)
	products, squares, means := make([]float64, n*n), make([]float64, n), make([]float64, n)
	for i, x := range changes {
		for j, y := range changes[:i+1] {
			sum := 0.0
			for k := range min(len(x), len(y)) {
				sum += float64(x[k]) * float64(y[k]) // the product is exact, so a fused multiply-add gives the same sum
			}
			products[i*n+j] = sum / count
			products[j*n+i] = sum / count
		}
		for window := range slices.Chunk(x, perWindow) {
			sum := 0.0
			for _, v := range window {
				sum += float64(v)
			}
			squares[i] += float64(sum*sum) / 2 / count
		}
		means[i] = errors[i] / count
	}
	t.Products, t.Squares, t.Errors = append(t.Products, products), append(t.Squares, squares), append(t.Errors, means)
}

// AddMeasured adds the next unit of the space with the measured KL divergence, in nats per token,
// that each of its levels causes alone. The estimates of others have no such levels: there they
// cost more than any others.
func (t *Table) AddMeasured(kl []float64) {
	others := make([]float64, len(kl))
	for i, x := range kl {
		if x > 0 {
			others[i] = prohibitive
		}
	}
	t.AddPrices(kl, others)
}

// AddPrices adds the next unit of the space with the KL divergence, in nats per token, that each of its
// levels is expected to cause alone, and their squared errors.
func (t *Table) AddPrices(kl, errors []float64) {
	products := make([]float64, len(kl)*len(kl))
	for i, x := range kl {
		products[i*len(kl)+i] = 2 * x
	}
	t.Products, t.Squares, t.Errors = append(t.Products, products), append(t.Squares, slices.Clone(errors)), append(t.Errors, slices.Clone(errors))
}

// Validate returns an error unless t has finite costs for every level of s.
func (t *Table) Validate(s *Space) error {
	for _, part := range []struct {
		name string
		rows [][]float64
		want func(levels int) int
	}{
		{"products", t.Products, func(n int) int { return n * n }},
		{"squares", t.Squares, func(n int) int { return n }},
		{"errors", t.Errors, func(n int) int { return n }},
	} {
		if len(part.rows) != len(s.Units) {
			return fmt.Errorf("search: a table with %s of %d units for a space of %d", part.name, len(part.rows), len(s.Units))
		}
		for u, row := range part.rows {
			if want := part.want(len(s.Units[u].Levels)); len(row) != want {
				return fmt.Errorf("search: a table with %d %s of unit %s, want %d", len(row), part.name, s.Units[u].Name, want)
			}
			for _, x := range row {
				if math.IsNaN(x) || math.IsInf(x, 0) {
					return fmt.Errorf("search: a table with %s of unit %s that are not finite", part.name, s.Units[u].Name)
				}
			}
		}
	}
	return nil
}

// Only returns the table of a space that has only some of the levels: for each unit those with the
// given numbers.
func (t *Table) Only(levels [][]int) *Table {
	out := &Table{Sampled: t.Sampled, Alone: t.Alone}
	for u, kept := range levels {
		var products, squares, errors []float64
		for _, i := range kept {
			for _, j := range kept {
				products = append(products, t.product(u, i, j))
			}
			squares, errors = append(squares, t.Squares[u][i]), append(errors, t.Errors[u][i])
		}
		out.Products, out.Squares, out.Errors = append(out.Products, products), append(out.Squares, squares), append(out.Errors, errors)
	}
	return out
}

// Digest returns 16 hexadecimal digits of the SHA-256 of the table's JSON.
func (t *Table) Digest() string { return digestOf(t) }

// product returns the product of the changes that two levels of a unit make.
func (t *Table) product(u, i, j int) float64 {
	p := t.Products[u]
	n := len(t.Errors[u])
	return p[i*n+j]
}

// estimate returns the sum of the costs of a candidate's levels.
func (t *Table) estimate(c Candidate) (sum float64) {
	for u, i := range c {
		sum += t.product(u, i, i) / 2
	}
	return sum
}

// Costs returns the KL divergence, in nats per token, that each level of each unit causes alone.
func (t *Table) Costs() [][]float64 {
	return t.each(func(u, i int) float64 { return t.product(u, i, i) / 2 })
}

// each returns f of every level of every unit.
func (t *Table) each(f func(u, i int) float64) [][]float64 {
	out := make([][]float64, len(t.Errors))
	for u := range out {
		out[u] = make([]float64, len(t.Errors[u]))
		for i := range out[u] {
			out[u][i] = f(u, i)
		}
	}
	return out
}

// curvature returns half the square of the difference between the changes of each level and the
// level in c: the divergence from c that a switch causes, beside its slope.
func (t *Table) curvature(c Candidate) [][]float64 {
	return t.each(func(u, i int) float64 {
		a := c[u]
		return (t.product(u, i, i) - float64(2*t.product(u, i, a)) + t.product(u, a, a)) / 2
	})
}

// slope returns the change of the predicted KL divergence, to first order, when a unit of c goes to
// another level.
func (t *Table) slope(c Candidate) [][]float64 {
	return t.each(func(u, i int) float64 { return t.product(u, i, c[u]) - t.product(u, c[u], c[u]) })
}

// move returns the slope at next, given the slope at c and the factor by which the curvature
// exceeds the table's curvature. Only units that changed have another slope.
func (t *Table) move(slope [][]float64, c, next Candidate, factor float64) [][]float64 {
	return t.each(func(u, i int) float64 {
		a, b := c[u], next[u]
		if a == b {
			return slope[u][i]
		}
		bend := t.product(u, b, i) - t.product(u, b, b) - t.product(u, a, i) + t.product(u, a, b)
		return slope[u][i] - slope[u][b] + float64(factor*bend)
	})
}
