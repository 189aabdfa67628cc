package resolve

import (
	"cmp"
	"context"
	"os"
	"slices"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
)

// announce says what is to be known of a job on its model before any work, and what a run of a
// user's model will take, only to the first answer if it is quick. It fails if there is nothing to
// compress, unless it is forced to, or if a disk lacks room.
func (rs *Resolver) announce(ctx context.Context, p RunPlan) error {
	ck, err := rs.OpenAny(ctx, p.Job.Model)
	if err != nil {
		return err
	}
	if err := rs.CheckLlama(ctx, p.Job, ck); err != nil {
		return err
	}
	if p.Job.Memory != "" && p.Job.Context == "" {
		rs.Say("context planning for %d tokens; use --context to change the context length", p.Job.ContextTokens(ck.Config().MaxPositions))
	}
	if p.Searched.Plan != nil {
		rs.Say("method  %v", p.Searched.Plan)
	}
	rs.SayFitness(p.Job)
	rs.SayTask(p.Job.Task)
	on := CheckSizes(p.Job, ck, p.Searched.Space)
	for _, remark := range on.Remarks {
		rs.Say("%s", remark)
	}
	if on.Pointless != nil && !p.Force {
		return on.Pointless
	}
	if err := cmp.Or(checkDisk(p.Folder, on.Files), p.checkFileSize(on.Largest)); err != nil {
		return err
	}
	if other, _ := rs.Catalog.Writer(p.named); other != "" && catalog.Exists(p.named) { // only for a note
		rs.Say("note    this run replaces %s; the current file remains available in %s", p.named, other)
	}
	rs.SayTemplate(p.Job, ck)
	rs.SayImportance(p.Job, ck)
	if p.Job.Model == jobs.Builtin { // Its runs are too short to need a forecast.
		return nil
	}
	if rs.stored() != nil && rs.Site.Elsewhere() { // nobody knows how fast the workers are that there will be
		return nil
	}
	f, err := rs.Forecast(ctx, p)
	if err != nil {
		return err
	}
	if err := CheckDisks(p.Job.Bank, f.Disk, p.Folder, on.Files); err != nil {
		return err
	}
	rs.Say("expect  %s", ForecastText(f, p))
	if note := TextNote(f.Text); note != "" {
		rs.Say("note    %s", note)
	}
	if note := CheckNote(p, ck); note != "" {
		rs.Say("note    %s", note)
	}
	rs.Say("disk    %s", DiskText(f))
	if note := TimeNote(p.Job.Time, f); note != "" {
		rs.Say("note    %s", note)
	}
	return nil
}

// SayFitness says what the search goes by, where forecasts or the objectives suggest otherwise.
func (rs *Resolver) SayFitness(j jobs.Run) {
	if j.Measures() && j.Budget < jobs.NoBudget {
		rs.Say("fitness %s, measured on up to %d candidates; the time estimates do not include these measurements", j.Fitness, j.Budget/int64(j.SeqLen))
	}
	if j.FitnessCommand != "" && !j.BringsCommand() {
		rs.Say("note    candidates wait for a worker that was started with --allow-command '%s=COMMAND'", j.FitnessCommand)
	}
	for _, name := range []string{objective.NLL.Name, objective.Error.Name} {
		if j.Fitness == "" && slices.Contains(j.Objectives, name) {
			rs.Say("note    the search optimizes KL divergence and uses %s only to select among its results; "+
				"use --fitness %[1]s to optimize it directly", name)
		}
	}
}

// SayTask prints the warnings about a file of questions. name may be empty.
func (rs *Resolver) SayTask(name string) {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // A pipe can be read only once.
		return
	}
	data, err := os.ReadFile(name)
	if err != nil { // Whoever needs the questions reports it.
		return
	}
	for _, warning := range task.Warnings(name, data) {
		rs.Say("warning %s", warning)
	}
}

// SayTemplate warns of a chat template that fails, or that a download may have missed.
func (rs *Resolver) SayTemplate(job jobs.Run, ck *model.Checkpoint) {
	if len(ck.Glob("tokenizer.json")) > 0 && len(ck.Glob("tokenizer_config.json"))+len(ck.Glob("chat_template.*")) == 0 && job.Deployable != "" && job.Model != jobs.Builtin {
		rs.Say("note    the checkpoint has no tokenizer_config.json, so the output will have no chat template; " +
			"download that file if the model has one")
	}
	err := inputs.CheckTemplate(ck, job)
	switch {
	case err == nil:
	case job.WritesText():
		rs.Say("warning %s, so the generated calibration data will contain no conversations; provide your own with --text", ui.OneLine(err))
	default: // the conversations are joined without it
		rs.Say("warning %s", ui.OneLine(err))
	}
}

// SayImportance says which matrices of a model the importance file of a job does not know.
func (rs *Resolver) SayImportance(job jobs.Run, ck *model.Checkpoint) {
	lacks, err := inputs.WithoutImportance(ck, job)
	if err == nil && len(lacks) > 0 { // errors were found before
		rs.Say("note    the importance matrix %s has no entry for %d matrices, such as %s, "+
			"so all of their inputs are weighted equally", job.Imatrix, len(lacks), lacks[0])
	}
}
