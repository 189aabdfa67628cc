package rundir

import (
	"errors"
	"maps"
	"testing"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
)

// TestAssignment compares the levels of candidates with the parsed lines of their config files,
// also after the space was widened.
func TestAssignment(t *testing.T) {
	levels := []search.Choice{{Name: "dense"}, {Name: "gptq-q4_K"}}
	r, err := New("", jobs.Run{}, &search.Space{Units: []search.Unit{
		{Name: "model.layers.0.mlp", Levels: []search.Choice{{Name: "dense"}, {Name: "drop"}}},
		{Name: "model.layers.0.mlp.gate_up_proj", Levels: levels, Within: 1,
			Modules: []string{"model.layers.0.mlp.gate_proj", "model.layers.0.mlp.up_proj"}},
		{Name: "lm_head", Levels: levels},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Widen(map[string][]search.Choice{"lm_head": {{Name: "q6_K"}}}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []search.Candidate{nil, {0, 0, 0}, {0, 1, 1}, {1, 1, 2}} {
		names := map[string]string{}
		for _, line := range r.Space.Config(c) {
			names[line[0]] = line[1]
		}
		want, err := level.ParseAssignment(names)
		if got := r.Assignment(c); err != nil || !maps.Equal(got, want) {
			t.Errorf("%v has %v, want %v (%v)", c, got, want, err)
		}
	}
	if err := r.Widen(map[string][]search.Choice{"lm_head": {{Name: "later-3b"}}}); !errors.Is(err, fault.ErrUnsupported) {
		t.Errorf("a level of a later version: %v", err)
	}
}
