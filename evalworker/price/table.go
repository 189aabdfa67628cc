package price

import (
	"maps"
	"math"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// Tabulate writes the table of costs that a search by gradients begins with, unless the folder has
// it. Before that it rules out the levels that the runtime cannot compute.
func Tabulate(h *host.Host, r *rundir.Run) (err error) {
	if err := ruleOut(h, r); err != nil {
		return err
	}
	if !r.Job.NeedsCosts() || r.Costs != nil {
		return nil
	}
	if r.Costs, err = Table(h, r); err != nil {
		return err
	}
	return durable.PublishJSON(r.Folder, jobdir.Costs, r.Costs)
}

// Table returns the prices of all levels of the run's space, from the measurements in its bank.
func Table(h *host.Host, r *rundir.Run) (*search.Table, error) {
	b, texts, err := Texts(h, r)
	if err != nil {
		return nil, err
	}
	whole, kept, err := r.Pinned()
	if err != nil {
		return nil, err
	}
	t, err := methodOf(r).table(whole, b, texts)
	if err != nil || kept == nil {
		return t, err
	}
	return t.Only(kept), nil
}

// ruleOut takes the levels out of the run's space that llama.cpp cannot compute on the inputs that
// calibration has seen. It fails if that leaves no mix of a size that the job asks for.
func ruleOut(h *host.Host, r *rundir.Run) error {
	if !r.NeedsPeaks() {
		return nil
	}
	b, err := h.Bank(r)
	if err != nil {
		return err
	}
	peaks := map[string]float64{}
	for block := 0; ; block++ {
		some, err := b.Peaks(block)
		if err != nil {
			return err
		}
		if some == nil {
			break
		}
		maps.Copy(peaks, some)
	}
	if block := b.Header().Rotation; block > 0 { // one large input becomes 32 of 1/√block its size
		for module := range peaks {
			peaks[module] *= max(1, 32/math.Sqrt(float64(block)))
		}
	}
	overflows, err := space.Overflows(r.Space, r.Levels, peaks)
	if err != nil || overflows == nil {
		return err
	}
	if err := r.RuleOut(overflows); err != nil {
		return err
	}
	for _, t := range r.Targets() {
		if err := r.Space.CheckTarget(t); err != nil {
			return fault.Job("%s; without those types: %w; ask for a larger size, or add smaller --types", space.OverflowNotes(overflows)[0], err)
		}
	}
	return durable.PublishJSON(r.Folder, jobdir.Overflows, overflows)
}
