package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// update makes what the collection lacks, and returns the sizes that it has made.
func (p *publication) update(ctx context.Context) (made []string, err error) {
	ck, err := p.openBase(ctx)
	if err != nil {
		return nil, err
	}
	c := p.c
	targets, err := p.targets(ck, slices.Concat(p.wanted, c.Sizes()))
	if err != nil {
		return nil, err
	}
	// A second batch is needed if the first finds that a text has changed since the other files.
	for made = []string{}; ; {
		missing := c.Missing(p.wanted, p.search())
		if len(missing) == 0 && c.HasImportance() {
			break
		}
		if slices.ContainsFunc(missing, func(size string) bool { return slices.Contains(made, size) }) {
			return nil, errors.New("--text: the text changed while the files were being made: use a copy that does not change")
		}
		if err := p.makeBatch(ctx, missing, targets); err != nil {
			return nil, err
		}
		made = append(made, missing...)
	}
	if p.projector != nil {
		if err := c.AddProjector(p.projector); err != nil {
			return nil, err
		}
	}
	return made, p.updateOrigin(ctx)
}

// makeBatch makes sizes by one run, measures them and adds them to the collection, with the run's
// importance file.
func (p *publication) makeBatch(ctx context.Context, missing []string, targets map[string]int64) error {
	c := p.c
	batch := c.NextBatch(missing)
	if len(batch) == 0 { // only the importance file is missing, which any run has
		batch = c.Sizes()[:1]
	}
	var room int64
	for _, size := range batch {
		if slices.Contains(missing, size) {
			room += targets[size]
		}
	}
	if err := c.CheckRoom(room); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	if err := p.checkReplaced(missing...); err != nil {
		return err
	}
	p.sayOrigin()
	folder, err := p.runSizes(ctx, batch, targets)
	if err != nil {
		return err
	}
	result, err := front.Read(folder)
	if err != nil {
		return err
	}
	job, err := jobs.ReadRun(folder)
	if err != nil {
		return err
	}
	c.Batch, c.Texts = batch, durable.Digest([]byte(result.Text), []byte(result.HeldOutText), []byte(job.ImatrixDigest))[:16]
	w := p.Launcher.Workbench() // one for all sizes, which share the model and its predictions
	defer func() { _ = w.Close() }()
	if !c.HasImportance() {
		if err := p.addImportance(ctx, w, folder, job); err != nil {
			return err
		}
	}
	for _, size := range missing {
		err := p.addSize(ctx, w, folder, size, targets[size], func(f collection.File, file front.File, report payload.Reporter) error {
			return c.Add(f, filepath.Join(folder, file.Path), copying(ctx, report, "write"))
		})
		if err != nil {
			return fmt.Errorf("%s: %w", size, err)
		}
	}
	// The collection has the files now. The run can write its copies again from the bank.
	for _, f := range result.Files {
		if err := p.removeCopy(folder, f); err != nil {
			p.Say("warning %s", ui.OneLine(err))
		}
	}
	return nil
}

// removeCopy removes a run's own copy of a published model, unless another job needs it.
func (p *publication) removeCopy(run string, f front.File) error {
	needs, err := p.Launcher.Catalog.Needs()
	if err != nil {
		return err
	}
	path := filepath.Join(run, f.Path)
	if by := needs.Without(run).Of(path); len(by) > 0 {
		p.Say("note    %v", catalog.Kept{Path: path, Reason: by[0].String()})
		return nil
	}
	return durable.RemoveAll(path)
}

// checkReplaced returns an error if an unfinished job needs the collection's present file of a
// size.
func (p *publication) checkReplaced(sizes ...string) error {
	var paths []string
	for _, f := range p.c.Files {
		if slices.Contains(sizes, f.Size) {
			paths = append(paths, filepath.Join(p.c.Folder, f.Parts[0].Name))
		}
	}
	return p.Launcher.Catalog.CheckReplace("", paths...)
}

// inBytes returns a size as a run takes it.
func inBytes(bytes int64) string { return fmt.Sprintf("%dB", bytes) }

// runSizes starts or resumes the run for a batch of sizes, and returns its folder.
func (p *publication) runSizes(ctx context.Context, batch []string, targets map[string]int64) (folder string, err error) {
	defer func() {
		if small := (*fault.SettingError)(nil); errors.Is(err, search.ErrUnreachable) && errors.As(err, &small) {
			least := slices.MinFunc(batch, func(a, b string) int { return cmp.Compare(targets[a], targets[b]) })
			err = fault.BadSetting("sizes", "%s is too small for the allowed quantization types: leave it out, "+
				"or allow smaller --types if there are any (%s)", least, ui.OneLine(small.Err))
		}
	}()
	defer func() {
		if err == nil { // A later failure, such as that of an upload, is not this run's.
			p.Launcher.Catalog.Current = catalog.Location{}
		}
	}()
	var asked []string
	for _, size := range batch {
		asked = append(asked, inBytes(targets[size]))
	}
	slices.Sort(asked)
	quick := p.search() == ""
	r := resolve.RunRequest{Request: p.recipe, Size: strings.Join(slices.Compact(asked), ","), SizeKey: "sizes", Files: true, NoCheck: true}
	if p.Deployable != jobs.DeployableGGUF {
		r.Job.Deployable = p.Deployable
		r.Give("deployable")
	}
	if r.Job.Model, r.Resume = p.model, true; quick {
		r.Quick = &quick
	} else if r.Job.Budget == 0 && r.Job.Time > 0 { // or a run that stopped at its first files would keep its small one
		r.Job.Budget, r.Typed = jobs.NoBudget, append(slices.Clip(r.Typed), "budget")
		r.Give("budget")
	}
	run, _, err := p.Launcher.PlanOrHandOver(ctx, r, false)
	if err != nil {
		return "", err
	}
	return run.Folder, p.Launcher.CarryOut(ctx, run, launch.Order{Again: "repeat the same command to continue", KeepModels: true}, func(run resolve.RunPlan, _ *launch.Backend, _ time.Duration) error {
		result, err := p.Launcher.WithFiles(ctx, run.Folder)
		p.SayNotes(run, result)
		return err
	})
}

// addSize measures a run's file for a size of so many bytes on held-out text, and gives it to add.
// The run has checked that the file computes what its point does, so the point is scored, which
// needs no second model.
func (p *publication) addSize(ctx context.Context, w *evalworker.Workbench, folder, size string, bytes int64, add func(collection.File, front.File, payload.Reporter) error) error {
	result, err := front.Read(folder)
	if err != nil {
		return err
	}
	job, err := jobs.ReadRun(folder)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(result.Files, func(f front.File) bool { return f.Size == inBytes(bytes) })
	if at < 0 {
		return fmt.Errorf("the run in %s has no file of this size: leave it out of --sizes", folder)
	}
	file := result.Files[at]
	point, err := result.Lookup(file.ID)
	if err != nil {
		return err
	}
	in, err := score.OfRun(folder, file.ID, score.Input{MaxWindows: p.MaxWindows, Evaluator: job.Evaluator})
	if err != nil {
		return err
	}
	return p.Step(size, func(report payload.Reporter) error {
		var res score.Result
		err := p.Launcher.WithLevels(ctx, folder, file.ID, func() (err error) {
			res, err = w.ScoreModel(ctx, in, report.Noted("measure"))
			return err
		})
		if err != nil {
			return err
		}
		if res.KL == nil || res.PerToken == nil {
			return errors.New("the evaluator has not compared it with the original")
		}
		f := collection.File{Size: size, Bytes: point.Bytes, Bits: res.Bits, KL: *res.KL, SameTop: res.PerToken.SameTop, Tokens: res.Tokens, Window: in.SeqLen, Search: p.search(), Folded: catalog.Folded(folder)}
		return add(f, file, report)
	})
}

// copying returns a function that reports the progress of a copy, and ends it when ctx is done.
func copying(ctx context.Context, report payload.Reporter, note string) func(done, total int64) error {
	return func(done, total int64) error {
		report(payload.Progress{Done: done, Total: total, Unit: "bytes", Note: note})
		return ctx.Err()
	}
}

// checkAnswers checks the files that have not passed a check yet, if --check asks for it, and notes how
// they answer. The error names the first that fails.
func (p *publication) checkAnswers(ctx context.Context) (failed error) {
	var paths []string
	var files []*collection.File
	for i, f := range p.c.Files {
		if p.Check && f.Answers == "" {
			paths, files = append(paths, filepath.Join(p.c.Folder, f.Parts[0].Name)), append(files, &p.c.Files[i])
		}
	}
	if len(paths) == 0 {
		return nil
	}
	r, err := p.Resolver.Checker().CheckFiles(ctx, paths, filecheck.Options{Teacher: p.model, Context: filecheck.LongContext})
	if err != nil {
		return fmt.Errorf("--check: %w", err)
	}
	for i, f := range r.Files {
		if f.Passed {
			files[i].Answers = f.Summary()
		} else if failed == nil {
			failed = fmt.Errorf("--check: %s %s; paretopress check shows the prompts. Delete the file and leave its size out, or publish it without --check", f.Path, f.Verdict)
		}
	}
	return failed
}

// addImportance adds the importance file that a run was given, or one of what it has calibrated on.
func (p *publication) addImportance(ctx context.Context, w *evalworker.Workbench, folder string, job jobs.Run) error {
	path := job.Imatrix
	if path == "" {
		stage, discard, err := durable.Stage(folder)
		if err != nil {
			return err
		}
		defer discard()
		path = filepath.Join(stage, "imatrix.gguf")
		err = p.Step("imatrix", func(report payload.Reporter) error {
			_, err := w.Importance(ctx, score.ImportanceInput{Folder: folder, Out: path}, report)
			return err
		})
		if err != nil {
			return err
		}
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return p.c.AddImportance(data)
}
