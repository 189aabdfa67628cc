package shrink

import (
	"cmp"
	"context"
	"math"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/workpool"
	"github.com/paretopress/paretopress/model"
)

// removalSteps is the number of steps between two removals, each of which copies the weights.
const removalSteps = 4

// trainer makes the steps of a stage.
type trainer struct {
	*network
	progress
	stage    Stage
	start    Shape // of the source
	examples stream
	pool     *workpool.Pool
}

type progress struct {
	Step    int
	Tokens  int64
	Loss    float64 // running mean, in nats for each token of an answer
	Seconds float64
}

func newTrainer(source *model.Checkpoint, s Stage, data Data, o Options) (*trainer, error) {
	n, err := newNetwork(source, s.Sparse, o)
	if err != nil {
		return nil, err
	}
	start := Shape{Parameters: parameters(n.config), Hidden: n.config.Hidden}
	examples := stream{data: data, seed: s.Seed}
	return &trainer{network: n, stage: s, start: start, examples: examples, pool: workpool.NewPool(o.Threads)}, nil
}

func (t *trainer) close() {
	t.network.close()
	t.pool.Close()
}

// gradients is what a backward pass yields, beside the gradients in the parameters.
type gradients struct {
	of         []*parameter
	square     float64     // of the length of the whole gradient
	importance [][]float32 // for each of the network's gates; nil where it is not needed
}

// step trains on the next batch, and then prunes.
func (t *trainer) step(ctx context.Context) error {
	b := t.examples.batch(t.stage.Seen+t.Step*t.stage.Batch, t.stage.Batch)
	g := gradients{importance: make([][]float32, len(t.gates))}
	value, err := t.engine.Gradient(ctx, b.sequences, nil, engine.Loss{Targets: b.targets},
		func(name string) bool { return t.parameter(name) != nil },
		func(p *engine.Product) error { return t.collect(&g, p) })
	if err != nil {
		return err
	}
	t.Step++
	t.Tokens += int64(b.tokens)
	t.Loss += (value.Loss - t.Loss) / float64(min(t.Step, 20))
	u := update{step: t.Step, rate: t.stage.rate(t.Step), clip: float32(min(1, 1/math.Sqrt(g.square)))}
	t.pool.Run(len(g.of), func(i int) { g.of[len(g.of)-1-i].update(u) }) // The embedding takes longest.
	if t.Step <= t.stage.Pruning {
		if err := t.prune(g); err != nil {
			return err
		}
	}
	return t.engine.Reload(t.view) // The engine has copies of the norms and biases.
}

// parameter finds a parameter by the name of its tensor or its module.
func (t *trainer) parameter(name string) *parameter {
	return cmp.Or(t.parameters[name], t.weightOf(name))
}

func (t *trainer) collect(g *gradients, product *engine.Product) error {
	p := t.parameter(product.Name)
	g.of = append(g.of, p)
	g.square += p.setGradient(product)
	at, scored := t.scores[p.name]
	if !scored || t.Step >= t.stage.Pruning-fadeSteps {
		return nil
	}
	importance, err := product.Importance(p, len(t.gates[at]))
	if err != nil {
		return err
	}
	if g.importance[at] != nil {
		kernel.Add(importance, g.importance[at])
	}
	g.importance[at] = importance
	return nil
}

// prune moves the model one step towards the stage's shape. The selection ends early enough for
// every gate to open or close completely.
func (t *trainer) prune(g gradients) error {
	weight := float32(1 / (g.square + 1e-12)) // One hard batch must not decide alone.
	for i, importance := range g.importance {
		t.gates[i].observe(importance, weight)
	}
	if t.Step > warmSteps && t.Step <= t.stage.Pruning-fadeSteps {
		shape, c := t.stage.shapeAt(t.Step, t.start), t.config
		c.Hidden = shape.Hidden
		t.hidden().keepBest(shape.Hidden)
		for slot, parts := range selectParts(c, t.slots(), shape) {
			t.gates[slot].keepBest(parts)
		}
	}
	for _, all := range t.gates {
		all.move()
	}
	if (t.stage.Pruning-t.Step)%removalSteps != 0 {
		return nil
	}
	return t.removeClosed()
}
