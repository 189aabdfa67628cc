package modeltest

import (
	"flag"
	"os"
	"testing"
)

// Slow skips a test that takes many seconds of CPU time, unless -run selects it or
// PARETOPRESS_TEST_SLOW is set, as it is by make and .ci/run. -short always skips it.
func Slow(t *testing.T) {
	t.Helper()
	if testing.Short() || os.Getenv("PARETOPRESS_TEST_SLOW") == "" && flag.Lookup("test.run").Value.String() == "" {
		t.Skip("slow: make test runs it, and so does -run with its name")
	}
}
