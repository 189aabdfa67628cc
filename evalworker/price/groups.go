package price

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/model"
)

// Without gradients, every measurement takes a forward pass. Matrices with the same role in nearby
// blocks are about equally sensitive, so they are measured together, and the number of passes does
// not grow with the depth of the model. There are two exceptions: the first and last blocks often
// differ from their neighbors, and a few matrices elsewhere can be a thousand times as sensitive as
// the rest. The former are measured alone, and the latter are found by halving groups.
const (
	groupShare  = 12 // a group starts with about 1/12 of the blocks' parameters, or fewer
	groupSplits = 10 // the number of times that a group is halved
)

// member is a matrix in a group.
type member struct {
	model.Module
	outputError float64 // the squared error of its outputs at its base level
}

func (m member) parameters() float64 { return float64(m.Rows) * float64(m.Cols) }

// role returns the name of the matrix without the number of its block.
func (m member) role() string {
	return strings.Replace(m.Name, "."+strconv.Itoa(m.Block)+".", ".", 1)
}

// weight is proportional to the member's share of its group's KL divergence. A larger output error
// is partly due to larger activations, which a later norm undoes. Against the gradients of three
// architectures, its square root predicted the share better than the powers 0, 0.75 and 1.
func (m member) weight() float64 { return math.Sqrt(m.outputError * m.parameters()) }

// group holds matrices of one role, in the order of their blocks.
type group []member

func (g group) sum(of func(member) float64) (sum float64) {
	for _, m := range g {
		sum += of(m)
	}
	return sum
}

// divide returns n groups of nearly equal length.
func (g group) divide(n int) (parts []group) {
	for i := range n {
		parts = append(parts, g[i*len(g)/n:(i+1)*len(g)/n])
	}
	return parts
}

// byRole returns one group for each role.
func byRole(members []member) (roles []group) {
	members = slices.Clone(members) // A GGUF file may list its tensors in any order.
	slices.SortStableFunc(members, func(a, b member) int { return a.Block - b.Block })
	for _, m := range members {
		i := slices.IndexFunc(roles, func(g group) bool { return g[0].role() == m.role() })
		if i < 0 {
			i, roles = len(roles), append(roles, nil)
		}
		roles[i] = append(roles[i], m)
	}
	return roles
}

// initialGroups returns the groups that are measured before any is halved.
func initialGroups(members []member) (groups []group) {
	var middles []group
	for _, g := range byRole(members) {
		if len(g) <= 2 {
			groups = append(groups, g.divide(len(g))...)
			continue
		}
		last := len(g) - 1
		groups = append(groups, g[:1], g[last:])
		middles = append(middles, g[1:last])
	}
	total := slices.Concat(middles...).sum(member.parameters)
	for _, g := range middles {
		parts := int(math.Ceil(groupShare * g.sum(member.parameters) / total))
		groups = append(groups, g.divide(min(parts, len(g)))...)
	}
	return groups
}

// groupMeasurements returns the number of groups that [estimateByGroups] measures.
func groupMeasurements(members []member) int {
	initial := len(initialGroups(members))
	return initial + 2*min(groupSplits, len(members)-initial)
}

// measuredGroup is a group with the KL divergence that its errors cause together.
type measuredGroup struct {
	group
	kl float64
}

// estimateByGroups estimates the KL divergence that each member causes alone, by name. measure
// returns the KL divergence of a group, which must be positive.
func estimateByGroups(members []member, measure func(group) (float64, error)) (map[string]float64, error) {
	var measured []measuredGroup
	pending := initialGroups(members)
	for splits := 0; ; splits++ {
		for _, g := range pending {
			kl, err := measure(g)
			if err != nil {
				return nil, err
			}
			measured = append(measured, measuredGroup{g, kl})
		}
		next := nextToHalve(measured)
		if next < 0 || splits == groupSplits {
			return memberShares(measured), nil
		}
		pending = measured[next].divide(2)
		measured = slices.Delete(measured, next, next+1)
	}
}

// nextToHalve returns the index of the group in which a wrong share would waste the most quality
// and bytes. It returns -1 if every group is a single matrix.
func nextToHalve(groups []measuredGroup) int {
	next, highest := -1, 0.0
	for i, g := range groups {
		stake := g.kl * g.sum(member.parameters)
		if len(g.group) > 1 && stake > highest {
			next, highest = i, stake
		}
	}
	return next
}

// memberShares divides the KL divergence of each group among its members.
func memberShares(groups []measuredGroup) map[string]float64 {
	shares := map[string]float64{}
	for _, g := range groups {
		total := g.sum(member.weight)
		for _, m := range g.group {
			shares[m.Name] = g.kl * m.weight() / total
		}
	}
	return shares
}
