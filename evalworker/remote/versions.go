package remote

import (
	"context"
	"fmt"
	"maps"

	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/refine"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/space"
	"github.com/paretopress/paretopress/workflows"
)

// versions says which ways of computing the results of a run come from. What differs would never be
// found by the machine that has the run folder, or not be comparable.
func versions() map[string]string {
	all := price.Versions()
	all["scores"], all["calibration"], all["importance"] = fmt.Sprint(rundir.NumericsVersion), inputs.CalibrationVersion, inputs.ImatrixVersion
	return all
}

// trialKey turns away workers that would refine a model without the trial on its first blocks.
const trialKey = "refine-trial"

// runVersions is versions for a run. A worker that does not know that levels can be ruled out would
// take the numbers of a candidate for other levels.
func runVersions(r *rundir.Run) map[string]string {
	all := versions()
	maps.Copy(all, price.VersionsFor(r))
	if r.Overflows != nil {
		all["overflows"] = "1"
	}
	if r.Job.Fold != "" {
		all["fold"] = "1"
	}
	if r.Job.Rotate {
		all["rotate"] = "1"
	}
	if r.Job.Refines() {
		all["refine"], all[trialKey] = refine.Version, "1"
	}
	if r.Prepared.Experts == builder.LateScalesVersion {
		all["experts"] = r.Prepared.Experts
	}
	if e := r.Prepared.Edition(); e >= level.ThirdEdition { // Earlier workers then say that their version differs.
		all["edition"] = fmt.Sprint(e)
	}
	return all
}

// unfit returns the error of a worker that cannot work on a run as others do. They take its place,
// however long that takes.
func unfit(format string, args ...any) error {
	return workflows.Stopped(fmt.Errorf("the worker on %s leaves this run to others: %s", machine.Name(), fmt.Sprintf(format, args...)))
}

// fits returns an error if this worker would compute something else than the others do for the run
// in a copied folder.
func (l *Link) fits(ctx context.Context, p parcel, r *rundir.Run) error {
	mine := runVersions(r)
	if p.Versions[trialKey] == "" { // The parcel may have been sent before an upgrade.
		delete(mine, trialKey)
	}
	if !maps.Equal(p.Versions, mine) {
		return unfit("its paretopress version differs from the one that started the run")
	}
	whole, _, err := r.Pinned()
	if err != nil {
		return err
	}
	_, levels := space.InBank(whole.Space, whole.Levels, r.Job)
	if r.Prepared.Bank != nil && level.VersionsIn(r.Prepared.Edition(), levels) != r.Prepared.Bank.Operators {
		return unfit("its paretopress has other versions of %s", r.Prepared.Bank.Operators)
	}
	if r.Prepared.Numerics != jobs.NumericsFast || r.Prepared.Evaluator != "" {
		return nil
	}
	return l.ClaimScores(ctx, r, kernel.Active())
}

// claimKind fails if another worker has already computed this with a different kernel or evaluator,
// since the results would not be comparable.
func (l *Link) claimKind(ctx context.Context, what, mine string) error {
	first, err := l.config.Store.Claim(ctx, "kinds/"+what, []byte(mine))
	if err == nil && string(first) != mine {
		err = unfit("results from %s cannot be compared with those from %s, with which the job began", mine, first)
	}
	return err
}

// ClaimScores fails if the run's first scores came from another kernel or evaluator than kind.
func (l *Link) ClaimScores(ctx context.Context, r *rundir.Run, kind string) error {
	return l.claimKind(ctx, durable.Digest([]byte(r.Prepared.Space), []byte(r.Prepared.Text), []byte(r.Prepared.ComputedBy())), kind)
}
