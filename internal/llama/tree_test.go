package llama

import (
	"reflect"
	"slices"
	"testing"
)

func TestPrefixTreeSharesTokens(t *testing.T) {
	tree := newPrefixTree(ContinuationArgs{
		Windows: [][]int32{{1, 2, 3}, {1, 2, 4, 5}, {1, 6, 7}},
		Starts:  []int{2, 2, 2},
	}, maxBranches)
	want := []batchToken{
		{id: 1, position: 0, sequences: []int32{0, 1, 2}},
		{id: 2, position: 1, sequences: []int32{0, 1}, logits: true},
		{id: 4, position: 2, sequences: []int32{1}, logits: true},
		{id: 6, position: 1, sequences: []int32{2}, logits: true},
	}
	if !reflect.DeepEqual(tree.tokens, want) {
		t.Errorf("tokens = %v, want %v", tree.tokens, want)
	}
}

func TestPrefixTreeFitsOneBatch(t *testing.T) {
	for _, c := range []struct{ length, branches, want int }{{5, 1, 1}, {5, 64, 4}, {200, 64, 2}, {2000, 64, 1}} {
		a := ContinuationArgs{Starts: []int{1, 1, 1, 1}}
		for token := range int32(4) {
			a.Windows = append(a.Windows, slices.Repeat([]int32{token}, c.length))
		}
		if got := newPrefixTree(a, c.branches).windows; got != c.want {
			t.Errorf("%+v: the tree holds %d windows", c, got)
		}
	}
}
