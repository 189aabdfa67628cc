package llama

import (
	"math"
	"testing"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// TestTypes times two types on a small model. Other tests run meanwhile, so only the order of
// magnitude is checked.
func TestTypes(t *testing.T) {
	modeltest.Slow(t)
	watch, err := NewStopwatch(t.Context(), Options{Folder: llamatest.Libraries(t), Getenv: func(string) string { return "" }}, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	table := watch.Table(model.Config{Arch: "llama", Layers: 2, Hidden: 480, Heads: 6, KVHeads: 2, HeadDim: 80, FFN: 1400, Vocab: 100})
	if want := (device.Shape{Hidden: 512, FFN: 1536, Blocks: 2}); table.Shape != want {
		t.Errorf("shape %+v, want %+v", table.Shape, want)
	}
	if err := watch.Types(t.Context(), &table, []packed.GGMLType{packed.Q4K}, func(int, int, string) {}); err != nil {
		t.Fatal(err)
	}
	if _, err := device.ParseLine(table.Line()); err != nil || len(table.Types) != 3 || len(table.Cache) != 7 || table.Types["q4_K"].Decode < 0.1 || table.Types["q4_K"].Decode > 1e5 {
		t.Errorf("%s: %v", table.Line(), err)
	}
}

func TestBlockTime(t *testing.T) {
	thin, wide := device.Shape{Hidden: 256, FFN: 256, Blocks: 64}, device.Shape{Hidden: 1024, FFN: 4096, Blocks: 3}
	time := func(s device.Shape) float64 { return 30000*float64(s.Blocks) + 0.05*s.Weights() }
	if got := blockTime(thin, time(thin), wide, time(wide)); math.Abs(got-30000) > 1e-3 {
		t.Errorf("%v ns, want 30000", got)
	}
	if got := blockTime(thin, time(thin), thin, time(thin)); got != 0 {
		t.Errorf("%v ns from equal shapes", got)
	}
}

// TestUndisturbed: other work that slows some rounds down, or a single token, changes no time.
func TestUndisturbed(t *testing.T) {
	rounds := [][]float64{{2, 6}, {1, 3}, {1, 30}, {1, 3}, {3, 9}, {1, 3}, {2, 6}, {1, 3}}
	if times, busy := undisturbed(rounds); times[0] != 1 || times[1] != 3 || !busy {
		t.Errorf("%v, busy %v", times, busy)
	}
	if _, busy := undisturbed([][]float64{{1, 3}, {1.1, 3}, {1, 3.1}, {1, 3}}); busy {
		t.Error("even rounds count as busy")
	}
}
