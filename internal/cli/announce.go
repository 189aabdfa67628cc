package cli

import (
	"context"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// announce says what is to be known of a job on its model before any work, and what a run of a
// user's model will take, only to the first answer if it is quick. It fails if there is nothing to
// compress, unless it is forced to, or if a disk lacks room.
func (s *session) announce(ctx context.Context, p plan, force bool) error {
	ck, err := s.openAny(ctx, p.job.Model)
	if err != nil {
		return err
	}
	if err := s.checkLlama(ck); err != nil {
		return err
	}
	if p.job.Memory != "" && p.job.Context == "" {
		s.say("context %d tokens; --context gives another", p.job.ContextTokens(ck.Config().MaxPositions))
	}
	on := checkSizes(p.job, ck, p.space)
	for _, remark := range on.remarks {
		s.say("%s", remark)
	}
	if !force {
		err = on.pointless
	}
	if err == nil {
		err = checkDisk(p.folder, on.files)
	}
	if err == nil {
		s.sayTemplate(p.job, ck)
		s.sayImportance(p.job, ck)
	}
	if err != nil {
		return err
	}
	if p.job.Model == jobs.Builtin { // a run of which takes a minute or two
		return nil
	}
	if !evaluator.InEngine(ck.Config()) { // which would take minutes to time
		s.say("expect  a file with the mix that prices pick, then how close it is to the original; steps to a better mix need gradients, which llama.cpp does not give")
		return nil
	}
	if s.remote != nil && s.external() { // nobody knows how fast the workers are that there will be
		return nil
	}
	f, err := s.forecast(ctx, p.job)
	if err != nil {
		return err
	}
	if err := checkDisks(p.job.Bank, f.Disk, p.folder, on.files); err != nil {
		return err
	}
	s.say("expect  %s", forecastText(f, p.quick))
	if note := textNote(f.Text); note != "" {
		s.say("note    %s", note)
	}
	s.say("disk    %s", diskText(f))
	if note := timeNote(p.job.Time, f); note != "" {
		s.say("note    %s", note)
	}
	return nil
}

// sayTemplate warns of a chat template that fails, or that a download may have missed.
func (s *session) sayTemplate(job jobs.Run, ck *model.Checkpoint) {
	if len(ck.Glob("tokenizer.json")) > 0 && len(ck.Glob("tokenizer_config.json"))+len(ck.Glob("chat_template.*")) == 0 && job.Deployable != "" && job.Model != jobs.Builtin {
		s.say("note    the folder has no tokenizer_config.json, so the file gets no chat template: download it, if the model has one")
	}
	err := inputs.CheckTemplate(ck, job)
	switch {
	case err == nil:
	case job.WritesText():
		s.say("warning %s, so the model will write a text without conversations; give one with --text", oneLine(err))
	default:
		s.sayRefused(err)
	}
}

// sayRefused warns of conversations that are joined without a chat template.
func (s *session) sayRefused(err error) { s.say("warning %s", oneLine(err)) }
