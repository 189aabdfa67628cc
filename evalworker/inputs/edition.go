package inputs

import (
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// Edition returns the latest edition that a new run of a job may have on a model. Its levels may
// need an earlier one; see [level.EditionFor].
//
// Experts have methods of their own, and a rotation mixes the inputs, so that their diagonal would
// no longer be known.
func Edition(job jobs.Run, c model.Config) level.Edition {
	if c.Experts.Count > 0 || job.Rotate || job.QuantMethod != jobs.QuantCD {
		return level.SecondEdition
	}
	return level.ThirdEdition
}
