package writer

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
)

// Names of adapters: the suffix of a GGUF adapter, which is named after its model, and the PEFT
// folder within a Hugging Face folder.
const (
	ggufAdapterSuffix = "-lora.gguf"
	peftAdapterDir    = "adapter"
)

// adapter returns the path of the adapter of the export.
func (in Input) adapter() string { return in.adapterOf(in.Out) }

// Beside returns the paths of what can belong to the GGUF file at path: its card and an adapter.
func Beside(path string) []string {
	return []string{path + cardSuffix, Input{Format: FormatGGUF}.adapterOf(path)}
}

// AdapterOf returns the path of the adapter that lies with the model at path, a GGUF file or a
// folder, or "" if there is none.
func AdapterOf(path string) string {
	in := Input{Format: FormatGGUF}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		in.Format = FormatHuggingFace
	}
	if _, err := os.Stat(in.adapterOf(path)); err != nil {
		return ""
	}
	return in.adapterOf(path)
}

func (in Input) adapterOf(model string) string {
	if in.Format == FormatHuggingFace {
		return filepath.Join(model, peftAdapterDir)
	}
	return strings.TrimSuffix(model, ".gguf") + ggufAdapterSuffix
}

// oldAdapter returns the note that the adapter beside a GGUF file without one is an earlier
// export's, if there is one. The model card names it on, so that a later export knows whose it is.
func (in Input) oldAdapter() []string {
	if _, err := os.Lstat(in.adapter()); err != nil || !in.NoCard && !in.hasAdapter() {
		return nil
	}
	return []string{fmt.Sprintf("%s is from an earlier export. Do not load it with this model.", filepath.Base(in.adapter()))}
}

// needsAdapter reports whether the delta must be written as an adapter because it cannot be merged
// into the level of some module. The adapter then holds the whole delta. It returns an error if the
// delta is not of low rank, since runtimes load no other adapters.
func (in Input) needsAdapter(x *Subject) (bool, error) {
	if in.Simulated {
		return false, nil
	}
	for _, unit := range x.Delta.Units() {
		l, ok := x.Levels[unit]
		if !ok || l.Pruned() {
			continue
		}
		if !x.Delta.Delta.LowRank() {
			return false, fault.Job("writer: %s is at level %v, into which the delta cannot be merged, and runtimes only load adapters of low rank (--method lora): --simulated merges the delta into 16-bit weights", unit, l)
		}
		return true, nil
	}
	return false, nil
}

// peftAdapter is a PEFT adapter with its factors, and the size of its files in bytes.
type peftAdapter struct {
	*sparseft.PEFT
	factors []sparseft.TensorDelta
	bytes   int64
}

// blockPrefix matches the part of a name in a checkpoint that ends with the number of its block.
var blockPrefix = regexp.MustCompile(`^.*?\.\d+\.`)

// exportedTensors lists the model's matrices under their names in an exported checkpoint, which differ
// if layers were dropped. modules maps units to those names; if it is nil, no name changes.
func exportedTensors(c model.Config, modules map[string]string) (list []model.StoredTensor) {
	if modules == nil {
		return c.StoredTensors()
	}
	prefixes := map[string]string{}
	for unit, name := range modules {
		prefixes[model.WeightOf(unit)] = blockPrefix.FindString(name)
	}
	for _, t := range c.StoredTensors() {
		if prefix := prefixes[t.Sources[0]]; prefix != "" {
			t.Name = blockPrefix.ReplaceAllLiteralString(t.Name, prefix)
			list = append(list, t)
		}
	}
	return list
}

// peft returns the delta as an adapter for the checkpoint that the candidate plain is exported as.
func (x *Subject) peft(in Input, plain model.Variant, modules map[string]string) (p peftAdapter, err error) {
	c, err := x.Slot.Config().Narrowed(plain)
	if err != nil {
		return p, err
	}
	if err := training.CheckQuantizedPEFT(c); err != nil {
		return p, fault.Job("writer: --delta: %w: use --format gguf, or --simulated to merge it into 16-bit weights", err)
	}
	d, err := training.ForTransformers(x.Delta.Delta, c, exportedTensors(c, modules))
	if err != nil {
		return p, fault.Mark(fault.ErrJob, err)
	}
	if len(d.Tensors) == 0 {
		return p, fault.Job("writer: --delta %s: the checkpoint has none of the modules that it changes", x.Delta.Name)
	}
	if p.PEFT, err = d.PEFT(in.Out); err != nil {
		return p, fault.Mark(fault.ErrJob, err)
	}
	var n byteCounter
	if err := p.WriteWeights(&n); err != nil {
		return p, err
	}
	p.factors, p.bytes = d.Tensors, int64(n)+int64(len(p.Config))
	return p, nil
}

// byteCounter is a writer that counts bytes.
type byteCounter int64

func (n *byteCounter) Write(b []byte) (int, error) {
	*n += byteCounter(len(b))
	return len(b), nil
}

// gguf returns the options for the subject's GGUF file and its adapter.
func (x *Subject) gguf(in Input) export.GGUFOptions {
	o := in.gguf()
	if x.unnamed {
		o.Name = ""
	}
	return o
}

// writeAdapter writes the delta as an adapter for the model at path. plain is the candidate without
// the delta.
func (in Input) writeAdapter(path string, x *Subject, plain model.Variant, made *exported) error {
	made.adapter, made.merged = in.adapterOf(path), x.merged
	name := filepath.Base(in.adapter())
	if in.Format == FormatGGUF {
		res, err := export.GGUFAdapter(made.adapter, x.Slot.Checkpoint, plain, x.Delta.Factors(), x.gguf(in))
		if err != nil {
			return fault.Mark(fault.ErrJob, err)
		}
		made.adapterBytes = res.Bytes
		for _, t := range x.Delta.Delta.Tensors {
			if t.Name = made.modules[t.Name]; t.Name != "" {
				made.factors = append(made.factors, t)
			}
		}
		made.notes = append(made.notes, fmt.Sprintf("The fine-tuning is in %s (%d bytes), which llama.cpp loads with the model: -m %s --lora %s.", name, res.Bytes, filepath.Base(in.Out), name))
		return nil
	}
	p, err := x.peft(in, plain, made.modules)
	if err != nil {
		return err
	}
	made.factors, made.adapterBytes = p.factors, p.bytes
	if err := training.WritePEFT(made.adapter, p.PEFT); err != nil {
		return err
	}
	made.notes = append(made.notes, fmt.Sprintf("The fine-tuning is in the subdirectory %s/ (%d bytes). Load it with PEFT "+
		"(PeftModel.from_pretrained(model, %q)) or vLLM (--enable-lora --lora-modules healed=%s). For PEFT, load a "+
		"compressed-tensors model with quantization_config=CompressedTensorsConfig(run_compressed=False).",
		name, p.bytes, in.adapter(), in.adapter()))
	return nil
}

// readAdapter reads the adapter of an export, checks that its factors equal the delta's bit
// for bit, and merges it into the weights of the exported model. It returns nil if there is no
// adapter.
func (x *Subject) readAdapter(s *evaluator.Slot, made exported) (model.Variant, error) {
	if made.adapter == "" {
		return nil, nil
	}
	read, err := readFactors(s, made.adapter)
	if err != nil {
		return nil, fmt.Errorf("writer: the exported adapter cannot be read back: %w", err)
	}
	want := map[string]sparseft.TensorDelta{}
	for _, t := range made.factors {
		want[t.Name] = t
	}
	c, places := model.Variant{}, storedModules(s.Config())
	for _, t := range read {
		expected, ok := want[t.Name]
		if !ok || t.Rows != expected.Rows || t.Cols != expected.Cols || t.Rank != expected.Rank || !slices.Equal(t.A, expected.A) || !slices.Equal(t.B, expected.B) {
			return nil, fmt.Errorf("writer: the exported adapter was removed, because its factors of %s differ from the delta's when read back", t.Name)
		}
		if place, ok := places[strings.Replace(t.Name, "language_model.", "", 1)]; ok {
			t = place.toUnit(t)
		}
		dense, err := model.Dense(s.Checkpoint, t.Name)
		if err != nil {
			return nil, err
		}
		w := model.Decode(dense)
		t.Merge(w.Data)
		c[t.Name] = model.Replacement{Name: "with the adapter", Weights: w}
	}
	if len(c) != len(want) {
		return nil, fmt.Errorf("writer: the exported adapter was removed, because it has factors of %d modules instead of %d when read back", len(c), len(want))
	}
	return c, nil
}

// storedModule is a unit and the tensor in which a checkpoint stores it.
type storedModule struct {
	model.StoredTensor
	unit string
}

// storedModules returns the units of a model by the names of their modules in a checkpoint.
func storedModules(c model.Config) map[string]storedModule {
	units, all := map[string]string{}, map[string]storedModule{}
	for _, m := range c.Modules() {
		units[model.WeightOf(m.Name)] = m.Name
	}
	for _, t := range c.StoredTensors() {
		all[strings.TrimSuffix(t.Name, ".weight")] = storedModule{t, units[t.Sources[0]]}
	}
	return all
}

// toUnit returns the factors of the stored module with the unit's name, rows and columns.
func (m storedModule) toUnit(stored sparseft.TensorDelta) sparseft.TensorDelta {
	t := stored
	t.Name, t.A, t.B = m.unit, slices.Clone(t.A), slices.Clone(t.B)
	for j, col := range m.Cols {
		for q := range t.Rank {
			t.A[q*t.Cols+col] = stored.A[q*t.Cols+j]
		}
	}
	if m.Row != nil {
		for i := range t.Rows {
			_, row := m.Row(i)
			copy(t.B[row*t.Rank:], stored.B[i*t.Rank:][:t.Rank])
		}
	}
	return t
}

// readFactors reads an adapter from a GGUF file or a PEFT folder.
func readFactors(s *evaluator.Slot, path string) ([]sparseft.TensorDelta, error) {
	if filepath.Base(path) == peftAdapterDir {
		config, err := os.ReadFile(filepath.Join(path, training.PEFTConfigFile))
		if err != nil {
			return nil, err
		}
		weights, err := os.ReadFile(filepath.Join(path, training.PEFTWeightsFile))
		if err != nil {
			return nil, err
		}
		return sparseft.ReadPEFT(config, weights)
	}
	factors, err := s.Checkpoint.Adapter(path)
	var all []sparseft.TensorDelta
	for _, f := range factors {
		all = append(all, sparseft.TensorDelta{Name: f.Module, Rows: f.Rows, Cols: f.Cols, Rank: f.Rank, Scale: f.Scale, A: f.A, B: f.B})
	}
	return all, err
}
