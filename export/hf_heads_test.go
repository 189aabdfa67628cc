package export

import (
	"fmt"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// TestHeadsThatDoNotDivide checks that a Llama is refused whose attention heads do not divide its
// hidden size, with the numbers of KV heads that load, and that other families are not.
func TestHeadsThatDoNotDivide(t *testing.T) {
	const heads, groups, dim, hidden = 8, 4, 8, 64
	for arch, class := range map[string]string{"llama": "LlamaForCausalLM", "mistral": "MistralForCausalLM"} {
		ck := openModel(t, modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: hidden, Heads: heads, KVHeads: groups, HeadDim: dim, FFN: 64,
			Config: map[string]any{"model_type": arch, "architectures": []string{class}}}))
		for n := 1; n <= groups; n++ {
			cand := model.Variant{}
			for role, shape := range map[string][2]int{"q_proj": {n * heads / groups * dim, hidden}, "k_proj": {n * dim, hidden}, "v_proj": {n * dim, hidden}, "o_proj": {hidden, n * heads / groups * dim}} {
				cand["model.layers.0.self_attn."+role] = model.Replacement{Name: fmt.Sprintf("groups-%d", n), Weights: Planned{RowsOf: shape[0], ColsOf: shape[1]}}
			}
			_, err := HFPlan(ck, cand, HFOptions{})
			if n != 3 || arch != "llama" {
				if err != nil {
					t.Errorf("%s, groups-%d: %v", arch, n, err)
				}
			} else if err == nil || !strings.Contains(err.Error(), "groups-3 keeps 6 of 8 attention heads") || !strings.Contains(err.Error(), "64: choose from groups-1, groups-2 (") {
				t.Errorf("%s, groups-%d: error %v", arch, n, err)
			}
		}
	}
}
