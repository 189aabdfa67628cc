package llama

import (
	"fmt"
	"runtime"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// placement says how and where the weights are held.
type placement struct {
	kind   packed.GGMLType // F32, F16 for any type of 16 bits, or Q8_0
	blocks int             // on a graphics card, the last ones, of which the head is one more; -1: all
}

// Tests have less of both.
var (
	machineMemory = evaluator.MachineMemory
	cardRoom      = func(d llama.Device) int64 { return d.Free - besideWeights }
)

// heldIn returns the type that weights are held in, whichever fits into the memory of the machine
// and its card: float32 if the numerics are exact, 16 bits or Q8_0. It depends on nothing that
// changes while a run goes on, since the scores of different types must not be compared.
func heldIn(weights, memory int64, n evaluator.Numerics) packed.GGMLType {
	room := memory / 5 * 4 // the rest is for activations, predictions and this program
	switch {
	case n == evaluator.Exact && 4*weights <= room:
		return packed.F32
	case 2*weights <= room:
		return packed.F16
	}
	return packed.Q8_0
}

// rounding says how the weights are held if that is not as the numerics say.
func (p placement) rounding(n evaluator.Numerics) string {
	switch {
	case p.kind == packed.Q8_0:
		return " with weights in Q8_0"
	case p.kind == packed.F16 && n == evaluator.Exact:
		return " with weights in 16 bits"
	}
	return ""
}

// ownsMemory reports whether a device has memory beside the machine's. Apple's graphics share it,
// though llama.cpp does not call them integrated.
func ownsMemory(d llama.Device) bool { return d.GPU && !d.Integrated && runtime.GOOS != "darwin" }

// besideWeights is the memory of a card, in bytes, for what llama.cpp allocates there beside
// weights and logits.
const besideWeights = 512 << 20

// blocksOn returns how many of the last blocks have room in the free memory of a device, the head
// being one more; -1 if all have.
func (m *Model) blocksOn(d llama.Device) int {
	sizes := blockSizes(m.config, m.place.kind.Bytes)
	logits := int64(4*m.config.Vocab) * llama.RowsAtOnce
	return lastThatFit(sizes, cardRoom(d)-4*logits) // of the candidate, the model and what compares them
}

// blockSizes returns the bytes of each block of a model and then of its head, given the bytes of a
// matrix.
func blockSizes(c model.Config, bytes func(rows, cols int) int64) []int64 {
	sizes := make([]int64, c.Layers+1)
	for _, unit := range c.Matrices() {
		if unit.Block >= 0 && unit.Block < len(sizes) {
			sizes[unit.Block] += bytes(unit.Rows, unit.Cols)
		}
	}
	if c.TieEmbeddings { // a copy
		sizes[c.Layers] = bytes(c.Vocab, c.Hidden)
	}
	return sizes
}

// lastThatFit returns how many of the last sizes have room together; -1 for all.
func lastThatFit(sizes []int64, room int64) int {
	for n := range len(sizes) {
		if room -= sizes[len(sizes)-1-n]; room < 0 {
			return n
		}
	}
	return -1
}

// In16Bits reports whether weights are rounded to a type of 16 bits as they are loaded.
func (m *Model) In16Bits() bool { return m.place.kind == packed.F16 }

// OnCard reports whether a graphics card computes.
func (m *Model) OnCard() bool { return m.device.GPU }

// Placement says where the weights are, for people.
func (m *Model) Placement() string {
	text := m.String()
	if m.device.GPU && m.place.blocks >= 0 {
		text += fmt.Sprintf(", which holds %d of %d layers", max(0, m.place.blocks-1), m.config.Layers)
	}
	return text
}
