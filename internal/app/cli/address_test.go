package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
)

// The default profile of Temporal's configuration file names a server, unless it has no address.
func TestTemporalFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "temporal.toml")
	env := map[string]string{"TEMPORAL_CONFIG_FILE": file}
	s := launch.New(resolve.New(&catalog.Catalog{Console: &ui.Console{Getenv: func(name string) string { return env[name] }}}))
	for text, want := range map[string]bool{
		"[profile.default]\naddress = \"example.test:7233\"\n": true,
		"[profile.default]\nnamespace = \"mine\"\n":            false,
		"[profile.other]\naddress = \"other.example:7233\"\n":  false,
		"[profile.default\n":                                   true, // an error to report
		"":                                                     false,
	} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		require.Equal(t, want, s.Elsewhere(), text)
	}
	require.NoError(t, os.WriteFile(file, []byte("[profile.default]\naddress = \"example.test:7233\"\n"), 0o600))
	t.Setenv("TEMPORAL_CONFIG_FILE", file)
	env = nil
	require.False(t, s.Elsewhere(), "the environment of the process is not the launcher's")
}

// TestWithPort checks that an address without a port gets the one of Temporal's servers.
func TestWithPort(t *testing.T) {
	for address, want := range map[string]string{"box": "box:7233", "10.0.0.2": "10.0.0.2:7233", "::1": "[::1]:7233", "[::1]": "[::1]:7233", "box:80": "box:80", "dns:///box": "dns:///box", "": ""} {
		if got := launch.WithPort(address); got != want {
			t.Errorf("%q becomes %q, want %q", address, got, want)
		}
	}
}
