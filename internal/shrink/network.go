package shrink

import (
	"maps"
	"math"
	"slices"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// activationBytes limits the activations that are kept for the backward pass. The engine computes
// the others again.
const activationBytes = 512 << 20

// network is a model whose weights and shape change.
type network struct {
	source     *model.Checkpoint
	options    Options
	config     model.Config
	parameters map[string]*parameter // by the names of their tensors
	gates      []gates               // of each slot, and then of the hidden dimensions

	// These follow from the above: see connect.
	view   *model.Checkpoint
	engine *engine.Model
	scores map[string]int // the index of the gates whose importance a tensor's gradient gives
}

// newNetwork prepares a GGUF model for training. Routers and the small tensors of delta nets have no
// gradients, and stay as they are.
func newNetwork(source *model.Checkpoint, sparse bool, o Options) (*network, error) {
	c, err := withoutMTP(source.Config())
	if err != nil {
		return nil, err
	}
	n := &network{source: source, options: o, config: c, parameters: map[string]*parameter{}}
	modules := map[string]*model.Module{}
	for _, m := range c.BranchModules() {
		modules[model.WeightOf(m.Name)] = &m
	}
	for _, name := range trainedTensors(c) {
		t, err := source.Tensor(name)
		if err != nil {
			return nil, err
		}
		n.parameters[name] = newParameter(t, modules[name], sparse)
	}
	for _, s := range subBlocks(c) {
		n.gates = append(n.gates, newGates(s.parts))
	}
	n.gates = append(n.gates, newGates(c.Hidden))
	return n, n.connect()
}

// trainedTensors lists the names of the tensors that are trained, sorted.
func trainedTensors(c model.Config) []string {
	names := []string{model.WeightOf(c.EmbeddingUnit()), model.WeightOf(c.HeadUnit()), model.WeightOf(c.LastNorm())}
	for _, br := range c.Branches() {
		for _, m := range br.Modules {
			names = append(names, model.WeightOf(m.Name))
			if c.HasBias(m.Role) {
				names = append(names, model.BiasOf(m.Name))
			}
		}
		for _, norm := range []string{br.Norm, br.After} {
			if norm != "" {
				names = append(names, model.WeightOf(norm))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (n *network) close() {
	if n.engine != nil {
		n.engine.Close()
	}
}

func (n *network) hidden() gates  { return n.gates[len(n.gates)-1] }
func (n *network) slots() []gates { return n.gates[:len(n.gates)-1] }

func (n *network) weightOf(unit string) *parameter { return n.parameters[model.WeightOf(unit)] }

// connect attaches the gates to the tensors that write into the residual stream, and loads the
// engine for the present shape.
func (n *network) connect() (err error) {
	c, slots := n.config, subBlocks(n.config)
	weights := map[string]model.Weights{}
	for name, p := range n.parameters {
		weights[name] = p
	}
	embedding := n.weightOf(c.EmbeddingUnit())
	weights[embedding.name] = gated{Weights: embedding, cols: n.hidden()}
	n.scores = map[string]int{model.WeightOf(c.LastNorm()): len(slots)}
	for _, br := range c.Branches() {
		slot := slotOf(br.Block, br.Sub)
		n.scores[model.WeightOf(br.Norm)] = len(slots)
		for _, m := range br.Modules {
			if !m.Last() || slots[slot].narrows != c.CanNarrow(br) {
				continue
			}
			p := n.weightOf(m.Name)
			w := gated{Weights: p, cols: n.gates[slot]}
			if m.Count == 1 {
				w.rows = n.hidden()
			}
			weights[p.name], n.scores[p.name] = w, slot
		}
		if p := n.weightOf(br.After); p != nil { // This norm would undo the fading of a whole branch.
			weights[p.name] = gated{Weights: p, whole: n.gates[slot]}
			if !slots[slot].narrows {
				n.scores[p.name] = slot
			}
		}
	}
	if n.view, err = n.source.WithWeights(c, weights); err != nil {
		return err
	}
	n.close()
	o := engine.Options{Threads: n.options.Threads, Numerics: n.options.Numerics, Cache: 2 * activationBytes}
	n.engine, err = engine.Load(n.view, o)
	return err
}

// removeClosed removes parts whose gates are closed, which does not change the predictions.
func (n *network) removeClosed() error {
	counts := append(removable(n.config, n.slots()), n.hidden().open(bundle))
	if slices.EqualFunc(counts, n.gates, func(count int, g gates) bool { return count == len(g) }) {
		return nil
	}
	kept := make([][]int, len(counts))
	for i, count := range counts {
		kept[i] = n.gates[i].mostOpen(count)
	}
	return n.keep(kept)
}

// keep removes all but the listed parts of each of n.gates.
func (n *network) keep(kept [][]int) error {
	for _, br := range n.config.Branches() {
		if err := n.narrow(br, kept[slotOf(br.Block, br.Sub)]); err != nil {
			return err
		}
	}
	counts := make([]int, len(kept))
	for i, parts := range kept {
		n.gates[i], counts[i] = pick(n.gates[i], parts), len(parts)
	}
	n.config = withParts(n.config, counts[:len(counts)-1])
	names := trainedTensors(n.config)
	maps.DeleteFunc(n.parameters, func(name string, _ *parameter) bool { return !slices.Contains(names, name) })
	if dimensions := kept[len(kept)-1]; len(dimensions) < n.config.Hidden {
		n.narrowHidden(dimensions)
	}
	return n.connect()
}

func (n *network) narrow(br model.Branch, parts []int) error {
	if !n.config.CanNarrow(br) || len(parts) == 0 || len(parts) == n.config.Portions(br.Block, br.Sub) {
		return nil
	}
	for _, m := range br.Modules {
		part, err := n.view.Part(m.Name, parts)
		if err != nil {
			return err
		}
		n.weightOf(m.Name).keep(part.Rows, part.Cols)
		if part.Bias != nil {
			n.parameters[model.BiasOf(m.Name)].keep(nil, part.Rows)
		}
	}
	return nil
}

func (n *network) narrowHidden(dimensions []int) {
	c := n.config
	for _, unit := range slices.Compact([]string{c.EmbeddingUnit(), c.HeadUnit()}) {
		n.weightOf(unit).keep(nil, dimensions)
	}
	norms := []string{c.LastNorm()}
	for _, br := range c.Branches() {
		norms = append(norms, br.Norm)
		for _, m := range br.Modules {
			if m.Last() {
				n.weightOf(m.Name).keep(dimensions, nil)
			} else {
				n.weightOf(m.Name).keep(nil, dimensions)
			}
		}
	}
	gain := float32(math.Sqrt(float64(c.Hidden) / float64(len(dimensions)))) // RMSNorm now averages fewer numbers.
	for _, norm := range norms {
		p := n.weightOf(norm)
		p.keep(nil, dimensions)
		kernel.Scale(p.values, gain)
	}
	n.config.Hidden = len(dimensions)
}
