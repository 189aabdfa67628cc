package engine

import (
	"runtime"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// liveBytes returns the size of the heap without garbage.
func liveBytes() int64 {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return int64(s.HeapAlloc)
}

// TestMemory: gradients take about what GradientBytes says, and whoever builds levels after them, or
// from Gram matrices, gets the memory of the model's buffers.
func TestMemory(t *testing.T) {
	random := &modeltest.Model{Arch: "llama", Layers: 4, Hidden: 256, Heads: 4, KVHeads: 2, HeadDim: 64, FFN: 896, Vocab: 600, NormEps: 1e-5, Theta: 10000}
	random.Fill()
	m := (&tiny{Model: random}).load(t, 1)
	windows := random.Windows(128, 128)
	idle := liveBytes()
	gradient := func() LossValue {
		v, err := m.Gradient(t.Context(), windows, nil, Loss{}, nil, func(*Product) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	if _, err := m.Score(t.Context(), windows, nil, []model.Variant{nil}, nil); err != nil {
		t.Fatal(err)
	}
	first := gradient()
	got, want := liveBytes()-idle, GradientBytes(m.config, 256, Exact)
	if got < want*3/4 || got > want*5/4 {
		t.Errorf("gradients keep %d bytes, GradientBytes says %d", got, want)
	}
	scratch := want / 5 // of the thread, which stays
	m.Trim()
	if got := liveBytes() - idle; got > scratch {
		t.Errorf("%d bytes after Trim, want at most %d", got, scratch)
	}
	if again := gradient(); again.Loss != first.Loss {
		t.Errorf("loss %v after Trim, %v before", again.Loss, first.Loss)
	}
	err := m.Calibrate(t.Context(), windows, 0, 2, func(block int, grams []Gram) error {
		own := int64(4 * 256 * random.Hidden) // the hidden states
		for _, g := range grams {
			own += 4 * int64(len(g.Sum))
		}
		if got := liveBytes() - idle - own; got > scratch {
			t.Errorf("block %d: %d bytes beside the Gram matrices, want at most %d", block, got, scratch)
		}
		runtime.KeepAlive(grams)
		return nil
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
}

// TestForwardFreesBackward: the buffers of gradients stay beside scores only while they are small.
func TestForwardFreesBackward(t *testing.T) {
	random := tinyModels()["llama"]
	m, windows := random.load(t, 1), random.Windows(8)
	for _, large := range []bool{false, true} {
		if _, err := m.Gradient(t.Context(), windows, nil, Loss{}, nil, func(*Product) error { return nil }); err != nil {
			t.Fatal(err)
		}
		if large {
			m.back.tokens = minKept
		}
		if _, err := m.Score(t.Context(), windows, nil, []model.Variant{nil}, nil); err != nil {
			t.Fatal(err)
		}
		if freed := m.back == nil; freed != large {
			t.Errorf("large %t: freed %t", large, freed)
		}
	}
}
