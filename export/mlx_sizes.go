package export

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/safetensors"
	"github.com/paretopress/paretopress/model"
)

// MLXSizes gives the exact size of the safetensors files that [MLX] writes: Fixed plus the sizes of
// the units.
type MLXSizes struct {
	Fixed int64 // of everything but the units

	export mlxExport
	units  map[string][]model.MLXTensor
}

// MLXBytes returns the sizes of a model's weights in a folder for MLX, or an error if mlx-lm does
// not know the model.
func MLXBytes(ck *model.Checkpoint) (MLXSizes, error) {
	e, err := newMLXExport(ck, MLXOptions{})
	if err != nil {
		return MLXSizes{}, err
	}
	s := MLXSizes{Fixed: fileBytes(nil), export: e, units: map[string][]model.MLXTensor{}}
	for _, t := range e.Tensors {
		if t.Unit == "" {
			s.Fixed += storedBytes(e.plain(t))
		} else {
			s.units[t.Unit] = append(s.units[t.Unit], t)
		}
	}
	return s, nil
}

// Has reports whether the folder holds a matrix of the model.
func (s MLXSizes) Has(unit string) bool { return s.units[unit] != nil }

// Layout returns the layout of a type such as 4b-g64 in the model's 16-bit type.
func (s MLXSizes) Layout(name string) (packed.AffineLayout, error) {
	l, ok := packed.ParseAffineLayout(name + "-" + strings.ToLower(s.export.options.Dtype))
	if !ok {
		return l, fmt.Errorf("export: MLX has no type %q: want bits and a group size, as in 4b-g64", name)
	}
	return l, l.Check(0)
}

// Dense returns the size of a unit in 16 bits.
func (s MLXSizes) Dense(unit string) (n int64) {
	for _, t := range s.units[unit] {
		n += storedBytes(s.export.plain(t))
	}
	return n
}

// Unit returns the size of a unit in a layout, or an error if it cannot have the layout.
func (s MLXSizes) Unit(unit string, l packed.AffineLayout) (n int64, err error) {
	for _, t := range s.units[unit] {
		if err := s.export.fits(t, l); err != nil {
			return 0, fmt.Errorf("export: %s: %w", unit, err)
		}
		n += storedBytes(affineArrays(t, l)...)
		if head := s.export.tiedHead(t, l); head != nil {
			n += fileBytes(head)
		}
	}
	return n, nil
}

// MLXPresets are the mixtures that mlx_lm.convert makes: with -q --q-bits 4 the one that the hub's
// repositories call 4bit, and those of --quant-predicate.
var MLXPresets = []string{"2bit", "mixed_2_6", "3bit", "mixed_3_4", "mixed_3_6", "4bit", "mixed_4_6", "5bit", "6bit", "8bit"}

// mlxGroup is the size of the groups of all presets.
const mlxGroup = 64

// presetBits returns the bits that one of MLXPresets gives a tensor of the folder in some block, or
// 0 if it leaves the tensor in 16 bits.
func presetBits(preset string, c model.Config, name string, block, cols int) (bits int) {
	module, weights := strings.CutSuffix(name, ".weight")
	is := func(ends ...string) bool {
		return slices.ContainsFunc(ends, func(end string) bool { return strings.HasSuffix(module, end) })
	}
	if !weights || cols%mlxGroup != 0 {
		return 0
	}
	var high int
	if _, err := fmt.Sscanf(preset, "mixed_%d_%d", &bits, &high); err == nil {
		layers := c.Layers - min(1, len(c.MTP()))
		if is("lm_head") || is("v_proj", "down_proj") && favoured(layers, block) {
			return high
		}
		return bits
	}
	if is("mlp.gate", "shared_expert_gate", "router.layer", "router.proj") || strings.HasPrefix(c.Arch, "granite") && is("o_proj", "down_proj", "lm_head") {
		return 8
	}
	return int(preset[0] - '0')
}

// Preset returns the types that one of [MLXPresets] gives the units, such as 4b-g64 or dense, and
// the size of the weights as mlx_lm.convert writes them, which also rounds routers.
func (s MLXSizes) Preset(name string) (types map[string]string, bytes int64) {
	types = map[string]string{}
	var entries []safetensors.Entry
	for _, t := range s.export.Tensors {
		arrays, kind := []array{s.export.plain(t)}, "dense"
		block, _ := model.BlockOf(t.Unit)
		if bits := presetBits(name, s.export.config, t.Name, block, t.Shape[len(t.Shape)-1]); bits > 0 && len(t.Shape) > 1 {
			arrays, kind = affineArrays(t, packed.AffineLayout{Bits: bits, Group: mlxGroup, BF16: s.export.BF16}), fmt.Sprintf("%db-g%d", bits, mlxGroup)
		}
		for _, a := range arrays {
			entries, bytes = append(entries, a.entry()), bytes+a.bytes()
		}
		if t.Unit != "" {
			types[t.Unit] = kind
		}
	}
	return types, bytes + int64(len(safetensors.Header(map[string]string{"format": FormatMLX}, entries, 0, 1)))
}

// MLXPresetAhead estimates the bytes of [MLXSizes.Preset] from a model's configuration alone.
func MLXPresetAhead(c model.Config, name string) (bytes int64) {
	modules := map[string]string{"attn_v": "v_proj", "attn_output": "o_proj", "ffn_down": "down_proj", "ffn_down_exps": "down_proj", "output": "lm_head"}
	for _, m := range c.Matrices() {
		if bits := presetBits(name, c, modules[model.Kind(m.Name)]+".weight", m.Block, m.Cols); bits > 0 {
			bytes += packed.AffineLayout{Bits: bits, Group: mlxGroup}.Bytes(m.Rows, m.Cols)
		} else {
			bytes += 2 * int64(m.Rows) * int64(m.Cols)
		}
	}
	return bytes
}

// PresetOf returns the runtime that has a preset of a name, "llama.cpp" or "MLX"; "" if none has.
func PresetOf(name string) string {
	switch {
	case IsPreset(name):
		return "llama.cpp"
	case slices.Contains(MLXPresets, name):
		return "MLX"
	}
	return ""
}

// mlxPrefill is the number of tokens of a prompt that mlx-lm computes together.
const mlxPrefill = 2048

// MLXMemoryOf returns what mlx-lm holds of a model for one text, with a cache of 16 bits. Its
// buffers are estimated from the activations of a batch, and were not measured on a Mac.
func MLXMemoryOf(ck *model.Checkpoint) (Holding, error) {
	h, err := MemoryOf(ck)
	h.mlx = true
	return h, err
}

// inMLX returns what mlx-lm needs for n tokens. It computes logits for the last one only.
func (h Holding) inMLX(n int) Memory {
	m, batch := Memory{Weights: h.weights, Cache: h.state}, min(n, mlxPrefill)
	for _, l := range h.layers {
		room := padded(n)
		if l.window > 0 {
			room = min(room, l.window+batch)
		}
		m.Cache += packed.F16.Bytes(room, l.keys+l.values)
	}
	m.Compute = 2*int64(batch)*(h.widest+h.beside+int64(hiddenCopies*float64(h.hidden))) + 4*h.words
	return m
}
