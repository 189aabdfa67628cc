package inputs

import (
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// spaceOfRun is [space.OfRun], also for a run of a version that wrote neither sampling settings nor
// further end tokens into GGUF files. Its space counts a shorter header, and the run keeps it.
func spaceOfRun(ck *model.Checkpoint, job jobs.Run, digest string) (*search.Space, search.Target, error) {
	s, target, err := space.OfRun(ck, job, digest)
	if digest == "" || err == nil && s.Digest() == digest {
		return s, target, err
	}
	if was, target, err := space.OfRun(ck.WithGeneration(model.Generation{}), job, digest); err == nil && was.Digest() == digest {
		return was, target, nil
	}
	return s, target, err
}

// withStoredHeader returns the space that the run in a folder began with, if that differs from s
// only by counting more bytes outside its units. The run's files then still meet their sizes.
// Earlier versions kept the metadata of an MTP head that a GGUF file lacks, for example.
func withStoredHeader(s *search.Space, folder string) *search.Space {
	var stored search.Space
	if durable.ReadJSON(filepath.Join(folder, jobdir.Space), &stored) != nil || stored.FixedBytes <= s.FixedBytes {
		return s
	}
	was := *s
	was.FixedBytes = stored.FixedBytes
	if was.Digest() != stored.Digest() {
		return s
	}
	return &was
}
