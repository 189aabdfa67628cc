package price

import (
	"testing"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// TestPricesOnGrids checks that a model on a grid is priced on samples, and that its prices are not
// multiples of the grid's, which is 0.
func TestPricesOnGrids(t *testing.T) {
	const up, down = "model.layers.0.mlp.up_proj", "model.layers.0.mlp.down_proj"
	levels := []search.Choice{{Name: "grid-q4_0", Bytes: 576}, {Name: "cd-iq4_xs", Bytes: 544}, {Name: "cd-q2_K", Bytes: 336}}
	s := &search.Space{Units: []search.Unit{{Name: up, Params: 1024, Levels: levels}, {Name: down, Params: 1024, Levels: levels[:1]}}}
	r, err := rundir.New("", jobs.Run{Method: jobs.MethodGuided}, s)
	if err != nil {
		t.Fatal(err)
	}
	if v := VersionOf(nil, r, true); v != SamplesVersion {
		t.Errorf("the levels are priced by %q", v)
	}
	if all := pricings(r); all[up].base.String() != "cd-iq4_xs" || all[down].base.String() != "grid-q4_0" {
		t.Errorf("prices follow from %v and, without other levels, from %v", all[up].base, all[down].base)
	}
}
