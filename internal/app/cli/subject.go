package cli

import (
	"errors"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
)

// runAndPoint accepts a run and a point of it, one of the two that [session.subject] knows, or no
// arguments.
func runAndPoint(cmd *cobra.Command, args []string) error {
	if len(args) > 2 {
		return fault.Usage("%s takes either a run and an optional point on its Pareto front, or a model; see %s --help", cmd.CommandPath(), cmd.CommandPath())
	}
	return nil
}

// subject returns the run and the point that arguments name: of a run alone, the search's answer. A
// model as the only argument is put into model, and nothing is returned.
func (s *session) subject(cmd *cobra.Command, args []string, model *string) ([]string, error) {
	if len(args) != 1 {
		return args, nil
	}
	name := args[0]
	if _, err := s.catalog.FindJob(name, catalog.Run.Name); err == nil {
		return []string{name, "best"}, nil
	}
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) && name != jobs.Builtin && !hub.IsRef(hub.Find(name)) {
		if len(s.catalog.IDsLike(name)) > 0 {
			return []string{name, "best"}, nil
		}
		return nil, fault.Usage("there is no run %s (paretopress jobs list shows all runs; if you moved it, give its directory), and %s", name, resolve.Absent(name))
	}
	err := modelArgument(cmd, args)
	*model = name
	return nil, err
}

// pointOf returns the folder of a run that is given with a point, which leave no room for the flags
// that name something else to take, nor for the others given here. --model says where the run's
// model is now.
func (s *session) pointOf(cmd *cobra.Command, args []string, others ...string) (folder string, err error) {
	for _, name := range append([]string{"config", "bank", "delta"}, others...) {
		if cmd.Flags().Changed(name) {
			return "", fault.Usage("--%s cannot be combined with a run", name)
		}
	}
	if folder, err = s.catalog.FindRun(args[0]); err != nil {
		return "", err
	}
	model := ""
	if f := cmd.Flags().Lookup("model"); f.Changed {
		model = f.Value.String()
	}
	return folder, s.resolver.FindModel(cmd.Context(), folder, model)
}
