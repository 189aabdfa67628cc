package resolve

import (
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/jobs"
)

// TestPinnedModel checks that a model of the hub is the one that a run began with, though its
// branch has moved on, unless another commit is asked for.
func TestPinnedModel(t *testing.T) {
	t.Parallel()
	was := jobs.Run{Model: "hf:o/n@" + strings.Repeat("0a", 20)}
	for model, same := range map[string]bool{"hf:o/n": true, "o/n": true, "hf:o/n@main": true, was.Model: true, "hf:o/m": false, "hf:o/n@" + strings.Repeat("0b", 20): false, "builtin": false} {
		others, err := differences(was, jobs.Run{Model: model}, []string{"model"}, catalog.Where{})
		if err != nil || same != (len(others) == 0) {
			t.Errorf("%s: %v, %v", model, others, err)
		}
	}
}
