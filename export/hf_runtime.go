package export

import (
	"errors"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// This file says which quantized modules transformers 5.23 and vLLM 0.36 load. For vLLM it assumes
// the Marlin kernels.
//
// https://github.com/vllm-project/vllm/tree/main/vllm/model_executor/layers/quantization/compressed_tensors

// FusedName returns a name that a module shares with those that the runtime fuses with it, whose
// levels must then have the same scheme. If the runtime never fuses such a module, it is the
// module's own name.
func FusedName(runtime string, m model.Module) string {
	switch {
	case runtime != RuntimeVLLM || model.Kind(m.Name) == "inp_gate": // Gemma 4's per-layer gate has no up matrix.
	case m.Count > 1:
		return m.Part + ".experts"
	case m.Role == model.Q || m.Role == model.K || m.Role == model.V:
		return m.Part + ".qkv_proj"
	case m.Role == model.QKV || m.Role == model.OutputGate:
		return m.Part + ".in_proj_qkvz"
	case m.Role == model.Gate || m.Role == model.Up:
		return m.Part + ".gate_up_proj"
	}
	return m.Name
}

// staysDense reports whether the runtime needs a module in 16 bits. The modules that steer a delta
// net have only one row for each head, which is less than a tile of vLLM's kernels.
func (e *hfExport) staysDense(m model.Module) bool {
	return e.options.Runtime == RuntimeVLLM && slices.Contains([]model.Role{"alpha", "beta", "beta_alpha"}, m.Role)
}

// checkQuantizable returns an error if the runtime loads the model in no scheme at all.
// transformers expands quantized experts to 16 bits, assumes one scheme for all of them, and fails
// on dense experts beside quantized attention.
func (e *hfExport) checkQuantizable() error {
	switch {
	case e.options.Runtime == RuntimeVLLM:
	case e.config.Experts.Count > 0:
		return errors.New("transformers cannot keep the experts of an MoE model quantized")
	case e.modules[0].stored[0].Transposed:
		return fmt.Errorf("transformers cannot load quantized weights into the Conv1D modules of %s", e.config.Arch)
	}
	return nil
}

// checkScheme returns an error if the runtime does not load a module in the scheme of a level.
func (e *hfExport) checkScheme(m *hfTensor, s scheme, level string) error {
	what := level + " of " + m.unit
	if err := e.checkQuantizable(); err != nil {
		return fmt.Errorf("%w: use --runtime vllm, a GGUF file, or --simulated to write 16-bit weights", err)
	}
	switch {
	case !keepsGroups(m.stored[0], s.span(m.Cols)):
		return fmt.Errorf("checkpoints store the heads in another order, which would split the groups of %s: "+
			"use groups that divide a head, or none (gall)", what)
	case e.options.Runtime != RuntimeVLLM:
	case s.format == formatFourBit:
		return fmt.Errorf("%s (%s) is written for transformers only (--runtime transformers)", level, m.unit)
	case s.format == formatPacked && s.group != 0 && !slices.Contains(groupSizes, s.group):
		return fmt.Errorf("vllm has no kernel for groups of %d columns (%s): it takes g32, g64, g128 and gall", s.group, what)
	case s.bits == 8 && !s.symmetric:
		return fmt.Errorf("vllm has no kernel for 8 bits with zero points (%s): use its -sym form or int8", what)
	case m.stored[0].Transposed && s.format != formatPacked:
		return fmt.Errorf("vllm loads %s only with packed integers (%s): use a level without fp8 and +a8", e.config.Arch, what)
	case m.Count > 1 && !e.fitsExperts(s):
		return fmt.Errorf("vllm has no kernel for these experts (%s): use integers in groups, int8+a8 or fp8+a8", what)
	}
	return nil
}

// fitsExperts reports whether vLLM has a kernel for the model's experts in a scheme.
func (e *hfExport) fitsExperts(s scheme) bool {
	if s.format != formatPacked {
		return s.bits == 8 && s.activations
	}
	return s.group > 0 || e.config.Hidden%128 == 0 // Only Marlin works without groups, and it needs whole tiles.
}

// checkFused returns an error if modules that the runtime fuses into one have different schemes.
func (e *hfExport) checkFused() error {
	name := func(s scheme) string {
		if s == uncompressed {
			return "dense"
		}
		if s.activations {
			return s.String() + " with 8-bit activations"
		}
		return s.String()
	}
	previous := map[string]*hfTensor{}
	for _, m := range e.modules {
		fused := FusedName(e.options.Runtime, m.Module)
		if other := previous[fused]; other != nil && other.scheme != m.scheme {
			return fmt.Errorf("vllm fuses %s and %s into one matrix, but they are stored as %s and %s: give them levels of the same form",
				other.unit, m.unit, name(other.scheme), name(m.scheme))
		}
		previous[fused] = m
	}
	return nil
}
