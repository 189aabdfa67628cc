package builder

import (
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// expertInputs draws inputs of experts, each of which has sizes of channels and a few strong
// directions of its own. Before the last matrix they also share some, since all read the residual
// stream. Only the seed changes the draws.
func expertInputs(module model.Module, tokens []int, seed uint64) evaluator.Gram {
	n := module.Cols
	g := evaluator.Gram{Modules: []string{module.Name}, Cols: n, Experts: tokens, Sum: make([]float32, n*n)}
	for e, count := range tokens {
		own, draws := make([]float32, n*n), rand.New(rand.NewPCG(seed, uint64(e)))
		for range count {
			x, directions := make([]float32, n), rand.New(rand.NewPCG(0, uint64(e)))
			for k := range 4 {
				if k == 1 && !strings.Contains(module.Name, "down") {
					directions = rand.New(rand.NewPCG(0, 99))
				}
				by := draws.NormFloat64()
				for j := range x {
					x[j] += float32(by*directions.NormFloat64() + draws.NormFloat64()*float64((j+e)%4)/4)
				}
			}
			for j, v := range x {
				kernel.AddScaled(own[j*n:][:n], x, v)
			}
		}
		squares := make([]float32, n)
		for j := range squares {
			squares[j] = own[j*n+j]
		}
		kernel.Add(g.Sum, own)
		g.Tokens, g.Own, g.ByExpert = g.Tokens+count, append(g.Own, own), append(g.ByExpert, squares)
	}
	return g
}

// TestByExpert judges the experts' outputs on inputs that were not calibrated on, beside importance
// data. One expert has no token and one has three.
func TestByExpert(t *testing.T) {
	t.Run(ExpertsVersion, func(t *testing.T) { testByExpert(t, false) })
	t.Run(LateScalesVersion, func(t *testing.T) { testByExpert(t, true) })
}

func testByExpert(t *testing.T, late bool) {
	ck, err := model.OpenAny(modeltest.ConvertedFamilies()["mixtral"].Folder(t))
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	asked, _ := level.Parse("cd-q4_0")
	for _, module := range ck.Config().Matrices() {
		if module.Name != "blk.0.ffn_gate_exps.weight" && module.Name != "blk.0.ffn_down_exps.weight" {
			continue
		}
		dense, err := model.Dense(ck, module.Name)
		require.NoError(t, err)
		w, cols, each := model.Decode(dense).Data, module.Cols, module.Rows/module.Count*module.Cols
		other := expertInputs(module, []int{300, 300, 300, 300}, 2)
		errorOf := func(e int, rounded []float32) (sum float64) {
			for at := 0; at < each; at += cols {
				d := append([]float32(nil), rounded[at:][:cols]...)
				kernel.AddScaled(d, w[e*each+at:][:cols], -1)
				for j, x := range d {
					sum += float64(x * kernel.Dot(d, other.Own[e][j*cols:][:cols]))
				}
			}
			return sum
		}
		build := func(own bool, rows []int) model.Weights {
			store, err := bank.Create(filepath.Join(t.TempDir(), "bank"), bank.Header{Model: "m"})
			require.NoError(t, err)
			t.Cleanup(func() { _ = store.Close() })
			b := &Builder{Bank: store, Checkpoint: ck, Threads: 2, Edition: level.SecondEdition, ByExpert: true, LateScales: late}
			if rows != nil {
				b.Sample = func(string, model.Weights) []int { return rows }
			}
			grams := []evaluator.Gram{expertInputs(module, []int{400, 0, 3, 400}, 1)}
			if Condition(grams); !own {
				grams[0].Own = nil
			}
			require.NoError(t, b.Block(t.Context(), map[string][]level.Level{module.Name: {asked}}, grams, func(string) {}))
			stored, err := store.Weights(module.Name, asked.String())
			require.NoError(t, err)
			return stored
		}
		with, without := build(true, nil), build(false, nil)
		seen := expertInputs(module, []int{400, 0, 3, 400}, 1)
		for e, tokens := range seen.Experts {
			squares := make([]float64, cols)
			for j, x := range seen.ByExpert[e] {
				squares[j] = float64(x)
			}
			p, err := WithoutFeedback(asked).Build(w[e*each:][:each], each/cols, cols, obs.OfSquares(squares))
			require.NoError(t, err)
			importance := errorOf(e, model.Decode(p.(model.Weights)).Data)
			a, b := errorOf(e, model.Decode(with).Data[e*each:]), errorOf(e, model.Decode(without).Data[e*each:])
			t.Logf("%s, expert %d: %.2f with its own Gram matrix, %.2f without", module.Name, e, a/importance, b/importance)
			if tokens > 3 {
				require.Less(t, a, 0.7*importance)
				require.Less(t, a, b)
			}
			require.Less(t, max(a, b), 1.15*importance) // the noise of so few weights
		}
		if late { // Samples ignore the experts' own Gram matrices.
			with = without
		}
		rows := []int{3, 63, 64, 200, 255}
		require.Equal(t, model.Decode(model.RowsAt(with, rows)).Data, model.Decode(build(true, rows)).Data)
		require.Equal(t, model.Decode(model.RowsAt(without, rows)).Data, model.Decode(build(false, rows)).Data)
	}
}

// TestPruneExperts checks that a stack has the size of its level, although each expert is pruned
// separately, and that Wanda goes by each expert's own inputs.
func TestPruneExperts(t *testing.T) {
	ck, err := model.Open(modeltest.ConvertedFamilies()["mixtral"].Folder(t))
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	module := ck.Config().ExpertOutputs()[0]
	for _, name := range []string{"wanda-0.3701", "sparsegpt-0.3701", "sparsegpt-2:4", "lowrank-0.50"} {
		for _, own := range []bool{true, false} {
			l, err := level.Parse(name)
			require.NoError(t, err)
			store, err := bank.Create(filepath.Join(t.TempDir(), "bank"), bank.Header{Model: "m"})
			require.NoError(t, err)
			t.Cleanup(func() { _ = store.Close() })
			gram := expertInputs(module, []int{200, 0, 3, 200}, 1)
			if !own {
				gram.Own, gram.ByExpert[0][5] = nil, 1e9
			}
			b := &Builder{Bank: store, Checkpoint: ck, Threads: 1, Edition: level.SecondEdition, ByExpert: true}
			require.NoError(t, b.Block(t.Context(), map[string][]level.Level{module.Name: {l}}, []evaluator.Gram{gram}, func(string) {}))
			require.Equal(t, l.Bytes(module.Rows, module.Cols), b.Result.Bytes, name)
			if own || !l.Pruned() {
				continue
			}
			stored, err := store.Weights(module.Name, name)
			require.NoError(t, err)
			zeros := make([]int, module.Count)
			for row, x := range model.Decode(model.ColsAt(stored, []int{5})).Data {
				if x == 0 {
					zeros[row*module.Count/module.Rows]++
				}
			}
			require.Less(t, zeros[0]+8, zeros[3], "%s: only the first expert has a large input in this column", name)
		}
	}
}
