package writer

import (
	"fmt"
	"os"
	"path/filepath"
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

// peftAdapter is a PEFT adapter with the size of its files in bytes.
type peftAdapter struct {
	*sparseft.PEFT
	bytes int64
}

// peft returns the delta as an adapter for the exported folder. modules maps names in the model to
// names in the folder, which differ if layers were dropped; modules without an entry are not in the
// folder. If modules is nil, all modules are there under their own names.
func (x *Subject) peft(in Input, modules map[string]string) (p peftAdapter, err error) {
	d := *x.Delta.Delta
	if modules != nil {
		d.Tensors = nil
		for _, t := range x.Delta.Delta.Tensors {
			if name, ok := modules[t.Name]; ok {
				t.Name = name
				d.Tensors = append(d.Tensors, t)
			}
		}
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
	p.bytes = int64(n) + int64(len(p.Config))
	return p, nil
}

// byteCounter is a writer that counts bytes.
type byteCounter int64

func (n *byteCounter) Write(b []byte) (int, error) {
	*n += byteCounter(len(b))
	return len(b), nil
}

// writeAdapter writes the delta as an adapter for the model at path. plain is the candidate without
// the delta.
func (in Input) writeAdapter(path string, x *Subject, plain model.Variant, made *exported) error {
	made.adapter, made.merged = in.adapterOf(path), x.merged
	name := filepath.Base(in.adapter())
	if in.Format == FormatGGUF {
		res, err := export.GGUFAdapter(made.adapter, x.Slot.Checkpoint, plain, x.Delta.Factors(), in.gguf())
		if err != nil {
			return fault.Mark(fault.ErrJob, err)
		}
		made.adapterBytes = res.Bytes
		made.notes = append(made.notes, fmt.Sprintf("The fine-tuning is in %s (%d bytes), which llama.cpp loads with the model: -m %s --lora %s.", name, res.Bytes, filepath.Base(in.Out), name))
		return nil
	}
	p, err := x.peft(in, made.modules)
	if err != nil {
		return err
	}
	made.adapterBytes = p.bytes
	if err := training.WritePEFT(made.adapter, p.PEFT); err != nil {
		return err
	}
	made.notes = append(made.notes, fmt.Sprintf("The fine-tuning is in the subdirectory %s/ (%d bytes). Load it with PEFT "+
		"(PeftModel.from_pretrained(model, %q)) or vLLM (--enable-lora --lora-modules healed=%s).",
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
	for _, t := range x.Delta.Delta.Tensors {
		if name, ok := made.modules[t.Name]; ok {
			want[name] = t
		}
	}
	c := model.Variant{}
	for _, t := range read {
		expected, ok := want[t.Name]
		if !ok || t.Rows != expected.Rows || t.Cols != expected.Cols || t.Rank != expected.Rank || !slices.Equal(t.A, expected.A) || !slices.Equal(t.B, expected.B) {
			return nil, fmt.Errorf("writer: the exported adapter was removed, because its factors of %s differ from the delta's when read back", t.Name)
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
