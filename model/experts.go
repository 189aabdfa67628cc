package model

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
)

// Experts describes the mixtures of experts of a model. Some blocks have one, all with the same
// number of experts, since llama.cpp reads one for the whole model.
type Experts struct {
	Count int // experts in a block; 0: the model has no mixture
	Used  int // experts that a token passes in a block, at most
	// Neighbours form Groups of the same size, and a token's experts are from GroupsUsed of them.
	// Groups is 1 if they may be any (https://arxiv.org/abs/2412.19437, section 2.1.2).
	Groups, GroupsUsed int
}

// ggufExperts reads the numbers of the metadata.
func ggufExperts(g *gguf.File, arch string) Experts {
	number := func(key string) int { return most(g, arch+".expert_"+key) }
	e := Experts{Count: number("count"), Used: number("used_count"), Groups: max(1, number("group_count")), GroupsUsed: max(1, number("group_used_count"))}
	if e.Count == 0 {
		return Experts{}
	}
	return e
}

// Least returns the smallest number of experts in a block with which a token can be routed.
// llama.cpp compares the two best experts of each group.
func (e Experts) Least() int {
	if e.Groups > 1 {
		return e.Groups * max(2, (e.Used+e.GroupsUsed-1)/e.GroupsUsed)
	}
	return max(1, e.Used)
}

// Check returns an error if the blocks cannot have n experts in place of theirs.
func (e Experts) Check(n int) error {
	switch {
	case e.Count == 0:
		return fault.Unsupported("the model has no experts")
	case n > e.Count:
		return fmt.Errorf("%d experts, but the model has %d per layer", n, e.Count)
	case n < e.Least() && e.Groups == 1:
		return fmt.Errorf("%d experts, but each token is routed to %d per layer: keep at least as many", n, e.Used)
	case n < e.Least(), n%e.Groups != 0:
		return fmt.Errorf("%d experts, but they are in %d groups of the same size: keep a multiple of %d, at least %d", n, e.Groups, e.Groups, e.Least())
	}
	return nil
}

var (
	// ofExperts matches the names of what belongs to experts: their matrices, biases and scales,
	// the router, and what is added to its scores.
	ofExperts = regexp.MustCompile(`^blk\.(\d+)\.(?:ffn_\w+_exps|ffn_gate_inp|exp_probs_b\w*)(?:\.|$)`)
	// ofHidden matches the names among ofExperts that belong to the features of the hidden state.
	ofHidden = regexp.MustCompile(`norm_exps|gate_inp\.scale`)
	// byNumber matches tensors that refer to experts by their numbers: a table from tokens to
	// experts, and matrices that several neighbours share.
	byNumber = regexp.MustCompile(`tid2eid|_chexps`)
	// lastOfExperts matches the matrices that produce the experts' outputs.
	lastOfExperts = regexp.MustCompile(`_down_exps\.weight$`)
)

// Entries reports whether a tensor of the model's GGUF file has an entry for each expert of a
// block, which is then its outermost dimension. It returns an error if the tensor leaves no choice
// which experts a block has.
func (e Experts) Entries(t gguf.Tensor) (block int, ok bool, err error) {
	in := ofExperts.FindStringSubmatch(t.Name)
	switch {
	case byNumber.MatchString(t.Name):
		return 0, false, fault.Unsupported("tensor %s refers to experts by their numbers: none can be left out", t.Name)
	case in == nil, ofHidden.MatchString(t.Name):
		return 0, false, nil
	case len(t.Shape) == 0 || t.Shape[0] != e.Count:
		return 0, false, fault.Unsupported("tensor %s has shape %v, where %d experts were expected", t.Name, t.Shape, e.Count)
	}
	block, err = strconv.Atoi(in[1])
	return block, true, err
}

// ExpertOutputs lists the stacks of matrices that produce the experts' outputs, one for each block
// that has a mixture.
func (c Config) ExpertOutputs() []Module {
	return slices.DeleteFunc(c.Matrices(), func(m Module) bool { return m.Count != c.Experts.Count || !lastOfExperts.MatchString(m.Tensor) })
}

// WithExperts returns a view of the model with only some experts, for an export as a Hugging Face
// checkpoint. keep lists them for each block, and every list must have the same length. The view is
// valid until c is closed. Its [Checkpoint.Parts] and metadata still describe the source.
func (c *Checkpoint) WithExperts(keep map[int][]int) (*Checkpoint, error) {
	n := len(keep[0])
	if c.config.Listed() || n < 2 {
		return nil, fault.Job("a checkpoint needs a supported model family and at least 2 experts: use --format gguf")
	}
	view := c.view()
	view.config.Experts.Count, view.keptExperts = n, &expertChoice{keep, c.config.Experts.Count}
	view.config, view.tensors = view.config.withPlainTable(), maps.Clone(c.tensors)
	for _, spec := range view.config.Tensors() {
		t := c.tensors[spec.Name]
		if elements(spec.Shape) == elements(t.Shape) {
			continue
		}
		block, _ := BlockOf(spec.Name)
		experts := keep[block]
		if len(experts) != n || slices.Min(experts) < 0 || slices.Max(experts) >= c.config.Experts.Count {
			return nil, fmt.Errorf("model: layer %d keeps the experts %v, want %d of %d", block, experts, n, c.config.Experts.Count)
		}
		if len(spec.Shape) == 1 {
			view.tensors[spec.Name] = vectorOf(pick(Decode(t.Weights()).Data, experts))
			continue
		}
		kept, rows := assemble(spec.Shape, t), t.Rows()/c.config.Experts.Count
		kept.row = func(r int) int { return experts[r/rows]*rows + r%rows }
		view.tensors[spec.Name] = kept.tensor()
	}
	return view, nil
}
