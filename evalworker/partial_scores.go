package evalworker

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// partialFile returns the path of an incomplete score, which has the scores of the first windows.
func partialFile(r *rundir.Run, digest string) string {
	return filepath.Join(r.Folder, jobdir.Scores, digest+".part")
}

// writePartial stores an incomplete score.
func writePartial(r *rundir.Run, s rundir.Score) error {
	if err := durable.Write(partialFile(r, s.Digest), durable.EncodeJSON(s)); err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	return nil
}

// readPartial returns the incomplete score with the given digest, or an empty one if there is none
// or it cannot be read.
func readPartial(r *rundir.Run, digest string, windows []int) rundir.Score {
	var s rundir.Score
	err := durable.ReadJSON(partialFile(r, digest), &s)
	if n := len(s.Tokens); err != nil || s.Digest != digest || !slices.Equal(s.Windows, windows) || s.Failed != "" || n > len(windows) || !s.Has(n) {
		return rundir.Score{Digest: digest, Windows: windows}
	}
	return s
}

// writeComplete stores a complete score and removes the incomplete one.
func writeComplete(r *rundir.Run, s rundir.Score) error {
	if err := r.WriteScore(s); err != nil {
		return err
	}
	_ = os.Remove(partialFile(r, s.Digest)) // harmless if it cannot be removed
	return nil
}
