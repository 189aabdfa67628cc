package engine

import (
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// eachFamily calls test with the checkpoint of a tiny model of every family, and some windows.
func eachFamily(t *testing.T, test func(t *testing.T, ck *model.Checkpoint, windows [][]int32)) {
	folders := map[string]func(testing.TB) string{}
	for name, m := range modeltest.Families() {
		folders[name] = func(tb testing.TB) string { dir := tb.TempDir(); m.Write(tb, dir); return dir }
	}
	for name, c := range modeltest.ConvertedFamilies() {
		folders["listed "+name] = c.Folder
	}
	for name, folder := range folders {
		t.Run(name, func(t *testing.T) {
			ck, err := model.OpenAny(folder(t))
			require.NoError(t, err)
			t.Cleanup(func() { _ = ck.Close() })
			windows := make([][]int32, 3)
			for i := range 100 {
				windows[i%3] = append(windows[i%3], int32(i*i*7%251%ck.Config().Vocab))
			}
			test(t, ck, windows)
		})
	}
}

func loaded(t *testing.T, ck *model.Checkpoint, o Options) *Model {
	t.Helper()
	m, err := Load(ck, o)
	require.NoError(t, err)
	t.Cleanup(m.Close)
	return m
}

// retraced takes windows through all blocks, and returns the deviations by their first module. Each
// module gets its replacement in levels, if it has one.
func retraced(t *testing.T, m *Model, windows [][]int32, levels model.Variant) map[string]Deviation {
	t.Helper()
	streams, err := os.Create(filepath.Join(t.TempDir(), "streams"))
	require.NoError(t, err)
	defer func() { _ = streams.Close() }()
	all := map[string]Deviation{}
	for block := range m.config.Layers + 1 {
		require.NoError(t, m.Retrace(t.Context(), windows, streams, block, levels, func(name string) bool { return m.units[name] }, func(d Deviation) (model.Variant, error) {
			all[d.Modules[0]] = d
			made := maps.Clone(levels)
			maps.DeleteFunc(made, func(name string, _ model.Replacement) bool { return !slices.Contains(d.Modules, name) })
			return made, nil
		}))
	}
	return all
}

// TestRetraceOfDenseModel checks that without any change the sums are those of calibration, and
// that nothing is to be made up for.
func TestRetraceOfDenseModel(t *testing.T) {
	eachFamily(t, func(t *testing.T, ck *model.Checkpoint, windows [][]int32) {
		m := loaded(t, ck, Options{Threads: 2})
		all, compared := retraced(t, m, windows, nil), 0
		for _, grams := range calibrate(t, m, windows, 0, m.config.Layers) {
			for _, want := range grams {
				if got, ok := all[want.Modules[0]]; ok {
					require.Less(t, distance(got.Sum, want.Sum), 1e-5, want.Modules)
					require.Equal(t, want.Experts, got.Experts)
					require.False(t, slices.ContainsFunc(slices.Concat(got.Shift, got.Drift), func(x float32) bool { return x != 0 }), want.Modules)
					compared++
				}
			}
		}
		require.GreaterOrEqual(t, compared, 3*m.config.Layers)
	})
}

// TestRetraceSameBits changes every matrix, and compares the sums of one and of three threads.
func TestRetraceSameBits(t *testing.T) {
	eachFamily(t, func(t *testing.T, ck *model.Checkpoint, windows [][]int32) {
		levels := model.Variant{}
		for _, m := range ck.Config().Matrices() {
			if m.Block >= 0 {
				levels[m.Name] = scaledUnit(t, ck, m.Name, 0.9)
			}
		}
		one := retraced(t, loaded(t, ck, Options{Threads: 1, Numerics: Fast}), windows, levels)
		require.Equal(t, one, retraced(t, loaded(t, ck, Options{Threads: 3, Numerics: Fast}), windows, levels))
	})
}

// TestRetraceMatchesReference compares with sums in float64 of the inputs of two plain forward
// passes.
func TestRetraceMatchesReference(t *testing.T) {
	dense := tinyModels()["llama"]
	m, changed, levels := dense.load(t, 2), dense.clone(), model.Variant{}
	for _, module := range m.Config().Modules() {
		for i := range changed.Weights[module.Name+".weight"] {
			changed.Weights[module.Name+".weight"][i] *= 1 + float32(i%5-2)/50
		}
		levels[module.Name] = changed.level(module.Name)
	}
	window := dense.Windows(90)[0]
	all := retraced(t, m, [][]int32{window}, levels)
	_, before := dense.run(window)
	_, after := changed.run(window)
	shifts := 0
	for name, d := range all {
		compareSum := func(got []float32, left matrix) {
			want := make([]float32, len(got))
			for at := range want {
				sum := 0.0
				for i, x := range after[name] {
					sum += left[i][at/d.Cols] * x[at%d.Cols]
				}
				want[at] = float32(sum)
			}
			require.Less(t, distance(got, want), 1e-3, name)
		}
		if compareSum(d.Sum, after[name]); d.Shift == nil {
			continue
		}
		errors, sizes := make(matrix, len(window)), make([]float64, len(window))
		for i := range errors {
			errors[i] = make([]float64, d.Cols)
			for j := 0; i > 0 && j < d.Cols; j++ {
				errors[i][j] = before[name][i][j] - after[name][i][j]
			}
			sizes[i] = math.Sqrt(dot(errors[i], errors[i]))
		}
		limit := 3 * slices.Sorted(slices.Values(sizes))[len(sizes)/2]
		if limit == 0 { // the first input of all
			continue
		}
		for i, row := range errors {
			for j := range row {
				row[j] *= limit / max(limit, sizes[i])
			}
		}
		compareSum(d.Shift, errors)
		shifts++
	}
	require.GreaterOrEqual(t, shifts, 2*dense.Layers-1)
}

// TestRetraceChance checks that what both halves of a text have in common cancels in Chance, and
// nothing else does.
func TestRetraceChance(t *testing.T) {
	dense := tinyModels()["llama"]
	m, changed := dense.load(t, 2), dense.clone()
	first := m.Config().Modules()[0].Name
	for i := range changed.Weights[first+".weight"] {
		changed.Weights[first+".weight"][i] *= 1 + float32(i%5-2)/50
	}
	levels, texts := model.Variant{first: changed.level(first)}, dense.Windows(64, 64)
	chanceOf := func(halves ...[]int32) (sizes []float64) {
		windows := slices.Concat(slices.Repeat(halves[:1], 4), slices.Repeat(halves[1:], 4))
		for name, d := range retraced(t, m, windows, levels) {
			if sum := slices.Concat(d.Shift, d.Drift); name != first && slices.Max(sum) > 0 {
				sizes = append(sizes, float64(kernel.Dot(d.Chance, d.Chance)/kernel.Dot(sum, sum)))
			}
		}
		require.NotEmpty(t, sizes)
		return sizes
	}
	require.Less(t, slices.Max(chanceOf(texts[0], texts[0])), 1e-9)
	require.Greater(t, slices.Min(chanceOf(texts[0], texts[1])), 0.01)
}
