package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestEveryFlagHasOneGroup(t *testing.T) {
	root := newSession(Options{Getenv: func(string) string { return "" }}).root()
	require.Contains(t, flagGroups, "run")
	for name, groups := range flagGroups {
		cmd, _, err := root.Find(strings.Fields(name))
		require.NoError(t, err)
		require.Equal(t, name, commandName(cmd))
		count := map[string]int{}
		for _, group := range groups {
			for flag := range strings.FieldsSeq(group.names) {
				count[flag]++
			}
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if count[f.Name] != 1 {
				t.Errorf("%s --%s is in %d groups of flagGroups, want 1", name, f.Name, count[f.Name])
			}
		})
	}
}

func TestHelpAllShowsGroups(t *testing.T) {
	help := call(t, nil, "run", "--help-all").out
	for _, group := range runGroups {
		require.Contains(t, help, "\n\n"+group.title+":\n")
	}
	require.Contains(t, help, "\nPruning:\n      --sparsity-method string ")
}
