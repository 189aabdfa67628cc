package paretopress

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlagsBecomeFields(t *testing.T) {
	names := Job{}.fieldNames()
	require.Equal(t, `Job.Size: too small (Job.Settings["types"])`, names.translate("--size: too small (--types)"))
	for _, kept := range []string{"paretopress run --size 1GB", "use run --resume --out x", "models--text", "--mmproj"} {
		require.Equal(t, kept, names.translate(kept))
	}
}
