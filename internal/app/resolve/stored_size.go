package resolve

import (
	"context"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
)

// planWithStoredSize is planGiven, but it also finds a run that the same command began when its
// presets had other sizes. Such a run keeps its target.
func (rs *Resolver) planWithStoredSize(ctx context.Context, r RunRequest) (RunPlan, error) {
	p, err := rs.planGiven(ctx, r)
	p.Size = r.Size
	if err == nil && p.Exists {
		return p, nil
	}
	for _, size := range rs.storedSizes(r) {
		begun := r
		begun.Size = size
		if err := begun.setTarget(); err != nil {
			return p, err
		}
		stored, failed := rs.planGiven(ctx, begun)
		if failed != nil && r.Out != "" { // Unlike the first error, this one does not blame the size.
			return stored, failed
		}
		if failed == nil && stored.Exists {
			rs.Say("size    this run keeps the target of %s that it was started with; for %s, start a new run", size, r.Size)
			stored.Size = size
			return stored, nil
		}
	}
	return p, err
}

// storedSizes returns the other values of r.Size that its presets had in runs that the request may
// continue.
func (rs *Resolver) storedSizes(r RunRequest) (sizes []string) {
	var folders []string
	switch {
	case len(r.presets) == 0:
	case r.Out != "":
		if folder, err := rs.Catalog.FindKind(r.Out, catalog.Run); err == nil {
			folders = append(folders, folder)
		}
	case r.Resume:
		_, folders, _ = rs.Catalog.ListRuns() // What cannot be listed cannot be resumed either.
	}
	for _, folder := range folders {
		job, err := jobs.ReadRun(folder)
		if err != nil {
			continue
		}
		stored := job.Sizes
		if size, ok := strings.CutPrefix(job.Target, "size="); ok && len(stored) == 0 {
			stored = []string{size}
		}
		if size := r.sizeAmong(stored); size != r.Size && !slices.Contains(sizes, size) {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

// sizeAmong returns r.Size with each preset's size replaced by the stored size that stood for it, if
// there is one.
func (r RunRequest) sizeAmong(stored []string) string {
	sizes := strings.Split(r.Size, ",")
	for i, earlier := range r.presets {
		at := slices.Index(stored, ui.AtMost(earlier))
		if at < 0 {
			at = slices.IndexFunc(stored, func(size string) bool { return roundsTo(earlier, size) })
		}
		if at >= 0 {
			sizes[i] = stored[at]
		}
	}
	return strings.Join(sizes, ",")
}

// roundsTo reports whether a file of about so many bytes has the given size when rounded down. The
// slack is for the file's metadata, which has gained keys from release to release.
func roundsTo(bytes int64, size string) bool {
	slack := 512 + bytes/5000
	stored, err := jobs.ParseSize(size)
	return size == ui.AtMost(bytes-slack) || err == nil && bytes-slack <= stored && stored <= bytes+slack
}
