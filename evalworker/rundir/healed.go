package rundir

import (
	"fmt"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Healed is the content of jobdir.Healed.
type Healed struct {
	payload.HealedScore
	Steps  int   `json:"steps"`
	Tokens int64 `json:"tokens"` // trained on
}

// HealFolder returns the training folder of a point.
func HealFolder(folder, point string) string { return filepath.Join(folder, jobdir.Heal, point) }

// HealedName returns the path of the result of healing a point: the last one or, if compare is
// above 0, the one after that many steps.
func (r *Run) HealedName(point string, compare int) string {
	name := jobdir.Healed
	if compare > 0 {
		name = fmt.Sprintf("%s%d.json", jobdir.Compared, compare)
	}
	return filepath.Join(HealFolder(r.Folder, point), name)
}

// ReadHealed reads the result of healing a point; see [Run.HealedName].
func (r *Run) ReadHealed(point string, compare int) (h Healed, err error) {
	return h, durable.ReadJSON(r.HealedName(point, compare), &h)
}
