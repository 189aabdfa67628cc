package space

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/search"
)

// TestSparsityLeavesMTP checks that an MTP head counts as fixed bytes, except in a run that began
// with it in its space.
func TestSparsityLeavesMTP(t *testing.T) {
	ck := openGGUF(t, modeltest.Drafting())
	job := jobs.Run{Text: "t", Space: jobs.SpaceSparsity}
	job.SetDefaults()
	earlier, _, err := Build(ck.Config(), job, Sizes{})
	require.NoError(t, err)
	s, _, err := Of(ck, job)
	require.NoError(t, err)
	require.Less(t, len(s.Units), len(earlier.Units))
	for _, u := range s.Units {
		require.NotContains(t, ck.Config().MTP(), u.Name)
	}
	denseBytes := func(s *search.Space) int64 { return s.Bytes(make(search.Candidate, len(s.Units))) }
	require.Equal(t, denseBytes(earlier), denseBytes(s))

	resumed, _, err := OfRun(ck, job, earlier.Digest())
	require.NoError(t, err)
	require.Equal(t, earlier.Digest(), resumed.Digest())
}
