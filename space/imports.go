package space

import (
	"cmp"
	"errors"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// importedLevels returns the levels of a job's imports by unit, in the order of the imports. Files
// often have the same tensor, which then counts once.
func importedLevels(ck *model.Checkpoint, job jobs.Run, sizes Sizes) (map[string][]search.Choice, error) {
	type matrix struct {
		unit, digest string
		bytes        int64
	}
	all, seen := map[string][]search.Choice{}, map[matrix]bool{}
	for _, ref := range job.Imports {
		units, err := listImport(ck, job.Bank, ref)
		if err != nil {
			return nil, fault.Setting("import", "%w", err)
		}
		for _, u := range units {
			for _, stored := range u.Levels {
				l, err := level.Parse(stored.Name)
				if err != nil {
					return nil, fault.Setting("import", "%w", err)
				}
				bytes, ok := l.Bytes(u.Rows, u.Cols), true
				if sizes.GGUF != nil {
					bytes, ok = sizes.bytesAt([]model.Module{{Name: u.Name}}, l)
				}
				if !ok {
					return nil, fault.Setting("import", "no GGUF file stores the level %v of %s; "+
						"--space %s searches without a file", l, u.Name, jobs.SpaceQuant)
				}
				if key := (matrix{u.Name, stored.Digest, bytes}); !seen[key] {
					seen[key] = true
					all[u.Name] = append(all[u.Name], search.Choice{Name: stored.Name, Bytes: bytes})
				}
			}
		}
	}
	return all, nil
}

// listImport returns the units of an import, which must be of the model.
func listImport(ck *model.Checkpoint, folder, ref string) (_ []bank.Unit, err error) {
	b, err := bank.OpenImport(folder, ref)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	digest, err := ck.Digest()
	if err == nil {
		err = b.Match(digest)
	}
	if err != nil {
		return nil, err
	}
	return b.List()
}

// addImports gives the matrices of a space their imported levels, beside or in place of the job's
// own. Only prices can tell levels of one size apart, since mutations go by sizes: other searches
// than the guided one keep the first imported level of each size.
func addImports(s *search.Space, job jobs.Run, sizes Sizes) {
	if len(job.Imports) == 0 {
		return
	}
	s.Loose = true
	for i := range s.Units {
		u := &s.Units[i]
		if _, idle := sizes.idle[u.Name]; idle {
			continue
		}
		own := u.Levels
		if job.ImportOnly {
			own = nil
		}
		if u.Levels = slices.Concat(sizes.imports[u.Name], own); len(u.Levels) == 0 {
			u.Levels = []search.Choice{{Name: search.LevelDense, Bytes: level.DenseBytes * u.Params}}
			if sizes.GGUF != nil {
				u.Levels[0].Bytes = sizes.GGUF.Assigned(u.Name)
			}
		}
		slices.SortStableFunc(u.Levels, func(a, b search.Choice) int { return cmp.Compare(b.Bytes, a.Bytes) })
		sameSize := func(a, b search.Choice) bool { return a.Bytes == b.Bytes }
		if distinct := slices.CompactFunc(slices.Clone(u.Levels), sameSize); job.Method != jobs.MethodGuided {
			u.Levels = distinct
		} else if len(distinct) < len(u.Levels) {
			s.Twins = true
		}
	}
}
