package cli

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/resolve"
)

// expandHome replaces ~ at the beginning of the paths in flags by the home folder. A shell expands
// it in --out ~/x, but neither in --out=~/x nor in a job file.
func (s *session) expandHome(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if value := f.Value.String(); err == nil && strings.Contains(value, "~") && slices.Contains(resolve.PathKeys, f.Name) {
			if value, err = resolve.AtHome(f.Name, value, s.catalog.Home()); err == nil {
				err = fault.AsUsage(f.Value.Set(value))
			}
		}
	})
	return err
}
