package space

import (
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// mtpType is the type of heads for multi-token prediction. No text prices them, and a head that is
// rounded too far loads and drafts, but has its drafts refused. Reports on 4 bits range from no
// loss to next to no accepted drafts (GLM-5.2, github.com/anthony-chaudhary/fak/issues/4353, where
// 8 bits gave 39 to 59 %), and a head is only a block among dozens.
const mtpType = packed.Q8_0

// unreadType is the type of matrices that a runtime loads and never reads: a small one that every
// runtime knows.
const unreadType = packed.Q4_0

// idleLevels returns the one level of each matrix of [model.Config.Idle]: mtpType or unreadType, or
// dense if the source has it in no more bytes or its rows are not whole blocks.
func idleLevels(c model.Config, sizes *export.GGUFSizes) map[string]search.Choice {
	levels, head := map[string]search.Choice{}, c.MTP()
	for name := range c.Idle() {
		kind := unreadType
		if head[name] {
			kind = mtpType
		}
		levels[name] = search.Choice{Name: search.LevelDense, Bytes: sizes.Assigned(name)}
		if bytes, err := sizes.Unit(name, kind); err == nil && bytes < sizes.Assigned(name) {
			levels[name] = search.Choice{Name: kind.String(), Bytes: bytes}
		}
	}
	return levels
}

// MTP describes the matrices of a space that belong to heads for multi-token prediction of the
// model with configuration c, and have one level therefore.
func MTP(s *search.Space, c model.Config) Kept {
	head := c.MTP()
	return describe(s, func(u search.Unit, _ level.Level) bool { return head[u.Name] && len(u.Levels) == 1 })
}
