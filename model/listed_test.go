package model

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// writeGGUF writes a file and returns its path.
func writeGGUF(t *testing.T, g *modeltest.GGUF) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "m.gguf")
	if err := os.WriteFile(path, g.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestListed checks the list of matrices of a family that this package does not describe, whole and in
// parts, and that only OpenAny takes it.
func TestListed(t *testing.T) {
	path, dir := writeGGUF(t, modeltest.Mixture()), t.TempDir()
	for _, path := range []string{path, writeParts(t, modeltest.Mixture(), dir)[1]} {
		if _, err := Open(path); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "qwen3moe.novelty") || !strings.Contains(err.Error(), "export") || strings.Contains(err.Error(), "\n") {
			t.Errorf("Open: %v", err)
		}
		ck, err := OpenAny(path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = ck.Close() }()
		c := ck.Config()
		if !c.Listed() || c.Arch != "qwen3moe" || c.Layers != 2 || c.Hidden != 256 || c.Vocab != 256 || c.KVHeads != 2 || c.TieEmbeddings || c.Parameters() != 1313280 {
			t.Errorf("configuration %+v with %d parameters", c, c.Parameters())
		}
		block := []string{"attn_q", "attn_k", "attn_v", "attn_output", "ffn_gate_exps", "ffn_up_exps", "ffn_down_exps"}
		want := []string{"output.weight", "token_embd.weight"}
		for _, b := range []string{"blk.0.", "blk.1."} {
			for _, part := range block {
				want = append(want, b+part+".weight")
			}
		}
		var names []string
		for _, m := range c.Matrices() {
			names = append(names, m.Name)
			w, err := Dense(ck, m.Name)
			if err != nil {
				t.Fatal(err)
			}
			if rows, cols := w.Shape(); rows != m.Rows || cols != m.Cols || cols != 256 {
				t.Errorf("%s is %d x %d, listed as %d x %d", m.Name, rows, cols, m.Rows, m.Cols)
			}
			if experts := strings.Contains(m.Name, "_exps"); (m.Count == 2) != experts || experts && m.Rows != 512 {
				t.Errorf("%s has %d matrices with %d rows", m.Name, m.Count, m.Rows)
			}
		}
		if !slices.Equal(names, want) || len(c.Modules()) != 14 || c.SubBlocks() != nil {
			t.Errorf("units %v, want %v; %d in blocks, sub-blocks %v", names, want, len(c.Modules()), c.SubBlocks())
		}
		if m := c.Matrices(); m[0].Block != 2 || m[1].Block != -1 || m[2].Block != 0 || m[15].Block != 1 {
			t.Errorf("blocks of %+v", m)
		}
		if tok, err := ck.Tokenizer(); err != nil || len(tok.Encode([]byte("abc"))) != 3 {
			t.Errorf("tokenizer: %v", err)
		}
		if err := ck.Check(); err != nil {
			t.Error(err)
		}
	}
}

// TestListedNames checks which tensors of other architectures are matrices, by names in llama.cpp.
func TestListedNames(t *testing.T) {
	for name, want := range map[string]bool{
		"blk.3.attn_kv_a_mqa.weight": true, "blk.0.shortconv.in_proj.weight": true, "blk.0.ssm_in.weight": true, "blk.0.time_mix_gate.weight": true,
		"per_layer_token_embd.weight": true, "blk.0.inp_gate.weight": true, "blk.0.time_mix_value.weight": true, "dec.blk.1.cross_attn_q.weight": true, "blk.0.indexer.attn_q_b.weight": true,
		"blk.0.shortconv.conv.weight": false, "blk.0.ssm_conv1d_q.weight": false, "blk.0.time_mix_w1.weight": false, "blk.0.altup_router.weight": false, "blk.0.ssm_a": false,
		"blk.0.ffn_gate_inp_shexp.weight": false, "per_layer_model_proj.weight": false, "position_embd.weight": false, "blk.0.attn_rel_b.weight": false, "blk.0.ffn_norm_exps.weight": false,
		"blk.0.ffn_gate_exps.bias": false, "blk.0.time_mix_lerp_fused.weight": false, "blk.0.time_mix_decay_w1.weight": false,
	} {
		g := modeltest.Mixture()
		g.Tensor("blk.1.attn_q.weight").Name = name
		ck, err := OpenAny(writeGGUF(t, g))
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.ContainsFunc(ck.Config().Matrices(), func(m Module) bool { return m.Name == name }); got != want {
			t.Errorf("%s is a matrix: %t", name, got)
		}
		_ = ck.Close()
	}
}

// TestListedOther checks files that are lists for other reasons than their architecture, and one that
// has no matrix.
func TestListedOther(t *testing.T) {
	llama := modeltest.NewGGUF(modeltest.Families()["llama"])
	llama.Set("llama.expert_count", uint32(8))
	ids := modeltest.Mixture() // with a tensor of a type that is not decoded
	ids.Tensors = append(ids.Tensors, modeltest.Tensor{Name: "blk.0.ffn_gate_tid2eid.weight", Dims: []uint64{2, 4}, Kind: 26, Data: make([]byte, 32), Offset: -1})
	for name, g := range map[string]*modeltest.GGUF{"llama": llama, "qwen3moe": ids} {
		ck, err := OpenAny(writeGGUF(t, g))
		if err != nil {
			t.Fatal(err)
		}
		if c := ck.Config(); !c.Listed() || c.Arch != name || ck.Check() != nil || len(ck.Parts()[0].Tensors) != len(g.Tensors) {
			t.Errorf("%s: %+v, %v", name, c, ck.Check())
		}
		_ = ck.Close()
	}
	none := modeltest.Mixture()
	none.Tensors = slices.DeleteFunc(none.Tensors, func(t modeltest.Tensor) bool { return len(t.Dims) > 1 })
	if _, err := OpenAny(writeGGUF(t, none)); !errors.Is(err, ErrUnsupported) || strings.Contains(err.Error(), "export") {
		t.Errorf("without a matrix: %v", err)
	}
}
