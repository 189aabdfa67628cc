package export

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
)

// hfTensor is a tensor of the exported model, before its family's table renames, reorders, splits or
// joins it.
type hfTensor struct {
	model.Module // is zero unless the tensor is a matrix that can have a level

	unit   string               // its name in the source; empty if its sub-block is dropped
	level  model.Replacement    // has no name if the weights are the source's
	stored []model.StoredTensor // the checkpoint's tensors that hold its rows
	scheme scheme
}

// tensor returns a tensor of the exported model by the name of its module or norm.
func (e *hfExport) tensor(name string) *hfTensor { return e.tensors[model.WeightOf(name)] }

// plan finds the configuration of the exported model and the content of each of its tensors.
func (e *hfExport) plan(cand model.Variant) (err error) {
	if e.reduced, e.out, err = e.config.ForCheckpoint(cand); err != nil {
		return err
	}
	if err := e.checkHeads(); err != nil {
		return err
	}
	if err := e.planTensors(); err != nil {
		return err
	}
	e.noteChanges()
	return nil
}

func (e *hfExport) planTensors() error {
	e.tensors, e.units = map[string]*hfTensor{}, map[string]*hfTensor{}
	for _, spec := range e.out.Tensors() {
		level, err := e.reduced.Tensor(e.ck, spec.Name)
		if err != nil && e.config.Absent == nil { // The source lacks the tensors of its absent sub-blocks.
			return err
		}
		if err != nil || level.Weights == nil {
			level.Weights = filled{shape: spec.Shape}
		}
		e.tensors[spec.Name] = &hfTensor{level: level}
	}
	for _, m := range append(e.out.Matrices(), e.out.BranchModules()...) {
		t := e.tensor(m.Name)
		t.Module, t.unit = m, e.reduced.Source(m.Name)
		e.units[t.unit] = t
	}
	for _, br := range e.out.Branches() {
		if !e.reduced.Config.Has(br.Block, br.Sub) {
			e.silence(br)
		}
		for _, m := range br.Modules {
			e.modules = append(e.modules, e.tensor(m.Name))
		}
	}
	e.stored = e.out.CheckpointTensors(e.options.Runtime == RuntimeVLLM)
	for _, s := range e.stored {
		for _, name := range s.Sources {
			e.tensors[name].stored = append(e.tensors[name].stored, s)
		}
	}
	return nil
}

// silence makes a branch leave the residual stream as it is, since a checkpoint cannot omit it.
// The first modules keep the weights of the source if they fit.
func (e *hfExport) silence(br model.Branch) {
	for _, m := range br.Modules {
		t := e.tensor(m.Name)
		dense, err := model.Dense(e.ck, t.unit)
		if err != nil || m.Last() || !sameShape(dense, m) {
			dense = filled{shape: m.Shape()}
		}
		t.unit, t.level = "", model.Replacement{Weights: dense}
		if bias := e.tensors[model.BiasOf(m.Name)]; bias != nil {
			bias.level.Weights = filled{shape: []int{m.Rows}}
		}
	}
	if br.Scale != "" {
		e.tensor(br.Scale).level.Weights = filled{[]int{1}, 1}
	}
}

func (e *hfExport) noteChanges() {
	kept := e.reduced.Config.SubBlocks()
	for _, name := range e.out.SubBlocks() {
		if !slices.Contains(kept, name) {
			e.note("%s is dropped by writing zeros for its output projection, which is exact but saves no space", e.reduced.Source(name))
		}
	}
	before := e.config.Layers - e.config.MTPLayers
	e.result.Layers = e.out.Layers - e.out.MTPLayers
	if e.result.Layers < before {
		e.note("%d of %d layers are left out and the others renumbered", before-e.result.Layers, before)
	}
	if e.out.MTPLayers < e.config.MTPLayers {
		e.note("the MTP head is left out, since it does not fit the smaller model")
	}
	if e.stored[len(e.stored)-1].Sources == nil {
		e.note("transformers has no text-only class for this model, so the checkpoint has an empty vision encoder: " +
			"load it with AutoModelForImageTextToText and give it only text")
	}
	if e.options.Runtime == RuntimeVLLM && e.out.Experts.Count > 0 {
		e.note("the experts are stored in vLLM's layout, which transformers may not load")
	}
	if e.out.TieEmbeddings != e.config.TieEmbeddings {
		e.note("the head has a level of its own, so it is no longer tied to the embedding")
	}
}

// checkHeads returns an error if transformers, whose configurations vLLM reads too, refuses the model
// for the number of heads that the candidate keeps.
func (e *hfExport) checkHeads() error {
	if e.options.Runtime == RuntimeVLLM && e.out.Arch == "granitemoe" && e.out.Heads*e.out.HeadDim != e.out.Hidden {
		return errors.New("vllm ignores head_dim in granitemoe, so the heads must add up to the hidden size: " +
			"keep all heads, or use --runtime transformers")
	}
	err := e.out.CheckHeads(e.config)
	if err == nil {
		return nil
	}
	var counts []string
	for _, n := range e.config.LoadableGroups() {
		counts = append(counts, fmt.Sprintf("groups-%d", n))
	}
	remedy := "use --format gguf"
	if len(counts) > 0 {
		remedy = fmt.Sprintf("choose from %s (or use --format gguf)", strings.Join(counts, ", "))
	}
	return fmt.Errorf("groups-%d keeps %w: %s", e.out.Portions(0, model.Attention), err, remedy)
}
