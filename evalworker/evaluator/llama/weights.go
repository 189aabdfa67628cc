package llama

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// content is what a tensor is to hold.
type content struct {
	key     string        // equal ones are the same numbers
	unit    model.Module  // whose rows it has
	weights model.Weights // nil: zeros. Rows and columns that it lacks are zeros too
}

// apply gives the model the weights of a variant. Only what differs from the present ones is written.
func (m *Model) apply(ctx context.Context, v model.Variant) error {
	want, err := m.contents(v)
	if err != nil {
		return err
	}
	if m.child == nil || !m.child.Alive() {
		if err := m.start(ctx); err != nil {
			return err
		}
	}
	if err := m.keep(ctx, v); err != nil {
		return err
	}
	for _, tensor := range slices.Sorted(maps.Keys(m.held)) {
		if _, ok := want[tensor]; ok {
			continue
		}
		dense, err := m.dense(tensor)
		if err != nil {
			return err
		}
		if err := m.write(ctx, tensor, dense); err != nil {
			return err
		}
		delete(m.held, tensor)
	}
	for _, tensor := range slices.Sorted(maps.Keys(want)) {
		if m.held[tensor] == want[tensor].key {
			continue
		}
		m.held[tensor] = "" // whatever becomes of it
		if err := m.write(ctx, tensor, want[tensor]); err != nil {
			return err
		}
		m.held[tensor] = want[tensor].key
	}
	return nil
}

// contents returns what the tensors hold that a variant changes.
func (m *Model) contents(v model.Variant) (map[string]content, error) {
	if _, err := m.config.Narrowed(v); err != nil {
		return nil, err
	}
	out, idle := map[string]content{}, m.config.Idle()
	for _, name := range slices.Sorted(maps.Keys(v)) {
		l := v[name]
		if name == model.CacheKeys || name == model.CacheValues {
			continue // see [Model.keep]
		}
		if idle[name] { // no score depends on it
			continue
		}
		if l.Inputs != nil {
			return nil, fault.Mark(fault.ErrCandidate, fmt.Errorf("%s is at level %s, which quantizes activations: use --evaluator engine", name, l.Name))
		}
		if branches, ok := m.parts[name]; ok {
			for _, br := range branches {
				m.silence(br, out)
			}
			continue
		}
		unit, ok := m.units[name]
		if !ok {
			return nil, fmt.Errorf("the model has no linear module or sub-block %q", name)
		}
		if _, ok := out[unit.Tensor]; !ok { // its sub-block may be dropped
			out[unit.Tensor] = content{key: l.Key(), unit: unit, weights: l.Weights}
		}
		if l.Bias != nil {
			out[biasOf(unit)] = content{key: l.Key(), unit: unit, weights: column(l.Bias)}
		}
	}
	return out, nil
}

// silence adds the contents with which a branch leaves the residual stream as it is.
func (m *Model) silence(br model.Branch, out map[string]content) {
	for _, module := range br.Modules {
		if !module.Last() {
			continue
		}
		out[module.Tensor] = content{key: "drop", unit: module}
		if m.config.HasBias(module.Role) {
			out[biasOf(module)] = content{key: "drop", unit: module}
		}
	}
	if br.Scale != "" {
		out[model.WeightOf(br.Scale)] = content{key: "drop", unit: layerScale, weights: column([]float32{1})}
	}
}

// layerScale has the shape of the tensor [model.Branch.Scale].
var layerScale = model.Module{Name: "the scale of a layer", Rows: 1, Cols: 1}

// rowOrder returns the row of some weights for each row of their tensor. They have so many rows, and
// a larger number stands for zeros.
func (m *Model) rowOrder(unit model.Module, rows int) (func(int) int, error) {
	if order := m.config.PairedRows(unit.Name); m.pairs && order != nil {
		return order, nil
	}
	if rows == unit.Rows || unit.Role != model.QKV && unit.Role != model.GateUp {
		return func(r int) int { return r }, nil
	}
	var portions []int // Each matrix in a narrowed joint one begins where it began before.
	for i := range m.config.Portions(unit.Block, unit.Role.Sub()) * rows / unit.Rows {
		portions = append(portions, i)
	}
	part, err := m.checkpoint.Part(unit.Name, portions)
	return func(r int) int {
		if at, found := slices.BinarySearch(part.Rows, r); found {
			return at
		}
		return rows
	}, err
}

// biasOf returns the tensor of a module's bias.
func biasOf(m model.Module) string { return strings.TrimSuffix(m.Tensor, ".weight") + ".bias" }

// column returns a bias as a matrix with a number a row.
func column(bias []float32) model.Weights {
	return &model.Matrix{Rows: len(bias), Cols: 1, Data: bias}
}

// dense returns what the file has for a tensor.
func (m *Model) dense(tensor string) (content, error) {
	for _, unit := range m.units {
		if unit.Tensor == tensor {
			w, err := model.Dense(m.checkpoint, unit.Name)
			return content{unit: unit, weights: w}, err
		}
		if biasOf(unit) == tensor {
			t, err := m.checkpoint.Tensor(model.BiasOf(unit.Name))
			if err != nil {
				return content{}, err
			}
			bias := make([]float32, unit.Rows)
			t.DecodeRows(0, 1, bias)
			return content{unit: unit, weights: column(bias)}, nil
		}
	}
	t, err := m.checkpoint.Tensor(tensor)
	return content{unit: layerScale, weights: t.Weights()}, err
}

// writtenAtOnce is the number of weights in a message to the child.
const writtenAtOnce = 1 << 21

// write overwrites a tensor.
func (m *Model) write(ctx context.Context, tensor string, c content) error {
	loaded, ok := m.weights[tensor]
	if !ok {
		return fault.Mark(fault.ErrCandidate, fmt.Errorf("llama.cpp does not use tensor %s: leave %s dense", tensor, c.unit.Name))
	}
	kind, cols := packed.GGMLType(loaded.Type), c.unit.Cols
	if strings.HasSuffix(tensor, ".bias") {
		cols = 1
	}
	has, width := 0, 0
	if c.weights != nil {
		has, width = c.weights.Shape()
	}
	place, err := m.rowOrder(c.unit, has)
	if err != nil {
		return err
	}
	row := make([]float32, cols)
	var data []byte
	offset := int64(0)
	for r := range c.unit.Rows {
		clear(row)
		if at := place(r); at < has {
			c.weights.DecodeRows(at, 1, row[:width])
		}
		var err error
		if data, err = appendRow(data, kind, row); err != nil {
			return fmt.Errorf("%s: %w", c.unit.Name, err)
		}
		if len(data) < writtenAtOnce*4 && r < c.unit.Rows-1 {
			continue
		}
		if err := m.child.Call(ctx, llama.MethodWrite, llama.WriteArgs{Name: tensor, Offset: offset, Data: data}, &llama.None{}); err != nil {
			return err
		}
		offset, data = offset+int64(len(data)), data[:0]
	}
	return nil
}

// appendRow encodes weights in the type of a tensor.
func appendRow(b []byte, kind packed.GGMLType, row []float32) ([]byte, error) {
	if i := slices.IndexFunc(row, func(x float32) bool { return x-x != 0 }); i >= 0 {
		return b, fault.NotFinite("a weight is %v", row[i])
	}
	switch kind {
	case packed.Q8_0:
		return export.AppendQ8(b, row)
	case packed.F32, packed.F16, packed.BF16:
		return kind.AppendFloats(b, row), nil
	}
	return b, fmt.Errorf("its tensor was loaded as %v, which cannot be overwritten", kind)
}
