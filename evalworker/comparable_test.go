package evalworker

import (
	"github.com/paretopress/paretopress/evalworker/selftext"
	"github.com/paretopress/paretopress/report"
)

// Programs written against a released version may compare these, so they can have no slice or map.
var (
	_ map[selftext.Options]bool
	_ map[report.Trial]bool
)
