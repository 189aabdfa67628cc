package results

import (
	"fmt"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
)

// Final is the content of final.json: the candidates to be measured on held-out text.
type Final struct {
	Step int `json:"step"` // last step that the front includes
	rundir.Ask
	Roles []Role `json:"roles"`
}

// Role says why a candidate is measured. A candidate can have several roles.
type Role struct {
	Trial int    `json:"trial"`
	Role  string `json:"role"`
	Of    string `json:"of,omitempty"` // id of the point that a candidate is to be compared with
}

// ReadFinal reads final.json, or the baselines that were left out of it.
func ReadFinal(r *rundir.Run, name string) (ask Final, err error) {
	if err = durable.ReadJSON(filepath.Join(r.Folder, name), &ask); err != nil {
		return ask, err
	}
	if err := r.Widen(ask.Beside); err != nil {
		return ask, err
	}
	for _, role := range ask.Roles {
		if role.Trial < 0 || role.Trial >= len(ask.Trials) {
			return ask, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s has a role for candidate %d of %d", name, role.Trial, len(ask.Trials)))
		}
	}
	return ask, nil
}
