package paretopress_test

import (
	"context"
	"encoding/json"
	"log"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/search"
)

// climber begins with the mix that prices pick. Each step lets two neighbouring units swap their
// levels, and keeps that if it is better. Its exported fields are its state.
type climber struct {
	space *search.Space

	Target search.Target
	SeqLen int
	Best   search.Candidate
	Next   int            // unit
	Open   []search.Trial // asked for and not told
	Tokens int64
}

func (c *climber) Ask(budget int64) []search.Trial {
	for ; c.Open == nil && c.Next+1 < len(c.Best) && c.Tokens+2*int64(c.SeqLen) <= budget; c.Next++ {
		child, u := c.Best.Clone(), c.Next
		child[u], child[u+1] = child[u+1], child[u]
		if !child.Equal(c.Best) && c.space.Check(child) == nil && c.space.Meets(c.Target, child) {
			c.Open = []search.Trial{{ID: 2 * u, Candidate: c.Best, Windows: []int{0}}, {ID: 2*u + 1, Candidate: child, Windows: []int{0}}}
		}
	}
	return c.Open
}

// Tell gets the results of all trials of a step at once, in their order, when a run calls it.
func (c *climber) Tell(results []search.Result) error {
	if parent, child := results[0], results[1]; !child.Failed && child.Loss() < parent.Loss() {
		c.Best = c.Open[1].Candidate
	}
	c.Open, c.Tokens = nil, c.Tokens+2*int64(c.SeqLen)
	return nil
}

func (c *climber) Progress() search.Progress {
	return search.Progress{Generation: c.Next, Tokens: c.Tokens, Incumbents: []search.Candidate{c.Best}}
}

func (c *climber) State() ([]byte, error) { return json.Marshal(c) }

func init() {
	search.Register("climb", search.Method{
		New: func(job search.Job) (search.Optimizer, error) {
			first, err := job.FirstPick()
			return &climber{space: job.Space, Target: job.Target, SeqLen: job.SeqLen, Best: first}, err
		},
		Restore: func(space *search.Space, _ *search.Table, state []byte) (search.Optimizer, error) {
			c := &climber{space: space}
			return c, json.Unmarshal(state, c)
		},
	})
}

// A job runs an optimiser of the program's own, which is registered as "climb".
func ExampleCompress_optimizer() {
	job := paretopress.Job{Size: "2MB", Settings: map[string]string{"method": "own:climb", "budget": "20k"}}
	res, err := paretopress.Compress(context.Background(), job, paretopress.Options{})
	if err != nil {
		log.Fatal(err)
	}
	log.Println(res.Files[0].Path, res.Files[0].KL)
}
