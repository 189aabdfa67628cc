package host

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// RelayWorkers returns the number of workers that should calibrate some ranges of blocks as a
// pipeline, in which each block takes its hidden states from the one before. It returns 0 if there
// is only one worker, if no text has to be run, or if the hidden states cannot be passed on.
// The run must be calibrated by the engine, because llama.cpp cannot start at a later block.
func (h *Host) RelayWorkers(r *rundir.Run, ranges [][2]int) (int, error) {
	sequential := r.Job.Calibrate == jobs.CalibrateSequential
	if len(ranges) < 2 || sequential || r.Prepared.Imatrix != "" {
		return 0, nil
	}
	stored, err := h.hasInputs(r, ranges)
	if err != nil || stored {
		return 0, err
	}
	return h.Workers(r), nil
}

// SplitStored splits the ranges of several workers into single blocks if the bank has their Gram
// matrices, so that any number of workers stays busy. The head takes longest, so it comes first.
func (h *Host) SplitStored(r *rundir.Run, ranges [][2]int) ([][2]int, error) {
	if len(ranges) < 2 {
		return ranges, nil
	}
	stored, err := h.hasInputs(r, ranges)
	if err != nil || !stored {
		return ranges, err
	}
	var single [][2]int
	for _, some := range ranges {
		for block := some[0]; block < some[1]; block++ {
			single = append(single, [2]int{block, block + 1})
		}
	}
	slices.Reverse(single)
	return single, nil
}

// hasInputs reports whether a run can read the Gram matrices of all these blocks from its bank.
func (h *Host) hasInputs(r *rundir.Run, ranges [][2]int) (bool, error) {
	b, err := h.Bank(r)
	if err != nil || !r.Prepared.OnDemand() {
		return false, err
	}
	for _, some := range ranges {
		for block := some[0]; block < some[1]; block++ {
			if !b.HasInputs(block) {
				return false, nil
			}
		}
	}
	return true, nil
}
