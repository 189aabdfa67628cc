package results

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/space"
)

// TestPresets checks that there is a candidate for every preset of llama.cpp, with exactly its
// types and the bytes of its file, whatever types the job has, and that the space of the search
// stays as it is.
func TestPresets(t *testing.T) {
	ck, err := model.Open(jobs.Builtin)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	sizes, err := export.GGUFBytes(ck, nil, export.GGUFOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, job := range []jobs.Run{{Space: jobs.SpaceQuant}, {Space: jobs.SpaceJoint}, {Space: jobs.SpaceQuant, Types: []string{"q8_0", "q4_0"}}} {
		job.Model, job.Deployable = jobs.Builtin, jobs.DeployableGGUF
		job.SetDefaults()
		s, _, err := space.Of(ck, job)
		if err != nil {
			t.Fatal(err)
		}
		all, err := space.Presets(ck, job)
		if err != nil {
			t.Fatal(err)
		}
		before := s.Digest()
		f := &finalBuilder{run: &rundir.Run{Job: job, Space: s, Prepared: rundir.Prepared{Prices: price.SamplesVersion}}}
		list := presets(f.run, ck.Config(), all)
		for i, p := range export.Presets(ck.Config()) {
			if i >= len(list) || list[i].name != p.Name {
				t.Fatalf("%s %v: no candidate for %s", job.Space, job.Types, p.Name)
			}
			want := sizes.Fixed
			for unit, typ := range p.Types {
				n, err := sizes.Unit(unit, typ)
				if err != nil {
					t.Fatal(err)
				}
				want += n
			}
			c := f.with(list[i].levels)
			if got := f.run.Space.Bytes(c); got != want || list[i].bytes != want {
				t.Errorf("%s: %s has %d and %d bytes, want %d", job.Space, p.Name, got, list[i].bytes, want)
			}
			for _, line := range f.run.Space.Config(c) {
				if typ := p.Types[line[0]].String(); line[1] != typ && line[1] != job.QuantMethod+"-"+typ {
					t.Errorf("%s: %s has %s for %s, want %s", job.Space, p.Name, line[1], line[0], typ)
				}
			}
		}
		if len(f.final.Beside) == 0 || s.Digest() != before {
			t.Errorf("%s: %d units with further levels; the space has changed: %v", job.Space, len(f.final.Beside), s.Digest() != before)
		}
		// Who reads the ask finds the same levels.
		r := &rundir.Run{Job: job, Space: s}
		if err := r.Widen(f.final.Beside); err != nil {
			t.Fatal(err)
		}
		if r.Space.Digest() != f.run.Space.Digest() {
			t.Errorf("%s: other levels for %v", job.Space, slices.Sorted(maps.Keys(f.final.Beside)))
		}
		// A bank that has been built gets no further levels.
		f = &finalBuilder{run: &rundir.Run{Job: job, Space: s}}
		for _, p := range presets(f.run, ck.Config(), all) {
			if f.with(p.levels); len(f.final.Beside) > 0 {
				t.Errorf("%s: %s has levels that the bank lacks", job.Space, p.name)
			}
		}
	}
	b := front.Baseline{Kinds: []string{RoleLevel, "Q2_K", "Q3_K_S"}}
	if got := b.Presets(); !slices.Equal(got, strings.Fields("Q2_K Q3_K_S")) {
		t.Errorf("presets %v of %v", got, b.Kinds)
	}
}
