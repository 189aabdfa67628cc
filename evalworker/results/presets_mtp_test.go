package results

import (
	"path/filepath"
	"testing"

	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/space"
)

// TestPresetsKeepMTP checks that no preset, which may become the answer, has fewer bits in a head
// for multi-token prediction than the run's own files.
func TestPresetsKeepMTP(t *testing.T) {
	path := filepath.Join(t.TempDir(), "model.gguf")
	runtest.WriteFile(t, path, modeltest.Drafting().Bytes())
	ck, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	job := jobs.Run{Model: path, Deployable: jobs.DeployableGGUF}
	job.SetDefaults()
	s, _, err := space.Of(ck, job)
	if err != nil {
		t.Fatal(err)
	}
	all, err := space.Presets(ck, job)
	if err != nil {
		t.Fatal(err)
	}
	list := presets(&rundir.Run{Job: job, Space: s, Prepared: rundir.Prepared{Prices: price.SamplesVersion}}, ck.Config(), all)
	if len(list) == 0 {
		t.Fatal("there are no presets")
	}
	for _, p := range list {
		if l := p.levels["blk.2.ffn_up.weight"]; l.Name != "q8_0" {
			t.Errorf("%s has the head at %s", p.name, l.Name)
		}
	}
}
