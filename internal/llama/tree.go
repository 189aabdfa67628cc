package llama

// Limits of a [prefixTree].
const (
	// maxBranches is the number of sequences that every supported version of llama.cpp allows.
	maxBranches = 64
	// branchRoom is the number of tokens that further windows may add to a long first window.
	branchRoom = RowsAtOnce / 2
)

// batchToken is one token of a batch.
type batchToken struct {
	id, position int32
	sequences    []int32 // the texts that the token belongs to
	logits       bool    // whether the logits after this token are wanted
}

// prefixTree is a batch of windows in which each window shares the tokens of its common prefix with
// the window before it. The last token of a window predicts nothing, so it is left out.
type prefixTree struct {
	tokens  []batchToken
	windows int
}

// newPrefixTree returns the tree of as many of the first windows as fit into one batch, and of at
// most the given number. It always holds the first window.
func newPrefixTree(a ContinuationArgs, branches int) prefixTree {
	var t prefixTree
	var last []int // the indices of the previous window's tokens
	room := treeRoom(a.Windows[0])
	for i, window := range a.Windows[:min(branches, len(a.Windows))] {
		inputs := window[:len(window)-1]
		shared := 0
		for shared < min(len(last), len(inputs)) && t.tokens[last[shared]].id == inputs[shared] {
			shared++
		}
		if len(t.tokens)+len(inputs)-shared > room {
			break
		}
		path := last[:shared:shared]
		for _, id := range inputs[shared:] {
			t.tokens = append(t.tokens, batchToken{id: id, position: int32(len(path))})
			path = append(path, len(t.tokens)-1)
		}
		for position, index := range path {
			token := &t.tokens[index]
			token.sequences = append(token.sequences, int32(i))
			token.logits = token.logits || position+1 >= a.Starts[i]
		}
		t.windows++
		last = path
	}
	return t
}

// treeRoom returns the number of tokens that a tree with the given first window may have.
func treeRoom(first []int32) int { return max(RowsAtOnce, len(first)+branchRoom) }
