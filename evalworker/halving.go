package evalworker

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
)

// halve chooses by successive halving among the mixes that did not fail, as far as they have been
// compared. It returns those that are left, best first, and the number of steps after which they
// are compared next, or 0 if there is one left.
func halve(r *rundir.Run, mixes []front.Compressed, failed []string) (left []front.Compressed, compare int, err error) {
	left = slices.DeleteFunc(slices.Clone(mixes), func(c front.Compressed) bool { return slices.Contains(failed, c.ID) })
	for _, steps := range r.Job.HealComparisons() {
		if len(left) < 2 {
			break
		}
		kl := map[string]float64{}
		for _, m := range left {
			h, err := r.ReadHealed(m.ID, steps)
			if errors.Is(err, fs.ErrNotExist) {
				return left, steps, nil
			}
			if err != nil {
				return nil, 0, err
			}
			s, ok, err := r.ReadScore(h.Score)
			if err != nil {
				return nil, 0, err
			}
			if !ok {
				return nil, 0, fmt.Errorf("evalworker: configuration %s has no score after %d steps of healing", m.ID, steps)
			}
			kl[m.ID] = s.Means().KL.Value
		}
		slices.SortStableFunc(left, func(a, b front.Compressed) int { return cmp.Compare(kl[a.ID], kl[b.ID]) })
		left = left[:(len(left)+1)/2]
	}
	return left, 0, nil
}

// removeLosers removes the results of healing mixes other than the chosen one, or all if chosen is
// empty. There are such results if the run was stopped or had ended before.
func removeLosers(r *rundir.Run, mixes []front.Compressed, chosen string) error {
	for _, m := range mixes {
		if m.ID == chosen {
			continue
		}
		if err := durable.Remove(r.HealedName(m.ID, 0)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("evalworker: %w", err)
		}
	}
	return nil
}
