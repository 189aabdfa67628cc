package cli

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows/payload"
)

// teamFlags name the team that a job counts for.
type teamFlags struct {
	name   string
	weight float32
}

func (s *session) teamFlags(f *pflag.FlagSet) {
	f.StringVar(&s.team.name, "team", s.Getenv("PARETOPRESS_TEAM"), "team that the job counts for: teams share the workers of a server evenly, however many jobs each has (PARETOPRESS_TEAM)")
	f.Float32Var(&s.team.weight, "weight", 1, "share of the team, against 1 for others")
}

// check returns an error for what Temporal does not take as a fairness key and its weight.
func (t teamFlags) check() error {
	switch {
	case len(t.name) > 64:
		return fault.BadSetting("team", "%d bytes, want at most 64", len(t.name))
	case t.name == "" && t.weight != 0 && t.weight != 1:
		return fault.BadSetting("weight", "it is a team's, and no --team is given")
	case t.name != "" && !(t.weight >= 0.001 && t.weight <= 1000):
		return fault.BadSetting("weight", "%v, want 0.001 to 1000", t.weight)
	}
	return nil
}

// tuning returns the key and the team of new jobs, and the shorter heartbeat timeout that the
// environment may ask for.
func (s *session) tuning() (t payload.Tuning) {
	if s.team.name != "" {
		t.Team, t.Weight = s.team.name, s.team.weight
	}
	if keys, err := s.keys(); err == nil { // without which there is no connection
		t.Key = keys.Writes()
	}
	if d, err := time.ParseDuration(s.Getenv("PARETOPRESS_HEARTBEAT")); err == nil && d > 0 {
		t.Heartbeat = d
	}
	return t
}
