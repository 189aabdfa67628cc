package model

import (
	"strings"
	"testing"

	"github.com/paretopress/paretopress/model/gguf"
)

// TestExpertsCheck checks which numbers of experts a mixture can have.
func TestExpertsCheck(t *testing.T) {
	plain := Experts{Count: 128, Used: 8, Groups: 1, GroupsUsed: 1}
	grouped := Experts{Count: 256, Used: 8, Groups: 8, GroupsUsed: 4} // DeepSeek-V3
	for _, c := range []struct {
		e    Experts
		n    int
		want string
	}{
		{plain, 128, ""}, {plain, 96, ""}, {plain, 8, ""}, {plain, 129, "has 128"}, {plain, 7, "routed to 8"}, {plain, 0, "routed to 8"},
		{grouped, 192, ""}, {grouped, 16, ""}, {grouped, 100, "a multiple of 8, at least 16"}, {grouped, 8, "a multiple of 8, at least 16"},
		{Experts{Count: 64, Used: 12, Groups: 4, GroupsUsed: 2}, 20, "a multiple of 4, at least 24"},
		{Experts{}, 4, "has no experts"},
	} {
		if err := c.e.Check(c.n); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v with %d: %v, want %q", c.e, c.n, err, c.want)
		}
	}
}

// TestEntries checks which tensors have an entry for each of 64 experts, in a model whose hidden
// state happens to be as wide.
func TestEntries(t *testing.T) {
	e := Experts{Count: 64, Used: 4, Groups: 1, GroupsUsed: 1}
	for name, c := range map[string]struct {
		shape []int
		want  bool
		err   string
	}{
		"blk.3.ffn_down_exps.weight":    {[]int{64, 64, 32}, true, ""},
		"blk.3.ffn_gate_up_exps.weight": {[]int{64, 64, 64}, true, ""},
		"blk.3.ffn_up_exps.bias":        {[]int{64, 32}, true, ""},
		"blk.3.ffn_down_exps.scale":     {[]int{64}, true, ""},
		"blk.3.ffn_gate_inp.weight":     {[]int{64, 64}, true, ""},
		"blk.3.ffn_gate_inp.bias":       {[]int{64}, true, ""},
		"blk.3.exp_probs_b.bias":        {[]int{64}, true, ""},
		"blk.3.exp_probs_b":             {[]int{64}, true, ""},
		"blk.3.ffn_gate_inp.scale":      {[]int{64}, false, ""},
		"blk.3.ffn_norm_exps.weight":    {[]int{64}, false, ""},
		"blk.3.ffn_gate_inp_shexp":      {[]int{64}, false, ""},
		"blk.3.ffn_up_shexp.weight":     {[]int{64, 64}, false, ""},
		"blk.3.ffn_norm.weight":         {[]int{64}, false, ""},
		"blk.3.attn_sinks.weight":       {[]int{64}, false, ""},
		"output.weight":                 {[]int{64, 64}, false, ""},
		"blk.4.ffn_gate_inp.weight":     {[]int{72, 64}, false, "64 experts were expected"},
		"blk.3.ffn_gate_tid2eid.weight": {[]int{1000, 4}, false, "by their numbers"},
		"blk.3.ffn_up_chexps.weight":    {[]int{8, 64, 64}, false, "by their numbers"},
	} {
		block, ok, err := e.Entries(gguf.Tensor{Name: name, Shape: c.shape})
		if ok != c.want || ok && block != 3 || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: block %d, %v, %v", name, block, ok, err)
		}
	}
}
