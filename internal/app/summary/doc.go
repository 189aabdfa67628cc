// Package summary prints what a job has made, or would take: as lines for people, with the commands
// that go on from there, or as JSON.
package summary

import (
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
)

// Printer prints summaries. The commands that it suggests name the same data folder and server.
type Printer struct {
	*ui.Console
	Catalog  *catalog.Catalog
	Resolver *resolve.Resolver
	Launcher *launch.Launcher
	Verbose  bool // a run ends with all its tables
}
