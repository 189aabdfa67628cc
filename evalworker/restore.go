package evalworker

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/refine"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Restore builds again what the bank of a run lacks of a point, as it does once somebody has
// removed the bank, and refines it again if its refined levels are gone. name is one that
// [front.Front.Lookup] takes.
func (w *Workbench) Restore(ctx context.Context, folder, name string, report Reporter) error {
	p, err := score.FindPoint(folder, name)
	if err != nil {
		return err
	}
	if p.Refining == nil {
		return w.restoreLevels(ctx, p, report)
	}
	b, err := p.Bank(w.host)
	if err != nil {
		return err
	}
	for unit, l := range p.Run.Assignment(p.Refining.Candidate) {
		if !l.Calibrated() || b.Has(unit, l.Weights().String()) {
			continue
		}
		if err = w.restoreLevels(ctx, p, report); err == nil {
			_, err = refine.Do(ctx, w.host, p.Run, p.Number, 0, report)
		}
		break
	}
	return err
}

// restoreLevels is [Workbench.Restore] for the levels as the search had them.
func (w *Workbench) restoreLevels(ctx context.Context, p *score.Point, report Reporter) error {
	return w.buildConfig(ctx, p.Run, filepath.Join(p.Run.Folder, filepath.FromSlash(p.Config)), nil, report)
}

// RestoreConfig builds the levels of a configuration file that the bank of the run in folder lacks,
// from that run's model and calibration data. It leaves out levels that are not in the run's space.
func (w *Workbench) RestoreConfig(ctx context.Context, folder, config string, report Reporter) error {
	r, err := rundir.Open(folder)
	if err != nil {
		return err
	}
	own, err := r.Needed("", [2]int{})
	if err != nil {
		return err
	}
	foreign := func(module string, l level.Level) bool { return !slices.Contains(own[module], l.Weights()) }
	return w.buildConfig(ctx, r, config, foreign, report)
}

// buildConfig builds the missing levels of a configuration file. skip may be nil.
func (w *Workbench) buildConfig(ctx context.Context, r *rundir.Run, config string,
	skip func(module string, l level.Level) bool, report Reporter) error {
	b, err := w.host.Bank(r)
	if err != nil || b == nil {
		return err
	}
	s, err := w.host.Slot(ctx, r)
	if err != nil {
		return err
	}
	c := s.Config()
	levels, err := evaluator.ReadNames(config, c, b)
	w.host.Pool.Release(s)
	if err != nil {
		return err
	}
	need, blocks := map[string][]level.Level{}, map[int]bool{}
	for _, m := range c.Matrices() {
		l := levels[m.Name]
		if !l.Calibrated() || b.Has(m.Name, l.Weights().String()) || skip != nil && skip(m.Name, l) {
			continue
		}
		need[m.Name] = []level.Level{l.Weights()}
		if c.Inside(m) {
			blocks[m.Block] = true
		} else { // embeddings and head come after the last block
			blocks[c.Layers] = true
		}
	}
	if r.Job.Calibrate == jobs.CalibrateSequential { // through levels that all of them together decide
		if need, err = r.Needed("", [2]int{}); err != nil {
			return err
		}
		for block := range c.Layers {
			blocks[block] = true
		}
	}
	for _, some := range host.Ranges(slices.Sorted(maps.Keys(blocks)), 1) {
		if _, err := w.buildNeeded(ctx, r, need, payload.BuildLevelsInput{From: some[0], To: some[1]}, report); err != nil {
			return err
		}
	}
	return nil
}

// restoring does something with a point of a run, and again if the bank lacked levels of it.
func (w *Workbench) restoring(ctx context.Context, folder, name string, report Reporter, do func() error) error {
	err := do()
	if !errors.Is(err, evaluator.ErrNoLevel) {
		return err
	}
	if err := w.Restore(ctx, folder, name, report); err != nil {
		return err
	}
	return do()
}
