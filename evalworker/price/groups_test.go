package price

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// hybrid returns the matrices of a model in which one role occurs only in every fourth block. They
// are in reverse order.
func hybrid(blocks int) []member {
	var members []member
	add := func(name string, block int) {
		members = append(members, member{model.Module{Name: name, Block: block, Rows: 8, Cols: 8}, 1})
	}
	add("token_embd.weight", -1)
	for block := range blocks {
		add(fmt.Sprintf("blk.%d.fc1.weight", block), block)
		add(fmt.Sprintf("blk.%d.fc2.weight", block), block)
		if block%4 == 3 {
			add(fmt.Sprintf("blk.%d.mixer.weight", block), block)
		}
	}
	slices.Reverse(members)
	return members
}

func TestGroupsRecoverSensitivities(t *testing.T) {
	sensitivity := func(m member) float64 {
		switch {
		case m.Name == "blk.13.fc2.weight":
			return 1000
		case m.Block == 0:
			return 0.1
		case m.role() == "blk.fc1.weight":
			return 3
		}
		return 1
	}
	for _, blocks := range []int{0, 1, 3, 30, 120} {
		t.Run(fmt.Sprint(blocks, " blocks"), func(t *testing.T) {
			members, passes := hybrid(blocks), 0
			got, err := estimateByGroups(members, func(g group) (float64, error) {
				passes++
				return g.sum(sensitivity), nil
			})
			require.NoError(t, err)
			for _, m := range members {
				require.InEpsilon(t, sensitivity(m), got[m.Name], 1e-9, m.Name)
			}
			require.Equal(t, groupMeasurements(members), passes)
			require.LessOrEqual(t, passes, 42)
		})
	}
}

func TestPerturbedRowsBorrowErrorsOfTheirExpert(t *testing.T) {
	stack := model.Module{Name: "experts", Rows: 6, Cols: 2, Count: 3}
	dense := &model.Matrix{Rows: 6, Cols: 2, Data: []float32{1, 0, 4, 0, 2, 0, 1, 0, 0, 0, 1, 0}}
	quantized := &model.Matrix{Rows: 2, Cols: 2, Data: []float32{1.5, 0, 1, 0.5}}
	errors := model.Decode(newPerturbed(stack, dense, []int{0, 3}, quantized)).Data
	for i, w := range dense.Data {
		errors[i] = max(errors[i]-w, w-errors[i]) / errorGain
	}
	require.Equal(t, []float32{0.5, 0, 2, 0, 0, 1, 0, 0.5, 0, 0}, errors[:10])
	require.ElementsMatch(t, []float32{0, 0.5}, errors[10:], "the expert without a sampled row")
}

func TestInputErrorsDoNotExceedTheInputs(t *testing.T) {
	squares := slices.Repeat([]float64{1}, 32)
	row := &model.Matrix{Rows: 1, Cols: 32, Data: slices.Repeat([]float32{1}, 32)}
	squares[0], row.Data[0] = 1e12, 0
	costs := map[string]bank.Cost{}
	addInputErrors(costs, squares, row, []float64{1})
	require.Equal(t, 31.0, costs["int8-g32"].Error)
}

func TestRoundingVarianceMatchesRoundedInputs(t *testing.T) {
	const tokens = 200
	for _, kind := range []packed.GGMLType{packed.Q8_0, packed.Q6K} {
		for _, outlier := range []float32{1, 100} {
			random := rand.New(rand.NewPCG(1, 2))
			inputs, squares, want := make([]float32, kind.Block()), make([]float64, kind.Block()), 0.0
			for range tokens {
				for j := range inputs {
					inputs[j] = float32(random.NormFloat64())
				}
				inputs[0] *= outlier
				for j, x := range inputs {
					squares[j] += float64(x * x)
				}
				errors := slices.Clone(inputs)
				level.OfGGML(kind).KernelInputs(0).Round(errors)
				kernel.AddScaled(errors, inputs, -1)
				want += float64(kernel.Dot(errors, errors)) / float64(len(errors))
			}
			require.InEpsilon(t, want, roundingVariance(squares), 0.6, "%v with a channel of size %v", kind, outlier)
		}
	}
}
