package space

import (
	"fmt"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/sparseft"
)

// searchTarget returns the target of the search: the one that was asked for minus the bytes that
// healing will store beside the levels, so that healed points still meet it.
func searchTarget(s *search.Space, asked search.Target, beside int64) (search.Target, error) {
	if beside == 0 {
		return asked, nil
	}
	target := asked
	switch target.Kind {
	case search.TargetBits:
		target.Value -= 8 * float64(beside) / float64(s.Params())
	case search.TargetSize:
		target.Value -= float64(beside)
	}
	if target.Value <= 0 {
		return target, &fault.SettingError{Key: "target", Value: fmt.Sprint(asked),
			Err: fmt.Errorf("healing alone adds %d bytes beside the levels; a smaller --heal-density or --heal-rank reduces them", beside)}
	}
	return target, nil
}

// besideBytes returns the number of bytes that healing stores beside the levels of any candidate of
// a job, since quantized levels can only absorb changes to their scales. For a GGUF file it is the
// size of the adapter's file.
func besideBytes(ck *model.Checkpoint, job jobs.Run) (int64, error) {
	if job.Heal == "" || !job.Quantizes() || job.HealMethod == string(sparseft.Scales) {
		return 0, nil
	}
	c := ck.Config()
	o, n, err := deltaBytes(c, job)
	if err != nil || o.Method != sparseft.LoRA || job.Deployable != jobs.DeployableGGUF {
		return n, err
	}
	modules := c.TrainedModules(o.Method.Dense())
	perRank, largest := int64(0), 0
	for _, m := range modules {
		perRank += 4 * int64(m.Rows+m.Count*m.Cols)
		largest = max(largest, m.Rows, m.Count*m.Cols)
	}
	rank := int(n / perRank)
	numbers := make([]float32, rank*largest) // only their number matters
	var factors []model.Factors
	for _, m := range modules {
		factors = append(factors, model.Factors{Module: m.Name, Rows: m.Rows, Cols: m.Cols, Rank: rank, Scale: o.Alpha / float64(rank),
			A: numbers[:m.Count*rank*m.Cols], B: numbers[:m.Rows*rank]})
	}
	return export.GGUFAdapterBytes(ck, nil, factors, export.GGUFOptions{})
}

// deltaBytes returns the options of a job's healing, and the size of its delta for the dense model.
func deltaBytes(c model.Config, job jobs.Run) (o sparseft.Options, bytes int64, err error) {
	if o, err = job.Healing("", "").Options(job.ModelDigest, c.Parameters()); err != nil {
		return o, 0, err
	}
	var targets []sparseft.TargetModule
	for _, m := range c.TrainedModules(o.Method.Dense()) {
		targets = append(targets, sparseft.TargetModule{Name: m.Name, Rows: m.Rows, Cols: m.Cols, Experts: m.Count, Base: sparseft.Dense{}})
	}
	bytes, err = o.BytesOf(targets)
	return o, bytes, err
}
