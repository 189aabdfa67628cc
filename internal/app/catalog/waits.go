package catalog

import (
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// HomeNote says so where a run with a store waits for this machine, which has its folder, and not
// for any worker.
func HomeNote(st payload.Status) string {
	forOthers := func(a payload.Pending) bool { return a.Running || workflows.InPool(a.Activity) }
	if !Exists(filepath.Join(st.Folder, jobdir.Store)) || slices.ContainsFunc(st.Pending, forOthers) {
		return ""
	}
	k, err := KindAt(st.Folder)
	if err != nil {
		return ""
	}
	return "waits for this machine, which has its folder: " + k.ResumeCommand(st.Folder)
}
