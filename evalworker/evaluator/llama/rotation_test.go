package llama

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

func TestRotatedFileNeedsRecentLibraries(t *testing.T) {
	source, err := model.Open(modeltest.Folder(t))
	require.NoError(t, err)
	defer func() { require.NoError(t, source.Close()) }()
	zeros, err := packed.NewGGML(packed.Q8_0, 32, 64, make([]byte, packed.Q8_0.Bytes(32, 64)))
	require.NoError(t, err)
	levels := model.Variant{"model.layers.0.mlp.down_proj": {Name: "q8_0", Weights: packed.Rotated{Matrix: zeros, Block: 32}}}
	path := filepath.Join(t.TempDir(), "rotated.gguf")
	_, err = export.GGUF(path, source, levels, export.GGUFOptions{})
	require.NoError(t, err)
	rotated, err := model.Open(path)
	require.NoError(t, err)
	defer func() { require.NoError(t, rotated.Close()) }()

	r, err := newRuntime(t.Context(), Options{Folder: llamatest.Libraries(t)}, 1)
	require.NoError(t, err)
	defer r.Close()
	for version, works := range map[string]bool{"0.5.0-dev, ggml 0.24.0": false, "0.6.9": false, "0.7.0-dev": true, "0.10.0": true, "1.0.0": true} {
		r.child.Library.Version = version
		require.NoError(t, checkFile(r.child.Library, source), version)
		if _, err := r.Load(t.Context(), rotated); works {
			require.NoError(t, err, version)
		} else {
			require.ErrorContains(t, err, "rotated matrices need llama.cpp 0.7.0 or later", version)
		}
	}
}
