package inputs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/imatrix"
)

// ImatrixVersion identifies what levels are built from if an importance file takes the place of
// calibration.
const ImatrixVersion = "imatrix/1"

// ReadImatrix returns the content of the importance file of a job, nil if it names none. A run
// that has begun has a copy in its folder, in case the file is gone.
func ReadImatrix(job jobs.Run, folder string) (data []byte, err error) {
	files, err := ReadFiles(jobs.Run{Imatrix: job.Imatrix, ImatrixDigest: job.ImatrixDigest}, folder)
	return files[jobdir.Imatrix], err
}

// parseImatrix reads the mean squares of each module's inputs from an importance file, with one
// list for each matrix of a stack. An expert that the file's text did not reach gets the mean of
// the other experts. lacks lists the tensors in blocks that the file does not cover. As in
// llama-quantize, they are rounded as if all inputs were alike, and so is the head, which few files
// cover.
func parseImatrix(name string, data []byte, c model.Config) (squares map[string][][]float64, lacks []string, err error) {
	f, err := imatrix.Parse(data)
	if err != nil {
		return nil, nil, fault.Job("--imatrix: %s: %w", name, err)
	}
	if at := slices.IndexFunc(f.Entries, func(e imatrix.Entry) bool { return len(e.Counts) > 1 && strings.Contains(e.Tensor, "_exps.") }); at >= 0 && c.Experts.Count == 0 {
		return nil, nil, fault.Job("--imatrix: %s does not belong to this model, which has no experts: it has %s", name, f.Entries[at].Tensor)
	}
	squares = map[string][][]float64{}
	known, idle := 0, c.Idle()
	for _, m := range c.Matrices() {
		if m.Block < 0 { // looked up: it has no inputs
			continue
		}
		all, err := f.MeanSquares(m.Tensor, m.Count, m.Cols)
		if err != nil {
			return nil, nil, fault.Job("--imatrix: %s does not belong to this model: %w", name, err)
		}
		mean := builder.MeanInputs(all)
		if mean == nil && c.Inside(m) && !idle[m.Name] {
			lacks = append(lacks, m.Tensor)
		}
		if mean == nil {
			squares[m.Name] = [][]float64{slices.Repeat([]float64{1}, m.Cols)}
			continue
		}
		known++
		for i := range all {
			if all[i] == nil {
				all[i] = mean
			}
		}
		squares[m.Name] = all
	}
	if known == 0 || len(lacks) > known { // names and widths of some matrices may agree by chance
		return nil, nil, fault.Job("--imatrix: %s does not belong to this model: it has no entry for %s and %d others", name, lacks[0], len(lacks)-1)
	}
	return squares, lacks, nil
}

// WithoutImportance returns the tensors of a model that the importance file of a job does not know,
// by their names in GGUF files. Those outside the blocks do not count.
func WithoutImportance(ck *model.Checkpoint, job jobs.Run) ([]string, error) {
	data, err := ReadImatrix(job, "")
	if err != nil || data == nil {
		return nil, err
	}
	_, lacks, err := parseImatrix(job.Imatrix, data, ck.Config())
	return lacks, err
}

// ImatrixSquares returns what the run's copy of its importance file gives; see [parseImatrix].
func ImatrixSquares(r *rundir.Run, c model.Config) (map[string][][]float64, error) {
	name := filepath.Join(r.Folder, jobdir.Imatrix)
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("evalworker: %w", err)
	}
	if durable.Digest(data) != r.Prepared.Imatrix {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s is not the importance matrix that the run began with", name))
	}
	squares, _, err := parseImatrix(name, data, c)
	return squares, err
}
