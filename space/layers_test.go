package space

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// openFamily opens the tiny checkpoint of a family.
func openFamily(t *testing.T, name string) *model.Checkpoint {
	t.Helper()
	for _, family := range modeltest.Checkpoints() {
		if family.Name == name {
			ck, err := model.Open(family.Write(t))
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, ck.Close()) })
			return ck
		}
	}
	t.Fatalf("there is no tiny checkpoint of %s", name)
	return nil
}

// reducedBy returns the model that a candidate of a drop or width space leaves.
func reducedBy(t *testing.T, c model.Config, s *search.Space, candidate search.Candidate) model.Reduced {
	t.Helper()
	var config strings.Builder
	require.NoError(t, s.WriteConfig(&config, candidate))
	levels, err := level.ParseConfig("levels", []byte(config.String()), c, nil)
	require.NoError(t, err)
	levels = levels.ExpandFor(c)
	v := model.Variant{}
	for _, m := range c.BranchModules() {
		if levels[m.Part] == level.Drop {
			v[m.Part] = model.Replacement{}
		}
		rows, cols := levels[m.Name].Shape(c, m)
		v[m.Name] = model.Replacement{Weights: export.Planned{RowsOf: rows, ColsOf: cols}, Bias: make([]float32, rows)}
	}
	r, err := c.Reduced(v)
	require.NoError(t, err)
	return r
}

// TestCandidatesLoad checks that llama.cpp has an architecture for random candidates of models with
// equal layers, and that these are no larger than the space says.
func TestCandidatesLoad(t *testing.T) {
	configs := map[string]model.Config{}
	for _, family := range modeltest.Checkpoints() {
		if c := openFamily(t, family.Name).Config(); !c.FitsDeci() {
			configs[family.Name] = c
		}
	}
	deep := configs["gemma3"]
	deep.Layers, deep.WindowEvery = 26, 6
	configs["gemma3 with 26 layers"] = deep
	for name, c := range configs {
		t.Run(name, func(t *testing.T) {
			s, rng := of(t, c, jobs.Run{Space: jobs.SpaceWidth}), rand.New(rand.NewPCG(1, 2))
			for range 20 {
				candidate := make(search.Candidate, len(s.Units))
				for u := range candidate {
					candidate[u] = rng.IntN(len(s.Units[u].Levels))
				}
				r := reducedBy(t, c, s, candidate)
				_, err := r.GGUFArch()
				require.NoError(t, err, candidate)
				bytes := level.DenseBytes * r.Config.Parameters()
				require.LessOrEqual(t, bytes, s.Bytes(candidate), candidate)
				if r.Config.MTPLayers == c.MTPLayers && !c.MLPBias && !c.QKVBias {
					require.Equal(t, bytes, s.Bytes(candidate), candidate)
				}
			}
		})
	}
}

func TestShapeRefusals(t *testing.T) {
	for _, test := range []struct {
		family, want string
		job          jobs.Run
	}{
		{"gpt2", "with fewer heads", jobs.Run{Space: jobs.SpaceWidth, Groups: []int{1}}},
		{"mixtral", "export --experts", jobs.Run{Space: jobs.SpaceWidth, Widths: []int{32}}},
		{"qwen3", "drops 2, the fewest", jobs.Run{Space: jobs.SpaceDrop, Target: "drop=0.25"}},
	} {
		_, _, err := Of(openFamily(t, test.family), test.job)
		require.ErrorContains(t, err, test.want, test.family)
	}
}

func TestStoredRunKeepsSubBlocks(t *testing.T) {
	ck := openFamily(t, "qwen3")
	stored := &search.Space{Kind: search.Drop, FixedBytes: level.DenseBytes * ck.Config().FixedParameters()}
	dropUnits(stored, ck.Config())
	got, _, err := OfRun(ck, jobs.Run{Space: jobs.SpaceDrop}, stored.Digest())
	require.NoError(t, err)
	require.Equal(t, stored, got)
}
