package llama

import (
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/packed"
)

func TestHeldIn(t *testing.T) {
	const gb = 1 << 30
	for _, x := range []struct {
		weights, memory int64
		numerics        evaluator.Numerics
		want            packed.GGMLType
	}{
		{gb / 8, 8 * gb, evaluator.Exact, packed.F32},
		{gb / 8, 8 * gb, evaluator.Fast, packed.F16},
		{8 * gb, 24 * gb, evaluator.Exact, packed.F16}, // 8B on a desktop
		{30 * gb, 48 * gb, evaluator.Fast, packed.Q8_0},
	} {
		if got := heldIn(x.weights, x.memory, x.numerics); got != x.want {
			t.Errorf("%d weights in %d bytes: %v, want %v", x.weights, x.memory, got, x.want)
		}
	}
}

func TestLastThatFit(t *testing.T) {
	sizes := []int64{10, 10, 10, 5}
	for room, want := range map[int64]int{-1: 0, 4: 0, 5: 1, 24: 2, 25: 3, 34: 3, 35: -1} {
		if got := lastThatFit(sizes, room); got != want {
			t.Errorf("in %d: %d, want %d", room, got, want)
		}
	}
}

// TestEightBits: where memory is short, weights in Q8_0 tell candidates apart nearly as float32
// does.
func TestEightBits(t *testing.T) {
	windows, dir := text(40, 64), folder(t, "llama")
	var kl [2][3]float64
	for i, memory := range []int64{8 << 30, 1 << 10} {
		machineMemory = func() int64 { return memory }
		t.Cleanup(func() { machineMemory = evaluator.MachineMemory })
		s := acquire(t, pool(t), evaluator.Key{Ref: dir, Evaluator: Name})
		if got := strings.HasSuffix(s.Computes(), " with weights in Q8_0"); got != (i == 1) {
			t.Fatalf("computed by %s", s.Computes())
		}
		got := scores(t, s, windows, candidates(t, s.Config())...)
		for v := range kl[i] {
			kl[i][v] = got[v].Windows[0].KL
		}
		if dense := got[len(kl[i])].Windows[0].KL; dense != 0 {
			t.Errorf("the dense model is restored with KL %v", dense)
		}
	}
	for v, want := range kl[0] {
		if got := kl[1][v]; !near(got, want, 0.1) {
			t.Errorf("candidate %d: KL %v, in float32 %v", v, got, want)
		}
	}
}

// TestPartOnCard: a card that holds the last block and the head alone scores as one that holds all.
func TestPartOnCard(t *testing.T) {
	if d, ok := Card(t.Context(), Options{Folder: llamatest.Libraries(t)}); !ok && !d.GPU {
		t.Skip("llama.cpp finds no graphics card")
	}
	windows, dir := text(40), folder(t, "llama-tied")
	room := cardRoom
	t.Cleanup(func() { cardRoom = room })
	var kl [2]float64
	for i := range kl {
		s := acquire(t, pool(t), evaluator.Key{Ref: dir, Evaluator: Name})
		m := s.Evaluator.(*Model)
		if part := strings.Contains(m.Placement(), "which holds 1 of "); part != (i == 1) {
			t.Fatal(m.Placement())
		}
		got := scores(t, s, windows, candidates(t, s.Config())[0])
		kl[i] = got[0].Windows[0].KL
		c := s.Config()
		last := int64(0)
		for _, unit := range c.Matrices() {
			if unit.Block == c.Layers-1 {
				last += 4 * int64(unit.Rows) * int64(unit.Cols)
			}
		}
		need := 4*int64(c.Vocab)*int64(c.Hidden) + last + 16*int64(c.Vocab)*llama.RowsAtOnce
		cardRoom = func(llama.Device) int64 { return need }
	}
	if !near(kl[0], kl[1], 0.02) {
		t.Errorf("KL %v with all blocks on the card, %v with one", kl[0], kl[1])
	}
}
