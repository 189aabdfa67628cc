package taskjob

import (
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/outfile"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Publish brings the job's directory up to date with the steps that are done. It moves new files
// into place, writes the result and removes what is no longer needed. No step may be running.
func (j *Job) Publish() (result taskfront.Result, err error) {
	var files []taskfront.File
	for _, stage := range j.Plan.stages() {
		if err := j.takeQuantized(stage.Name); err != nil {
			return result, err
		}
		if !j.has(inStage(stage.Name, scoresFile)) {
			continue
		}
		file, err := j.takeScored(stage.Name)
		if err != nil {
			return result, err
		}
		files = append(files, file)
	}
	if len(files) > 0 {
		result, err = j.writeResult(files)
	}
	if err == nil {
		j.clean(result)
	}
	return result, err
}

// takeQuantized moves a stage's file out of the directory of its run, if the run has written it.
func (j *Job) takeQuantized(stage string) error {
	dir := inStage(stage, runDir)
	run, err := jobs.ReadRun(j.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return j.move(path.Join(dir, run.Files()[0].Name), inStage(stage, quantizedFile))
}

// takeScored gives a stage's file its final name, and returns its scores.
func (j *Job) takeScored(stage string) (file taskfront.File, err error) {
	if err := durable.ReadJSON(j.path(inStage(stage, scoresFile)), &file); err != nil {
		return file, err
	}
	file.Name = j.Plan.Files[stage] // The scores may come from another machine.
	return file, j.move(inStage(stage, quantizedFile), file.Name)
}

// move renames a file if it exists.
func (j *Job) move(from, to string) error {
	if !j.has(from) {
		return nil
	}
	return durable.Rename(j.path(from), j.path(to))
}

func (j *Job) writeResult(files []taskfront.File) (taskfront.Result, error) {
	set, err := j.examples()
	if err != nil {
		return taskfront.Result{}, err
	}
	result := taskfront.New(j.Plan.Task, set, files, j.Next() != nil)
	if err := j.copySelected(result); err != nil {
		return result, err
	}
	return result, result.Write(j.Dir)
}

// copySelected gives the selected file a second name, which scripts can rely on.
func (j *Job) copySelected(result taskfront.Result) error {
	best, ok := result.Best()
	if !ok || !j.has(best.Name) { // The user may have moved an early file away.
		return nil
	}
	if err := outfile.Copy(j.path(best.Name), j.path(jobdir.Selected), ""); err != nil {
		return err
	}
	best.Name = jobdir.Selected
	return durable.Write(j.path(jobdir.Selected+".md"), result.Card(best))
}

// clean removes the files that no step needs any more. It ignores errors: Windows refuses to remove
// a file that another worker has open, and the next call tries again.
func (j *Job) clean(result taskfront.Result) {
	unused := []string{baseFile}
	for _, stage := range j.Plan.stages() {
		if !j.has(inStage(stage.Name, resultFile)) {
			continue
		}
		_ = durable.Sweep(j.path(inStage(stage.Name, "")), 0)
		unused = append(unused, inStage(stage.Name, jobdir.Checkpoint))
		at := slices.IndexFunc(result.Files, func(f taskfront.File) bool { return f.Name == j.Plan.Files[stage.Name] })
		if at >= 0 {
			unused = append(unused, inStage(stage.Name, runDir))
		}
		if stage.Bytes == 0 || at >= 0 && !result.Files[at].OnFront {
			unused = append(unused, inStage(stage.Name, modelFile))
		}
	}
	needed := j.neededModels()
	for _, name := range unused {
		if !needed[name] {
			_ = durable.RemoveAll(j.path(name))
		}
	}
}

// neededModels returns the models that unfinished stages may start from.
func (j *Job) neededModels() map[string]bool {
	needed := map[string]bool{}
	for _, stage := range j.Plan.stages() {
		if j.has(inStage(stage.Name, resultFile)) {
			continue
		}
		if start, err := j.startOf(stage); err == nil {
			needed[start] = true
			continue
		}
		for _, from := range stage.From { // The choice among them is still open.
			needed[inStage(from, modelFile)] = true
		}
	}
	return needed
}

// StepLeft returns the name of the first step that the job in a directory has not done, or "" if it
// has its final result.
func StepLeft(dir string) (string, error) {
	result, err := taskfront.Read(dir)
	if err == nil && !result.Partial {
		return "", nil
	}
	j, err := Open(dir)
	if err != nil {
		return "", err
	}
	if step := j.Next(); step != nil {
		return step.Name, nil
	}
	return payload.PhaseReport, nil
}
