package cli

import (
	"flag"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

var release = flag.Bool("release", false, "add today's commands and flags to "+releasedFlags)

// releasedFlags has a line for every command, alias and flag of every released commit.
const releasedFlags = "testdata/released_flags.txt"

func TestReleasedFlags(t *testing.T) {
	s := newSession(Options{Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }})
	now := commandForms(s.root())
	listing, err := os.ReadFile(releasedFlags)
	require.NoError(t, err)
	promised := strings.Split(strings.TrimSpace(string(listing)), "\n")
	for _, form := range promised {
		if !slices.Contains(now, form) {
			t.Errorf("a release accepted %q, and this version does not", form)
		}
	}
	if *release && !t.Failed() {
		slices.Sort(now)
		require.NoError(t, os.WriteFile(releasedFlags, []byte(strings.Join(now, "\n")+"\n"), 0o644))
	}
}

// commandForms lists the ways to call a command and its subcommands.
func commandForms(cmd *cobra.Command) []string {
	forms := []string{cmd.CommandPath()}
	for _, alias := range cmd.Aliases {
		forms = append(forms, cmd.Parent().CommandPath()+" "+alias)
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		value := ""
		if f.NoOptDefVal == "" {
			value = " VALUE"
		}
		forms = append(forms, cmd.CommandPath()+" --"+f.Name+value)
		if f.Shorthand != "" {
			forms = append(forms, cmd.CommandPath()+" -"+f.Shorthand+value+" for --"+f.Name)
		}
	})
	for _, sub := range cmd.Commands() {
		forms = append(forms, commandForms(sub)...)
	}
	return forms
}
