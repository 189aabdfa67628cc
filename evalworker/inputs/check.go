package inputs

import (
	"context"
	"errors"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/selftext"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// Check validates a job against its model and text, without a run folder. It returns the errors
// that the step Prepare would find, except errors in weights and banks. It downloads
// the model from the Hugging Face hub with h if necessary.
func Check(ctx context.Context, job jobs.Run, h *hub.Client) error {
	path, err := evaluator.Locate(ctx, job.Model, h, nil)
	if err != nil {
		return err
	}
	ck, err := model.OpenAny(path)
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	defer func() { _ = ck.Close() }()
	_, err = CheckOn(ck, job)
	return err
}

// CheckOn is [Check] for a model that is open. It returns the space that the job searches.
func CheckOn(ck *model.Checkpoint, job jobs.Run) (*search.Space, error) {
	s, err := Search(ck, job)
	return s.Space, err
}

// Searched is what [space.Of] returns for a job.
type Searched struct {
	*search.Space
	Target search.Target
	Plan   *search.Plan // nil unless the search is evolutionary
}

// Search is [CheckOn] with the target too, so that a forecast need not build the space again.
func Search(ck *model.Checkpoint, job jobs.Run) (out Searched, err error) {
	c := ck.Config()
	if c.Listed() && job.Runtime().Format == "hf" {
		return out, fault.Job("--deployable %s: %s can only be exported as GGUF: use --deployable gguf", job.Deployable, c.Family())
	}
	if job.Heal != "" {
		if !evaluator.InEngine(c) || job.Evaluator == jobs.EvaluatorLlama {
			return out, fault.Job("--heal: fine-tuning needs gradients, which llama.cpp does not give")
		}
		if err := training.Validate(job.Healing("", "")); err != nil {
			return out, healingError(err)
		}
		if job.Runtime().Format == "hf" && job.HealMethod == "lora" {
			if err := training.CheckQuantizedPEFT(c); err != nil {
				return out, fault.Job("--heal-method lora: %w: use --heal-method scales or --deployable gguf", err)
			}
		}
	}
	if job.Task != "" {
		if _, _, err := task.Read(job.Task); err != nil {
			return out, err
		}
	}
	if _, err := WithoutImportance(ck, job); err != nil {
		return out, err
	}
	var split corpus.Split
	if job = WithGeneral(job); job.WritesText() { // it will be long enough
		split.Search.Numbers = make([]int, max(1, TextOptions(job).Texts/4))
	} else if split, _, _, err = corpus.ForRun(ck, job); err != nil {
		return out, err
	}
	s, target, err := space.Of(ck, job)
	if err != nil {
		return out, err
	}
	if err := space.CheckTypes(s, job); err != nil {
		return out, fault.Mark(fault.ErrJob, err)
	}
	if err := space.CheckHealing(s, target, c, job); err != nil {
		return out, fault.Mark(fault.ErrJob, healingError(err))
	}
	if len(job.Files()) > 0 && job.Deployable != jobs.DeployableGGUF { // The space has checked a GGUF file.
		if _, err := export.FolderFiles(ck, job.Deployable == jobs.DeployableMLX); err != nil {
			return out, fault.Mark(fault.ErrJob, fault.Setting("deployable", "%w", err))
		}
	}
	if job.Memory != "" {
		if err := price.CheckSplit(ck, s, job); err != nil {
			return out, fault.Mark(fault.ErrJob, err)
		}
	}
	r, err := rundir.New("", job, s)
	if err != nil {
		return out, err
	}
	r.Prepared = rundir.Prepared{SeqLen: job.SeqLen, Search: split.Search.Numbers}
	if err = r.CheckSearch(); err == nil {
		err = checkSpeed(r, c)
	}
	if out = (Searched{Space: s, Target: target}); err == nil {
		out.Plan, err = r.Plan()
	}
	return out, fault.Mark(fault.ErrJob, err)
}

// CheckTemplate returns the error with which a model's chat template fails on the conversations of
// a job. A model that is to write the text itself then writes documents only; conversations of a
// text are joined without the template.
func CheckTemplate(ck *model.Checkpoint, job jobs.Run) error {
	if job = WithGeneral(job); job.Text == jobs.GeneralText {
		return nil
	}
	if !job.WritesText() {
		err, heldOut := CheckConversations(ck, job.Text), CheckConversations(ck, job.HeldOutText)
		if err != nil && heldOut != nil && err.Error() == heldOut.Error() {
			return err
		}
		return errors.Join(err, heldOut)
	}
	v, err := ck.Vocabulary()
	if err != nil {
		return err
	}
	return selftext.CheckTemplate(v)
}

// CheckConversations returns an error that says why conversations of a text are joined without the
// model's chat template by [score.Tokens] and runs: that refuses one, or there is none. It is nil
// if name is empty or the text has no such conversation.
func CheckConversations(ck *model.Checkpoint, name string) error {
	if name == "" {
		return nil
	}
	text, err := corpus.ReadFirst(name, 1)
	if err != nil {
		return err
	}
	return text.CheckTemplate(ck)
}

// healingError names the flag of a run that an error of its healing is about.
func healingError(err error) error {
	if strings.HasPrefix(err.Error(), "--heal") {
		return err
	}
	for _, flag := range []string{"method", "density", "rank", "learning-rate", "steps"} {
		if about, ok := strings.CutPrefix(err.Error(), "--"+flag); ok && strings.IndexAny(about, ": ") == 0 {
			return fault.Job("--heal-%s%s", flag, about)
		}
	}
	return fault.Job("--heal: %w", err)
}
