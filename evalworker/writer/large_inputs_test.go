package writer

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestLargeInputsGetBF16 checks that only the matrix whose inputs would overflow F16 avoids that type.
func TestLargeInputsGetBF16(t *testing.T) {
	x := subject(t, modeltest.FolderWithHugeInputs(t), all("magnitude-0.10"))
	in := Input{Format: FormatGGUF, Simulated: true, Out: filepath.Join(t.TempDir(), "m.gguf")}
	require.NoError(t, Draft(t.Context(), x, in))
	written := subject(t, in.Out, "").Slot.Checkpoint
	for unit, want := range map[string]string{"model.layers.0.mlp.down_proj": "BF16", "model.layers.1.mlp.down_proj": "F16"} {
		tensor, err := written.Tensor(unit)
		require.NoError(t, err)
		require.Equal(t, want, tensor.Type, unit)
	}
}
