package export

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// TestRopeScalingsSurviveExports checks that a checkpoint opens with any rope scaling, and that its
// exports have the same frequencies unless llama.cpp lacks the scaling for the family.
func TestRopeScalingsSurviveExports(t *testing.T) {
	open := func(path string) *model.Checkpoint {
		ck, err := model.Open(path)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, ck.Close()) })
		return ck
	}
	same := func(want, got model.Config, name string) {
		require.InEpsilonSlice(t, want.InvFreq(), got.InvFreq(), 1e-5, name)
		require.Equal(t, want.LongInvFreq(), got.LongInvFreq(), name)
		require.InEpsilon(t, want.RopeAttention(), got.RopeAttention(), 1e-5, name)
	}
	for name, inLlamaCpp := range map[string]bool{"mixtral": true, "granite": true, "mistral3": true, "qwen3_moe": false} {
		family := modeltest.ConvertedFamilies()[name]
		plain := open(family.Folder(t)).Config()
		factors := func(x float64) []float64 { return slices.Repeat([]float64{x}, plain.HeadDim/2) }
		for _, scaling := range []map[string]any{
			{"rope_type": "llama3", "factor": 8, "low_freq_factor": 1, "high_freq_factor": 4},
			{"rope_type": "longrope", "short_factor": factors(1.5), "long_factor": factors(4)},
		} {
			settings, nested := family.Config["text_config"].(map[string]any)
			if !nested {
				settings = family.Config
			}
			scaling["original_max_position_embeddings"], scaling["rope_theta"] = 32, plain.RopeTheta
			settings["rope_scaling"] = scaling
			source, out := open(family.Folder(t)), filepath.Join(t.TempDir(), "out")
			want := source.Config()
			require.NotEqual(t, plain.InvFreq(), want.InvFreq(), name)
			_, err := GGUF(out+".gguf", source, nil, GGUFOptions{})
			if inLlamaCpp {
				require.NoError(t, err, name)
				source = open(out + ".gguf")
				same(want, source.Config(), name)
			} else {
				require.ErrorContains(t, err, "write a Hugging Face checkpoint", name)
			}
			_, err = HuggingFace(out, source, nil, HFOptions{})
			require.NoError(t, err, name)
			same(want, open(out).Config(), name)
		}
	}
}
