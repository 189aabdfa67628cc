package fitness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/objective"
)

func TestParse(t *testing.T) {
	for out, want := range map[string]objective.Numbers{
		"loading\n{\"a\": {\"b\": 0.5}, \"c\": 2, \"d\": \"x\"}\n\n": {"a.b": 0.5, "c": 2},
		"{\n \"a\": {\"b\": -1, \"e\": 3}\n}":                        {"a.b": -1},
		`{"a.b": 1, "c": 1, "d": 1, "e": 1, "f": 1, "g": 1, "h": 1}`: {"a.b": 1},
	} {
		got, err := parse([]byte(out), []string{"a.b"})
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, out := range []string{"", "0.5", "null", `{"a.b": NaN}`, `{"a.b": "1"}`, `{"a.b": 1e999}`, `{"b": 1}`} {
		_, err := parse([]byte(out), []string{"a.b"})
		require.Error(t, err, out)
	}
}
