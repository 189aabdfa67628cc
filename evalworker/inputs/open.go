package inputs

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Opened is a job whose model and text are open.
type Opened struct {
	Job           jobs.Run
	Slot          *evaluator.Slot // to be released
	by            string          // what computes in its place; empty: nothing else
	Split         corpus.Split
	Text, HeldOut corpus.Source
	domains       []corpus.Domain   // of a text that was deleted; see recall
	Files         map[string][]byte // see [ReadFiles]
	Imatrix       []byte            // the importance file among them; nil: none
	Searched      Searched          // if the job has been checked already; zero: [Opened.Plan] builds the space
}

// Open reads the job of a folder and opens its model and text, which the model writes now if the
// job names none.
func Open(ctx context.Context, h *host.Host, folder string, report payload.Reporter) (o Opened, err error) {
	job, err := jobs.ReadRun(folder)
	if err != nil {
		return o, err
	}
	report(payload.Progress{Total: 1, Unit: "files", Note: "opening " + job.Model})
	if _, err := h.Pool.Locate(ctx, job.Model, fetching(report)); err != nil {
		return o, err
	}
	o.Job = job
	key := evaluator.Key{Ref: job.Model, Digest: job.ModelDigest, Numerics: evaluator.MustParseNumerics(job.Numerics), Evaluator: job.Evaluator,
		Teacher: job.Teacher, TeacherDigest: job.TeacherDigest}
	before, err := rundir.ReadPrepared(folder)
	if err != nil {
		return o, err
	}
	if before != nil {
		if err := before.CheckPrompts(folder); err != nil {
			return o, err
		}
	}
	if before != nil && before.Evaluator != "" { // the engine may have learnt the model since
		key.Evaluator = llama.Name
	}
	if h.Peers != nil && key.Evaluator == llama.Name { // which the workers have; this machine need not
		o.by, key.Evaluator = host.AnyLlama, ""
	}
	if o.Slot, err = acquireAsBegun(ctx, h, key, before); err != nil {
		return o, err
	}
	if h.Peers != nil && o.Slot.Computes() != "" {
		o.by = host.AnyLlama
	}
	defer func() {
		if err != nil {
			h.Pool.Release(o.Slot)
		}
	}()
	if err := o.Slot.Checkpoint.Check(); err != nil {
		return o, err
	}
	if job.Text == filepath.Join(folder, jobdir.Text) {
		if err := giveText(ctx, o.Slot, job, report); err != nil {
			return o, err
		}
	}
	if o.Files, err = ReadFiles(job, folder); err != nil {
		return o, err
	}
	o.Imatrix = o.Files[jobdir.Imatrix]
	report(payload.Progress{Total: 1, Unit: "files", Note: "reading text"})
	reading := corpus.Latest
	if before != nil { // a run reads its texts in the way in which it began
		reading = before.Reading
	}
	o.Split, o.Text, o.HeldOut, err = reading.ForRun(o.Slot.Checkpoint, job)
	if errors.Is(err, fs.ErrNotExist) && before != nil && o.recall(folder, *before) == nil {
		err = nil
	}
	return o, err
}

// acquireAsBegun loads the models of a run as it read them when it began. If the files hold other
// models now, it loads those, so that [rundir.Run.Pin] names what has changed.
func acquireAsBegun(ctx context.Context, h *host.Host, key evaluator.Key, before *rundir.Prepared) (*evaluator.Slot, error) {
	if before != nil {
		pinned := key
		pinned.Digest, pinned.TeacherDigest = cmp.Or(key.Digest, before.Model), cmp.Or(key.TeacherDigest, before.Teacher)
		if s, err := h.Acquire(ctx, pinned); !errors.Is(err, fault.ErrChanged) {
			return s, err
		}
	}
	return h.Acquire(ctx, key)
}

// recall takes the windows of the text from the folder of a run that has begun, which needs the
// text no more: it may have been deleted since.
func (o *Opened) recall(folder string, before rundir.Prepared) (err error) {
	r := &rundir.Run{Folder: folder, Job: o.Job, Prepared: before}
	for name, part := range map[string]*corpus.Windows{rundir.PartCalibration: &o.Split.Calibration, rundir.PartSearch: &o.Split.Search, rundir.PartHeldOut: &o.Split.HeldOut} {
		if *part, err = r.Windows(name); err != nil {
			return err
		}
	}
	o.Text.Digest, o.HeldOut.Digest, o.domains = r.Prepared.Text, r.Prepared.HeldOutText, r.Prepared.Domains
	o.Text.Reading = r.Prepared.Reading
	return nil
}

// fetching returns a function that reports the progress of a download.
func fetching(report payload.Reporter) func(hub.Progress) {
	return func(p hub.Progress) {
		note := "fetching " + p.File
		if p.Note != "" {
			note = p.Note
		}
		report(payload.Progress{Done: p.Done, Total: p.Total, Unit: "bytes", Note: note})
	}
}
