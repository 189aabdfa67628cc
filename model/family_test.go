package model

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model/gguf"
)

// throughGGUF writes the keys of a configuration and reads them back.
func throughGGUF(t *testing.T, c Config) Config {
	t.Helper()
	var meta gguf.Metadata
	meta.Set("general.architecture", c.GGUFArch())
	c.WriteGGUF(&meta, c.GGUFArch())
	g, err := gguf.Parse(gguf.Header(meta, nil))
	require.NoError(t, err)
	embedding := Tensor{Name: "token_embd.weight", Shape: []int{c.Vocab, c.Hidden}}
	got, err := ggufConfig(g, byName([]Tensor{embedding}))
	require.NoError(t, err)
	return got
}

func TestParametersSurviveBothFormats(t *testing.T) {
	for name, tiny := range modeltest.ConvertedFamilies() {
		t.Run(name, func(t *testing.T) {
			ck := openConverted(t, tiny)
			want := ck.Config()
			fromFile, err := ggufConfig(ck.Parts()[0], ck.tensors)
			require.NoError(t, err)
			o, err := fromFile.JSON()
			require.NoError(t, err)
			text, err := json.Marshal(o)
			require.NoError(t, err)
			got, err := readConfig(text, ck.stored)
			require.NoError(t, err)
			want.table = nil
			assert.Equal(t, want, got.Config)
			assert.Empty(t, got.warnings)
		})
	}
}

func TestTransformsAreInvertible(t *testing.T) {
	for name, tiny := range modeltest.ConvertedFamilies() {
		t.Run(name, func(t *testing.T) {
			ck := openConverted(t, tiny)
			v := converter{Config: ck.Config(), stored: ck.stored}
			asSource := func(name string, _ []tensorRow) tensorRow { r, _ := v.find(name); return r }
			var names []string
			for _, s := range v.storedTensors(asSource) {
				var sources []Weights
				for _, source := range s.Sources {
					sources = append(sources, ck.tensors[source].Weights())
				}
				want := ck.stored[s.Name]
				if v.family().transposedExperts && len(s.Shape) == 3 {
					want = want.transpose()
				}
				require.Equal(t, want.Shape, s.Shape, s.Name)
				near := func(a, b float32) bool { return max(a-b, b-a) < 1e-6 }
				assert.True(t, slices.EqualFunc(Decode(want.Weights()).Data, Decode(s.Weights(sources...)).Data, near), s.Name)
				names = append(names, s.Name)
			}
			assert.ElementsMatch(t, slices.Collect(maps.Keys(ck.stored)), names)
		})
	}
}

func TestUnknownKeysOfANewFamily(t *testing.T) {
	const config = `{"model_type": "smollm3", "num_hidden_layers": 4, "hidden_size": 64, "num_attention_heads": 4,
		"intermediate_size": 96, "vocab_size": 100, `
	_, err := readConfig([]byte(config+`"attn_logit_softcapping": 50}`), nil)
	require.ErrorIs(t, err, ErrUnsupported)
	require.ErrorContains(t, err, "attn_logit_softcapping in config.json")

	p, err := readConfig([]byte(config+`"attn_logit_softcapping": null, "max_grad_norm": 1, "trained_by": "us"}`), nil)
	require.NoError(t, err)
	require.Len(t, p.warnings, 1)
	assert.Contains(t, p.warnings[0], "config.json has trained_by,")
}

func TestMismatchIsExplained(t *testing.T) {
	for want, change := range map[string]func(g *modeltest.GGUF, arch string){
		"swiglu_limit": func(g *modeltest.GGUF, arch string) { g.Set(arch+".swiglu_limit", float32(7)) },
		"tensor blk.1.ffn_norm.weight is missing": func(g *modeltest.GGUF, _ string) { g.Without(1, "ffn_norm") },
	} {
		g := modeltest.KnownMixture()
		change(g, g.Keys[0].Value.(string))
		f := &file{name: "model.gguf", data: g.Bytes()}
		_, why := openGGUF(f)
		require.ErrorIs(t, why, ErrUnsupported)
		ck, err := openListed(f, why)
		require.NoError(t, err)
		assert.True(t, ck.Config().Listed())
		require.Len(t, ck.Omissions(), 1)
		assert.Contains(t, ck.Omissions()[0], want)
	}
}

// TestOddParameters checks that no value of a key makes a family's description panic.
func TestOddParameters(t *testing.T) {
	modeltest.Slow(t)
	for name, tiny := range modeltest.ConvertedFamilies() {
		ck := openConverted(t, tiny)
		settings, err := ck.Config().JSON()
		require.NoError(t, err)
		for _, odd := range []any{nil, int32(-1), uint32(0), uint32(1), uint32(6), uint32(1 << 31), "x", []int{}} {
			for _, m := range settings {
				changed := slices.Clone(settings)
				changed.Set(m.Key, odd)
				text, _ := changed.MarshalJSON()
				assert.NotPanics(t, func() { _, _ = ParseConfig(text) }, "%s: %s is %v", name, m.Key, odd)
			}
			for _, e := range ck.Parts()[0].Metadata {
				assert.NotPanics(t, func() {
					if c, err := ggufConfig(ck.Parts()[0].With(map[string]any{e.Key: odd}), ck.tensors); err == nil {
						_, _ = c.JSON()
						c.required()
					}
				}, "%s: %s is %v", name, e.Key, odd)
			}
		}
	}
}
