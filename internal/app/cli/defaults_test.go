package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
)

// TestDefaultsInHelp: the defaults that the help of a flag names are those that a new job gets.
func TestDefaultsInHelp(t *testing.T) {
	values := map[string][]string{} // of new jobs, by flag
	collect := func(f *pflag.FlagSet) {
		f.VisitAll(func(f *pflag.Flag) { values[f.Name] = append(values[f.Name], f.Value.String()) })
	}
	for _, j := range []jobs.Run{
		{}, {Model: "m"}, {Model: "m", Space: jobs.SpaceSparsity, Heal: jobs.HealBest}, {Model: "m", Heal: jobs.HealBest}, {Model: "m", Heal: jobs.HealBest, HealMethod: "lora"}, {Model: "m", Method: jobs.MethodEvoPress},
	} {
		j.SetNew(true)
		f := pflag.NewFlagSet("run", pflag.ContinueOnError)
		jobFlags(f, &j)
		collect(f)
	}
	named := regexp.MustCompile(`\(default ([a-z0-9][a-z0-9.,-]*)[;) ]`)
	help, checked := pflag.NewFlagSet("run", pflag.ContinueOnError), 0
	jobFlags(help, &jobs.Run{})
	help.VisitAll(func(f *pflag.Flag) {
		m := named.FindStringSubmatch(f.Usage)
		if m == nil {
			return
		}
		value := strings.TrimRight(m[1], ",")
		if !slices.ContainsFunc(values[f.Name], func(v string) bool { return v != "" && v != "[]" }) { // no field says it
			return
		}
		checked++
		if !slices.Contains(values[f.Name], value) && !slices.Contains(values[f.Name], "["+value+"]") {
			t.Errorf("--%s: the help says %s, new jobs have %q", f.Name, value, values[f.Name])
		}
	})
	require.Greater(t, checked, 15)
}
