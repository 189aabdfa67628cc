package model

import (
	"errors"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestPortions checks that the modules of a sub-block are found by its name, and what they keep of it.
func TestPortions(t *testing.T) {
	for _, name := range []string{"llama", "qwen3", "gemma3"} {
		ck, err := openGGUFOf(t, modeltest.NewGGUF(modeltest.Families()[name]))
		if err != nil {
			t.Fatal(err)
		}
		c := ck.Config()
		for _, br := range c.Branches() {
			var members []string
			for _, m := range br.Modules {
				members = append(members, m.Name)
				if of, ok := c.Branch(m.Name); !ok || of.Name != br.Name {
					t.Errorf("%s: %s is in %q", name, m.Name, of.Name)
				}
				w := c.Width(br.Block) // with half of the portions
				if br.Sub == MLP {
					w.FFN /= 2
				} else {
					w.Heads, w.KVHeads = w.Heads/w.KVHeads, 1
				}
				n := w.FFN
				if br.Sub == Attention {
					n = 1
				}
				rows, cols := c.Kept(m, n)
				if r, k := c.Shape(m.Role, w); r != rows || k != cols {
					t.Errorf("%s: %s keeps %d x %d, want %d x %d", name, m.Name, rows, cols, r, k)
				}
				if p, err := ck.Part(m.Name, []int{0}); err != nil || (p.Rows == nil) == (p.Cols == nil) {
					t.Errorf("%s: part %+v of %s, %v", name, p, m.Name, err)
				}
			}
			if got := Members(br.Name); !slices.Equal(got, members) {
				t.Errorf("%s: %s has %v, want %v", name, br.Name, got, members)
			}
		}
		for _, unit := range []string{c.EmbeddingUnit(), "model.layers.99.mlp", "blk.0.ffn_x"} {
			if br, ok := c.Branch(unit); ok {
				t.Errorf("%s: %s is in %s", name, unit, br.Name)
			}
		}
	}
	ck, err := openGGUFOf(t, modeltest.NewGGUF(modeltest.Families()["gpt2"]))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ck.Part("token_embd", []int{0}); !errors.Is(err, ErrUnsupported) {
		t.Errorf("heads of the embedding: %v", err)
	}
}

// TestKind checks llama.cpp's names for kinds of matrices.
func TestKind(t *testing.T) {
	for name, want := range map[string]string{
		"model.layers.3.self_attn.v_proj": "attn_v", "blk.3.attn_v.weight": "attn_v", "blk.0.ffn_down_exps.weight": "ffn_down_exps",
		"blk.0.ffn_down": "ffn_down", "lm_head": "output", "output": "output", "model.embed_tokens": "token_embd", "model.layers.0.mlp": "ffn", "else": "else",
	} {
		if got := Kind(name); got != want {
			t.Errorf("%s is of kind %q, want %q", name, got, want)
		}
	}
}
