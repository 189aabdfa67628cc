package paretopress

import (
	"cmp"
	"context"
	"time"
)

// Estimate is what a job is expected to need on this machine. A value that is not known is 0.
type Estimate struct {
	// ID and Folder are the run's ID and directory.
	ID, Folder string
	// InitialFile is the time until the initial files are written, without the download.
	InitialFile time.Duration
	// Search, Refine and Evaluate are the durations of the later steps. The search often ends early.
	// They are 0 for a Quick job, and for a model that has not been downloaded.
	Search, Refine, Evaluate time.Duration
	// DownloadBytes is the size of the weights that still have to be downloaded.
	DownloadBytes int64
	// DiskBytes is the disk space for the initial files and intermediate results. MaxDiskBytes also
	// allows for the search and one round of refinement, once the model has been downloaded.
	DiskBytes, MaxDiskBytes int64
	// MemoryBytes is the memory that compression needs, without caches and the mapped model.
	MemoryBytes int64
	// Measured is true if the times come from timing one layer of the model, and false if they were
	// derived from its dimensions.
	Measured bool
}

// Forecast validates a job and estimates its time, memory and disk space, like the command
// "paretopress run --dry-run". It creates no run, and does not download the weights of a Hugging
// Face checkpoint.
//
// If the model already fits or the machine has too little room, Forecast returns the estimate
// together with the error that [Compress] would return.
func Forecast(ctx context.Context, job Job, o Options) (_ Estimate, err error) {
	defer classify(&err, job.fieldNames())
	rs, err := o.resolver(job.fieldNames())
	if err != nil {
		return Estimate{}, err
	}
	defer rs.CloseModels()
	p, _, err := plan(ctx, rs, job, o.Out, true)
	if err != nil {
		return Estimate{}, err
	}
	f, err := rs.Estimate(ctx, &p)
	f.Forecast = f.WithFiles()
	e := Estimate{
		ID: p.ID, Folder: p.Folder, InitialFile: f.Text + f.Levels, Measured: f.Measured,
		DownloadBytes: f.Download, DiskBytes: f.Disk, MaxDiskBytes: f.DiskMost, MemoryBytes: f.Shapes.Memory,
		Search: f.Search, Refine: f.Refine, Evaluate: f.HeldOut,
	}
	return e, cmp.Or(err, f.Unfit)
}
