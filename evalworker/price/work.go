package price

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/model"
)

// work is what pricing a run still takes.
type work struct {
	Gradients int   // windows to run forward and back
	Scores    int   // levels of sub-blocks to score one by one on a window
	Tokens    int   // to run through the whole model, if there are no gradients
	Bytes     int64 // to store
}

// WorkLeft returns the work for the costs that the run's bank lacks. samples has the rows that they
// are measured on; nil means all rows.
func WorkLeft(h *host.Host, r *rundir.Run, ck *model.Checkpoint, samples *Sampler) (left work, err error) {
	costs, err := Missing(h, r)
	if err != nil || len(costs) == 0 {
		return left, err
	}
	_, texts, err := Texts(h, r)
	if err != nil {
		return left, err
	}
	if m := methodOf(r); !m.gradients {
		passes := groupMeasurements(samples.members(ck.Config()))
		if bySingles(r) {
			passes = int(measurements(r, m.levels(r)))
		}
		passes++ // for the original model
		left.Tokens = passes * len(slices.Concat(m.scoredWindows(texts[0])...))
		return left, nil
	}
	windows, batches := 0, 0
	for _, some := range costs {
		for _, text := range texts[some[0]:some[1]] {
			windows += text.Len()
			batches++
		}
	}
	left.Gradients += windows
	segments := int64(windows * evaluator.Segments(r.Prepared.SeqLen))
	for unit, levels := range methodOf(r).levels(r) {
		if !isModule(unit) {
			left.Scores += batches * len(levels)
			continue
		}
		numbers := segments * int64(len(levels))
		if samples != nil {
			dense, err := model.Dense(ck, unit)
			if err != nil {
				return left, err
			}
			if sample := samples.rows(dense, unit); !sample.together {
				numbers *= int64(len(sample.rows))
			}
		}
		left.Bytes += numbers * 4 * 4 / 3 // in base64
	}
	return left, nil
}
