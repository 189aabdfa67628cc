package devserver

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Servers that start at the same time get different ports, although none listens yet.
func TestChosenPortsStayReserved(t *testing.T) {
	seen := map[int]bool{}
	for range 60 {
		p, err := choosePorts(Options{IP: loopback})
		require.NoError(t, err)
		for _, port := range append(slices.Collect(maps.Values(p.grpc)), p.http, p.ui) {
			require.False(t, seen[port], "port %d was chosen twice", port)
			seen[port] = true
		}
	}
}
