package space

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/nas"
	"github.com/paretopress/paretopress/search"
)

// widthUnits adds the attention and MLP sub-blocks, with the levels dense and drop, the job's
// widths of an MLP, and its groups of attention.
func widthUnits(s *search.Space, c model.Config, job jobs.Run) error {
	if !c.Narrows() {
		return fmt.Errorf("space: the width space prunes individual heads and channels, which architecture %s does not allow", c.Arch)
	}
	dropUnits(s, c)
	branches, heads := c.Branches(), 0 // a unit for each branch
	for _, br := range branches {
		if br.Sub == model.Attention {
			heads = max(heads, c.Portions(br.Block, br.Sub))
		}
	}
	for _, n := range job.Groups {
		if n >= heads {
			return fmt.Errorf("space: --groups: the model has %d KV heads, so keeping %d removes none", heads, n)
		}
	}
	for i, br := range branches {
		u := &s.Units[i]
		u.Levels[1].Cost = 0
		all := c.Portions(br.Block, br.Sub)
		fewer, method := nas.Fewer(all, job.Groups), "groups"
		if br.Sub == model.MLP {
			fewer, method = nas.Widths(all, job.Widths), "width"
		}
		for _, n := range fewer {
			u.Levels = slices.Insert(u.Levels, len(u.Levels)-1, search.Choice{Name: fmt.Sprintf("%s-%d", method, n), Bytes: u.Levels[0].Bytes / int64(all) * int64(n)})
		}
	}
	return nil
}
