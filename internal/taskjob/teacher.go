package taskjob

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/answers"
	"github.com/paretopress/paretopress/internal/chat"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/taskmodel"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (j *Job) teacherStep() Step {
	p := &j.Plan
	step := Step{
		Name: "teacher", Does: fmt.Sprintf("let the teacher answer %d prompts", p.Unanswered),
		Takes: p.duration(p.TeacherWork), doneBy: []string{labelledFile},
	}
	for from := 0; from < p.Unanswered; from += p.Chunk {
		to := min(from+p.Chunk, p.Unanswered)
		out := fmt.Sprintf("%s/teacher/%07d.json", jobdir.Inputs, from)
		step.Parts = append(step.Parts, Part{
			Name: fmt.Sprintf("answer prompts %d-%d", from+1, to), Outputs: []string{out}, Teacher: true,
			inputs: func() ([]string, error) { return []string{examplesFile}, nil },
			run: func(ctx context.Context, o evaluator.Options, report payload.Reporter) error {
				return j.label(ctx, from, to, out, answers.Options{Evaluator: o, Report: report})
			},
		})
	}
	return step
}

// label lets the teacher answer the prompts [from,to), and writes its answers to out.
func (j *Job) label(ctx context.Context, from, to int, out string, o answers.Options) error {
	set, err := examples.Load(j.path(examplesFile))
	if err != nil {
		return err
	}
	ck, err := j.openModel(ctx, j.Settings.Teacher, j.Settings.TeacherDigest, o.Evaluator)
	if err != nil {
		return err
	}
	defer func() { _ = ck.Close() }() // It is only read.
	labels, err := answers.Label(ctx, ck, set.Unanswered()[from:to], o)
	if err != nil {
		return err
	}
	return j.writeJSON(out, labels)
}

// gatherAnswers joins the teacher's answers with the examples, for the job and for the user.
func (j *Job) gatherAnswers() error {
	if !j.Plan.Provisional {
		return nil
	}
	var all []string
	for _, part := range j.teacherStep().Parts {
		var labels answers.Labels
		if err := durable.ReadJSON(j.path(part.Outputs[0]), &labels); err != nil {
			return err
		}
		all = append(all, labels.Answers...)
	}
	set, err := examples.Load(j.path(examplesFile))
	if err != nil {
		return err
	}
	set, err = set.WithAnswers(all)
	if err != nil {
		return err
	}
	if !j.has(jobdir.TeacherAnswers) { // The user may have corrected those of an earlier attempt.
		if err := durable.Write(j.path(jobdir.TeacherAnswers), conversations(set)); err != nil {
			return err
		}
	}
	return set.Save(j.path(labelledFile))
}

// AnswersEdited reports whether the directory has a file of the teacher's answers that differs from
// what its job wrote, or that the job can no longer vouch for.
func AnswersEdited(dir string) bool {
	j := &Job{Dir: dir}
	data, err := os.ReadFile(j.path(jobdir.TeacherAnswers))
	if err != nil {
		return false
	}
	set, err := examples.Load(j.path(labelledFile))
	return err != nil || !bytes.Equal(data, conversations(set))
}

// conversations returns the examples as JSON lines that [examples.Read] accepts.
func conversations(set *examples.Set) (lines []byte) {
	for _, e := range set.All() {
		var line struct {
			Messages      []chat.Message  `json:"messages"`
			Tools         json.RawMessage `json:"tools,omitempty"`
			ModelLabelled bool            `json:"model_labelled,omitempty"`
		}
		if set.System != "" {
			line.Messages = []chat.Message{{Role: "system", Content: set.System}}
		}
		line.Messages = slices.Concat(line.Messages, e.Messages, []chat.Message{{Role: "assistant", Content: e.Answer}})
		line.Tools, line.ModelLabelled = json.RawMessage(cmp.Or(e.Messages[0].Tools, set.Tools)), e.ModelLabelled
		lines = append(lines, durable.EncodeJSON(line)...)
	}
	return lines
}

// completePlan replaces a provisional plan, now that the answers are known.
func (j *Job) completePlan(c model.Config, base taskmodel.Summary, set *examples.Set) error {
	p := &j.Plan
	if !p.Provisional {
		return nil
	}
	p.Provisional = false
	p.describe(c, base, set)
	err := p.planStages(c)
	// Long answers may need more work than was planned, and a late result is better than none.
	for _, work := range workGrid() {
		if err != nil && work*TFLOP > p.Goal.Work {
			p.Goal.Work = work * TFLOP
			err = p.planStages(c)
		}
	}
	if err == nil {
		err = durable.Free(j.Dir, nil, p.products()...)
	}
	if err != nil {
		return fault.Job("%w; a new job can reuse the teacher's answers with --examples %s", err, j.path(jobdir.TeacherAnswers))
	}
	return j.writeJSON(jobdir.Plan, p)
}
