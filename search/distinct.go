package search

import "slices"

// Distinct thins out a front whose scores have errors, and returns the indices of the points that
// stay, in ascending order. covers(i, j) reports whether point j is better than point i in no
// objective, beyond the error of their difference. Then j has no use beside i.
//
// That relation is not transitive: each of many points may be hardly better than the one before it,
// and the last one much better than the first. So a point does not go because of one that goes
// itself: no point that stays covers another, and each point that goes is covered by one that
// stays. If two points cover each other, the first one stays.
//
// The first fixed points stay in any case.
func Distinct(n, fixed int, covers func(i, j int) bool) []int {
	over := make([][]bool, n)
	for i := range over {
		over[i] = make([]bool, n)
		for j := range over[i] {
			over[i][j] = i != j && covers(i, j)
		}
	}
	var stay []int
	left := indices(n)
	for len(left) > 0 {
		next := left[0]
		if next >= fixed {
			at := slices.IndexFunc(left, func(j int) bool {
				return !slices.ContainsFunc(left, func(i int) bool { return over[i][j] && !over[j][i] })
			})
			next = left[max(at, 0)] // scores on several texts can contradict each other
		}
		stay = append(stay, next)
		left = slices.DeleteFunc(left, func(j int) bool { return j == next || j >= fixed && over[next][j] })
	}
	slices.Sort(stay)
	return stay
}
