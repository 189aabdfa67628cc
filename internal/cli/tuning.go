package cli

import (
	"github.com/spf13/pflag"
)

func (s *session) teamFlags(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.Team.Name, "team", s.Getenv("PARETOPRESS_TEAM"), "team that the job counts for: teams share the workers of a server evenly, however many jobs each has (PARETOPRESS_TEAM)")
	f.Float32Var(&s.launcher.Team.Weight, "weight", 1, "share of the team, against 1 for others")
}
