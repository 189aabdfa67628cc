package jobs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/paretopress/paretopress/internal/jobs"
)

// TestNewWithImportance: an importance file decides how and for what levels are built.
func TestNewWithImportance(t *testing.T) {
	j := Run{Model: "m.gguf", Imatrix: "imatrix.dat", Target: "size=1GB"}
	j.SetNew(true)
	require.NoError(t, j.Validate())
	require.Equal(t, []string{QuantImatrix, DeployableGGUF}, []string{j.QuantMethod, j.Deployable})
}

// TestNewRun checks what a run is for of which its user says little, and that stored jobs keep the
// meaning of their zero fields.
func TestNewRun(t *testing.T) {
	for _, test := range []struct {
		name       string
		job        Run
		given      []string
		deployable string
		sizes      []string
		windows    int
		method     string
	}{
		{"nothing", Run{}, nil, DeployableGGUF, []string{"2MB"}, 32, QuantCD},
		{"a window length", Run{SeqLen: 64}, []string{"seq-len"}, DeployableGGUF, []string{"2MB"}, 64, QuantCD},
		{"a model", Run{Model: "m.gguf"}, []string{"model"}, DeployableGGUF, nil, 0, QuantCD},
		{"a size", Run{Target: "size=1MB"}, []string{"target"}, DeployableGGUF, nil, 64, QuantCD},
		{"its text", Run{MaxWindows: 8}, []string{"max-windows"}, DeployableGGUF, []string{"2MB"}, 8, QuantCD},
		{"no limit of it", Run{}, []string{"max-windows"}, DeployableGGUF, []string{"2MB"}, 0, QuantCD},
		{"other files", Run{Sizes: []string{"1MB"}}, []string{"write"}, DeployableGGUF, []string{"1MB"}, 64, QuantCD},
		{"any level", Run{}, []string{"deployable"}, "", nil, 0, QuantCD},
		{"a space", Run{Space: SpaceDrop}, []string{"space"}, "", nil, 0, ""},
		{"a sparsity", Run{Space: SpaceSparsity, Target: "sparsity=0.5"}, []string{"space", "target"}, "", nil, 0, ""},
		{"a method", Run{QuantMethod: "awq"}, []string{"quant-method"}, "", nil, 0, "awq"},
	} {
		j := test.job
		j.SetFiles(test.given)
		j.SetNew(true)
		require.NoError(t, j.Validate(), test.name)
		require.Equal(t, []any{test.deployable, test.sizes, test.windows, test.method, NumericsFast}, []any{j.Deployable, j.Sizes, j.MaxWindows, j.QuantMethod, j.Numerics}, test.name)
	}
	var now, stored Run
	now.SetNew(false)
	stored.SetDefaults()
	require.Equal(t, []any{QuantGPTQ, int64(1 << 19), NumericsExact}, []any{stored.QuantMethod, stored.Budget, stored.Numerics})
	require.Equal(t, []any{QuantCD, now.FirstTokens(), NumericsExact}, []any{now.QuantMethod, now.Budget, now.Numerics})
	timed := Run{Time: 1}
	timed.SetNew(false)
	require.EqualValues(t, NoBudget, timed.Budget)

	nas := Subnets{Size: "5MB"}
	nas.SetSize(1000)
	require.Equal(t, "5MB", nas.Size)
	nas.Size = ""
	nas.SetSize(1000)
	require.Equal(t, "700", nas.Size)
}

func TestDemoFindsTheRunOfAnEarlierVersion(t *testing.T) {
	var demo Run
	demo.SetFiles(nil)
	demo.SetNew(false)
	require.True(t, demo.IsDemo())
	stored := Run{Deployable: DeployableGGUF, Sizes: []string{"2MB"}, MaxWindows: 64}
	stored.SetNew(false)
	require.Subset(t, demo.Earlier(), append(stored.Earlier(), stored))
}
