package evaluator

import (
	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
)

// Trim frees the caches and buffers of the slot's models, before work that needs their memory. It
// changes no result.
func (s *Slot) Trim() {
	for _, of := range []*Slot{s, s.teacher, s.engine} {
		if of == nil {
			continue
		}
		if m, ok := of.Evaluator.(interface{ Trim() }); ok {
			m.Trim()
		}
	}
}

// GradientBytes estimates the memory in bytes that the engine takes for the gradients of so many
// tokens at a time, in exact numerics and without caches.
func GradientBytes(c model.Config, tokens int) int64 { return engine.GradientBytes(c, tokens, Exact) }

// DefaultCache returns the memory for caches, in bytes, of a process that may take the given memory:
// a quarter of it.
func DefaultCache(memory int64) int64 { return memory / 4 }

// Allowance returns the memory in bytes that this process takes unless the user says otherwise, as
// [machine.Allowance] does.
func Allowance() int64 { return machine.Allowance() }

// MachineMemory returns the memory of the machine in bytes, or the limit of its control groups if
// that is lower.
func MachineMemory() int64 { return machine.Memory() }
