package resolve

import (
	"context"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
)

// TestCardIsPreferred: new runs use a graphics card, unless they need what only the engine does.
func TestCardIsPreferred(t *testing.T) {
	for _, x := range []struct {
		job  jobs.Run
		card bool
		want string
	}{
		{jobs.Run{Model: "m.gguf", Deployable: jobs.DeployableGGUF}, true, jobs.EvaluatorLlama},
		{jobs.Run{Model: "m.gguf", Deployable: jobs.DeployableGGUF}, false, ""},
		{jobs.Run{Model: "m.gguf", Deployable: jobs.DeployableGGUF, Evaluator: jobs.EvaluatorEngine}, true, jobs.EvaluatorEngine},
		{jobs.Run{Model: "m.gguf", Deployable: jobs.DeployableGGUF, Heal: "best"}, true, ""},
		{jobs.Run{Model: "m.gguf", Deployable: jobs.DeployableVLLM}, true, ""},
		{jobs.Run{Model: jobs.Builtin, Deployable: jobs.DeployableGGUF}, true, ""},
	} {
		var said strings.Builder
		s := New(&catalog.Catalog{Console: &ui.Console{Stderr: &said, Getenv: func(string) string { return "" }}, Data: t.TempDir()})
		s.Card = func(context.Context) (library.Device, bool) {
			return library.Device{Name: "CUDA0", Description: "a card", GPU: true}, x.card
		}
		err := s.preferCard(t.Context(), &x.job, false)
		used := x.card && x.want == jobs.EvaluatorLlama
		if err != nil || x.job.Evaluator != x.want || (x.job.Numerics == jobs.NumericsFast) != used || used != strings.Contains(said.String(), "a card: llama.cpp evaluates candidates on this GPU") {
			t.Errorf("%+v: evaluator %q, said %q, %v", x.job, x.job.Evaluator, said.String(), err)
		}
	}
}
