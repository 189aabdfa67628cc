package writer

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestExpertsCheckpointIsCompared(t *testing.T) {
	ck, err := model.Open(modeltest.ConvertedFamilies()["qwen3_5_moe"].Folder(t))
	require.NoError(t, err)
	defer func() { require.NoError(t, ck.Close()) }()
	keep := map[int][]int{}
	for b := range ck.Config().Layers {
		keep[b] = []int{1, 3}
	}
	in := Input{Format: FormatHuggingFace, Experts: 2, Out: filepath.Join(t.TempDir(), "out")}
	choose := func() (map[int][]int, []string, error) { return keep, nil, nil }
	_, err = WriteExperts(t.Context(), ck, in, choose, func(payload.Progress) {})
	require.NoError(t, err)

	keep[0] = []int{1, 2}
	other, err := ck.WithExperts(keep)
	require.NoError(t, err)
	require.ErrorContains(t, sameWeights(other, in.Out), "differs from the source's")
}
