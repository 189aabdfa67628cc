package launch

import (
	"time"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Team name the team that a job counts for.
type Team struct {
	Name   string
	Weight float32
}

// check returns an error for what Temporal does not take as a fairness key and its weight.
func (t Team) check() error {
	switch {
	case len(t.Name) > 64:
		return fault.BadSetting("team", "%d bytes, want at most 64", len(t.Name))
	case t.Name == "" && t.Weight != 0 && t.Weight != 1:
		return fault.BadSetting("weight", "it sets a team's share of the workers, so it needs --team")
	case t.Name != "" && !(t.Weight >= 0.001 && t.Weight <= 1000):
		return fault.BadSetting("weight", "%v, want 0.001 to 1000", t.Weight)
	}
	return nil
}

// Tuning returns the key and the team of new jobs, and the shorter heartbeat timeout that the
// environment may ask for.
func (ln *Launcher) Tuning() (t payload.Tuning) {
	if ln.Team.Name != "" {
		t.Team, t.Weight = ln.Team.Name, ln.Team.Weight
	}
	if keys, err := ln.Keys(); err == nil { // without which there is no connection
		t.Key = keys.Writes()
	}
	if d, err := time.ParseDuration(ln.Getenv("PARETOPRESS_HEARTBEAT")); err == nil && d > 0 {
		t.Heartbeat = d
	}
	return t
}
