//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import "slices"

// headInputNode is the name of the node that most architectures multiply by the output head.
const headInputNode = "result_norm"

// product is a node of the model's graph that multiplies by a weight.
type product struct {
	weight    string
	input     tensor // only for comparison: its graph may be gone
	inputName string
}

// isProduct reports whether a node multiplies by a matrix or by a stack of experts.
func isProduct(t tensor) bool {
	op := c.Op(t)
	return op == "MUL_MAT" || op == "MUL_MAT_ID"
}

// sharesInput reports whether an earlier product reads the same input as a weight.
func (m *loaded) sharesInput(weight string) bool {
	i := slices.IndexFunc(m.products, func(p product) bool { return p.weight == weight })
	return i > 0 && slices.ContainsFunc(m.products[:i], func(p product) bool { return p.input == m.products[i].input })
}

// lastReader returns the weight of the last product in the graph that uses one of the given
// weights, or "" if the graph cannot end there. That is so if the weight is used more than once.
func (m *loaded) lastReader(weights []string) string {
	if !stopsEarly() {
		return ""
	}
	last, uses := "", map[string]int{}
	for _, p := range m.products {
		uses[p.weight]++
		if slices.Contains(weights, p.weight) {
			last = p.weight
		}
	}
	if uses[last] > 1 {
		return ""
	}
	return last
}

// isHead reports whether a weight belongs to the last product and is the only reader of
// [headInputNode].
func (m *loaded) isHead(weight string) bool {
	i := slices.IndexFunc(m.products, func(p product) bool { return p.inputName == headInputNode })
	return i >= 0 && i == len(m.products)-1 && m.products[i].weight == weight
}

// stopsEarly reports whether a watcher may end a graph. With several backends, ggml would skip only
// the rest of the current backend's part, and compute the later parts from undefined values.
func stopsEarly() bool { return c.Devices() == 1 }
