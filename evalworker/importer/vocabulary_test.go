package importer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

func TestRowsArePairedByTheirTokens(t *testing.T) {
	const padding = 6
	ck := openModel(t, modeltest.Version{Padding: padding}.Folder(t))
	head := func(v modeltest.Version) []float32 {
		path := theirGGUF(t, openModel(t, v.Folder(t)), "m-Q8_0.gguf", packed.Q8_0, 1)
		l, err := level.ImportedGGML("theirs", "Q8_0", packed.Q8_0)
		require.NoError(t, err)
		w, err := importAs(t, ck, t.TempDir(), "theirs", path).Weights(model.Head, l.String())
		require.NoError(t, err)
		return model.Decode(w).Data
	}
	want := head(modeltest.Version{Padding: padding})
	clear(want[len(want)-padding*ck.Config().Hidden:])
	require.Equal(t, want, head(modeltest.Version{Swapped: [][2]int{{'e', 700}}}))
}
