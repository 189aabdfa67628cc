package shrink

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
)

// These are the ways to choose the shape of the model.
const (
	Importance = "importance" // The importance of the parts decides alone.
	Evolution  = "evolution"  // Several shapes are trained, and the best one survives.
)

// Goal is all that a plan depends on, beside the model.
type Goal struct {
	Examples    int     `json:"examples"`         // for training
	Tokens      float64 `json:"tokens"`           // mean length of an example
	Vocab       int     `json:"vocab"`            // tokens of the base model
	HeaderBytes int64   `json:"header_bytes"`     // size of the base model's metadata
	Size        int64   `json:"size,omitempty"`   // bytes of the wanted file; 0: any
	Work        float64 `json:"work,omitempty"`   // floating-point operations of all stages; 0: the default
	Memory      int64   `json:"memory,omitempty"` // bytes that a stage may use; 0: any
	Search      string  `json:"search,omitempty"` // Importance, Evolution, or "" for the default
	Seed        uint64  `json:"seed"`
}

const (
	// defaultParameters is the size that gets most of the work if the goal has none. It gives a file
	// of about 10 MB.
	defaultParameters = 16e6
	// By default, the work equals defaultEpochs at the wanted size, but at most defaultTokens.
	defaultEpochs, defaultTokens = 16, 6e6
	// mostDefaults limits the work to a multiple of defaultEpochs, however much time there is.
	mostDefaults = 16
	// batchTokens is the size of a step. In smaller ones, the optimizer takes much of the time.
	batchTokens = 640
)

// Plan returns rounds of stages. A stage depends only on stages of earlier rounds. c describes the
// original model or the base model. If the size cannot be reached, or the work or the memory is too
// little, the error says so for the user. Work beyond about 250 epochs stays unused.
func Plan(c model.Config, g Goal) (rounds [][]Stage, err error) {
	if c, err = withoutMTP(c); err != nil {
		return nil, err
	}
	c.Vocab = cmp.Or(g.Vocab, c.Vocab)
	p := planner{Goal: g, config: c, batch: min(max(int(batchTokens/g.Tokens), 4), 64)}
	least := p.bytesOf(smallest(c))
	p.wanted = min(g.Size, roundedUp(p.bytesOf(2*parameters(c)))) // That holds the uncut model in 8 bits.
	if g.Size == 0 {
		p.wanted = roundedUp(max(2*least, p.bytesOf(min(defaultParameters, parameters(c)/3))))
	} else if g.Size < least {
		return nil, fault.BadSetting("size", "the smallest file that can be made of this model for these examples has %s: "+
			"raise the size, or start from a smaller model", megabytes(roundedUp(least)))
	}
	p.sketch(least)
	rounds = p.schedule(0)
	if need := rounds[0][0].Memory; g.Memory > 0 && need > g.Memory {
		return nil, fault.BadSetting("max-memory", "even sparse fine-tuning of this model needs about %s, but the limit is %s: "+
			"raise the limit, or start from a smaller model", megabytes(roundedUp(need)), megabytes(g.Memory))
	}
	shortest := Work(rounds...)
	tokens := defaultEpochs * float64(g.Examples) * g.Tokens
	perToken := trainingFLOPs * float64(p.shapeOf(p.wanted).Parameters)
	g.Work = min(g.Work, mostDefaults*max(shortest, perToken*tokens))
	if g.Work == 0 {
		g.Work = max(2*shortest, perToken*min(tokens, defaultTokens))
	} else if g.Work < shortest {
		return nil, fault.BadSetting("work", "pruning this model needs at least %g TFLOP: "+
			"give that much, or start from a smaller model", float64(roundedUp(int64(shortest)+1))/1e12)
	}
	if g.Work > 40*shortest {
		p.addDraft()
	}
	return p.schedule(g.Work - Work(p.schedule(0)...)), nil
}

type planner struct {
	Goal
	config model.Config
	wanted int64 // bytes of the file that gets most of the work
	batch  int
	rounds [][]outline
}

// outline is a stage whose length is not yet known.
type outline struct {
	Stage
	share   float64 // of the work, relative to the other stages
	pruning float64 // share of its steps
}

// add appends a round whose stages start from the best models of the round before it.
func (p *planner) add(round ...outline) {
	for i := 0; i < len(round) && len(p.rounds) > 0; i++ {
		for _, parent := range p.rounds[len(p.rounds)-1] {
			round[i].From = append(round[i].From, parent.Name)
		}
	}
	p.rounds = append(p.rounds, round)
}

// sketch lays out the way down. Each size is pruned from the finished one before it.
func (p *planner) sketch(leastBytes int64) {
	whole, wanted := parameters(p.config), p.shapeOf(p.wanted)
	if 3*wanted.Parameters <= whole {
		p.add(p.pruneTo(2*p.wanted, 0.2, 0.8))
	}
	switch {
	case wanted.Parameters == whole:
	case p.Search == Evolution:
		p.evolve(wanted)
	default:
		p.add(p.pruneTo(p.wanted, 0.2, 0.6))
	}
	size := megabytes(p.wanted)
	longer := Stage{Name: "train-" + label(size), Does: "training at " + size, Shape: wanted, Bytes: p.wanted}
	p.add(outline{Stage: longer, share: 0.5})
	halvings, largest := 1, min(p.wanted, roundedUp(p.bytesOf(whole)))
	if p.Size == 0 {
		halvings = 3
	}
	for i := 1; i <= halvings && largest>>i >= leastBytes; i++ {
		p.add(p.pruneTo(largest>>i, 0.1/float64(i), 0.4))
	}
}

func (p *planner) pruneTo(bytes int64, share, pruning float64) outline {
	size := megabytes(bytes)
	s := Stage{Name: "prune-" + label(size), Does: "pruning to " + size, Shape: p.shapeOf(bytes), Bytes: bytes}
	return outline{s, share, pruning}
}

// addDraft begins a long job with a short stage, so that the user soon has a file to try.
func (p *planner) addDraft() {
	draft := p.pruneTo(p.wanted, 0.05, 0.4)
	draft.Name, draft.Does = "draft", "a first model of "+megabytes(p.wanted)
	p.rounds = append([][]outline{{draft}}, p.rounds...)
}

// evolve adds a selection in two rounds. All offspring have the same size, and train briefly on the
// same examples. The two with the lowest validation loss train longer.
func (p *planner) evolve(wanted Shape) {
	var offspring []outline
	mutate := func(name, does string, change func(*Shape)) {
		s := Stage{Name: "shape-" + name, Does: "a shape " + does, Shape: wanted}
		change(&s.Shape)
		offspring = append(offspring, outline{s, 0.05, 0.75})
	}
	mutate("plain", "chosen by importance", func(*Shape) {})
	mutate("shallow", "with fewer and wider layers", func(s *Shape) { s.Depth = 0.25 })
	mutate("heads", "with more heads", func(s *Shape) { s.Attention = 3 })
	mutate("channels", "with more MLP channels", func(s *Shape) { s.Attention = 1.0 / 3 })
	if hidden := wanted.Hidden * 3 / 4 / bundle * bundle; canNarrowHidden(p.config) && hidden >= leastHidden {
		mutate("narrow", "with a smaller hidden size", func(s *Shape) { s.Hidden = hidden })
	}
	p.add(offspring...)
	first := Stage{Name: "finalist-1", Does: "training of the best shape", Shape: wanted, Bytes: p.wanted}
	second := Stage{Name: "finalist-2", Does: "training of the second-best shape", Shape: wanted, Rank: 1}
	p.add(outline{Stage: first, share: 0.06}, outline{Stage: second, share: 0.06})
}

// schedule gives each stage the fewest steps that it needs, and its share of further work.
func (p *planner) schedule(further float64) (rounds [][]Stage) {
	var shares float64
	for _, round := range p.rounds {
		for _, o := range round {
			shares += o.share
		}
	}
	for _, round := range p.rounds {
		var stages []Stage
		for _, o := range round {
			parent := Stage{Shape: Shape{Parameters: parameters(p.config)}}
			if o.From != nil {
				parent = rounds[len(rounds)-1][0]
			}
			stages = append(stages, p.complete(o, parent, further*o.share/shares))
		}
		rounds = append(rounds, stages)
	}
	return rounds
}

func (p *planner) complete(o outline, parent Stage, further float64) Stage {
	s, from := o.Stage, parent.Shape.Parameters
	s.Batch, s.Seed, s.Seen = p.batch, p.Seed, parent.Seen+parent.Steps*parent.Batch
	s.Rate = learningRate(s.Shape.Parameters)
	withSteps := func(more int) {
		if s.Steps = 2*warmSteps + more; o.pruning > 0 {
			s.Steps, s.Pruning = leastPruning+warmSteps+more, leastPruning+int(o.pruning*float64(more))
		}
		s.Cooling = s.Steps - s.Pruning
		s.Work = trainingFLOPs * s.effort(s.Steps, from) * p.Tokens * float64(s.Batch)
	}
	const trial = 1000
	withSteps(0)
	least := s.Work
	withSteps(trial)
	withSteps(int(trial * further / (s.Work - least)))
	s.Sparse = p.Memory > 0 && p.memory(from, false) > p.Memory
	s.Memory = p.memory(from, s.Sparse)
	return s
}

// learningRate returns the rate for a model of a size. Smaller models have lost more of what they
// knew, and gain from larger steps.
func learningRate(parameters int64) float64 {
	return min(0.0021*math.Sqrt(defaultParameters/float64(parameters)), 0.02)
}

// Work returns the estimated floating-point operations of some rounds of stages.
func Work(rounds ...[]Stage) (work float64) {
	for _, s := range slices.Concat(rounds...) {
		work += s.Work
	}
	return work
}

func megabytes(n int64) string {
	if n >= 100e6 {
		return fmt.Sprintf("%d MB", n/1e6)
	}
	return fmt.Sprintf("%.3g MB", float64(n)/1e6)
}

// label turns "10 MB" into "10mb".
func label(size string) string { return size[:len(size)-len(" MB")] + "mb" }

// roundedUp rounds a size up to two significant digits.
func roundedUp(n int64) int64 {
	unit := int64(1)
	for n > 100*unit {
		unit *= 10
	}
	return (n + unit - 1) / unit * unit
}
