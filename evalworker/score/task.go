package score

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"gonum.org/v1/gonum/floats"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Grade compares a model's answers with the right ones and with the dense model's.
func Grade(questions task.Task, answers, dense []int) *front.TaskScore {
	return &front.TaskScore{Questions: len(questions), Chance: questions.Chance(),
		Accuracy: meanOf(equal(answers, questions.Key())), Agreement: meanOf(equal(answers, dense))}
}

// MoreErrors returns the share of questions that a answers wrongly minus b's share, paired.
func MoreErrors(questions task.Task, a, b []int) objective.Mean {
	right := equal(b, questions.Key())
	floats.Sub(right, equal(a, questions.Key()))
	return meanOf(right)
}

// equal returns 1 for each question with equal answers and 0 for the others.
func equal(a, b []int) []float64 {
	out := make([]float64, len(a))
	for i := range a {
		if a[i] == b[i] {
			out[i] = 1
		}
	}
	return out
}

// meanOf returns the mean over questions.
func meanOf(marks []float64) objective.Mean {
	return objective.MeanOf(marks, slices.Repeat([]int{1}, len(marks)))
}

// answers returns the answers of each variant of a model to the questions, nil for a variant whose
// output is not finite. reading says how questions begin, as windows of a text do.
func answers(ctx context.Context, s *evaluator.Slot, questions task.Task, reading corpus.Reading, variants []model.Variant, report payload.Reporter) ([][]int, error) {
	encode, err := reading.Encoder(s.Checkpoint)
	if err != nil {
		return nil, err
	}
	tokens := questions.Encode(encode, s.Config().MaxPositions)
	progress := payload.Progress{Total: int64(len(variants) * len(tokens.Windows)), Unit: "choices"}
	outcomes, err := s.ScoreContinuations(ctx, tokens.Windows, tokens.Starts, variants, report.Count(progress))
	if err != nil {
		return nil, err
	}
	given := make([][]int, len(variants))
	for i, o := range outcomes {
		if o.Err != nil {
			continue
		}
		nll := make([]float64, len(o.Windows))
		for j, w := range o.Windows {
			nll[j] = w.NLL
		}
		given[i] = questions.Answers(nll)
	}
	return given, nil
}

// AnswerTask stores a model's answers to the questions of the job's task, unless there is no task
// or the answers exist. score is the digest of the model's score on held-out text.
func AnswerTask(ctx context.Context, r *rundir.Run, s *evaluator.Slot, score string, c model.Variant, report payload.Reporter) error {
	if r.Prepared.Task == "" || r.ReadAnswers(score) != nil {
		return nil
	}
	questions, err := questionsToAsk(r, rundir.PartHeldOut)
	if err != nil {
		return err
	}
	given, err := answers(ctx, s, questions, r.Prepared.Reading, []model.Variant{c}, report)
	if err != nil {
		return err
	}
	return r.WriteAnswers(score, given[0])
}

// questionsToAsk is [Questions] for new answers, which must have the same prompts as stored ones.
func questionsToAsk(r *rundir.Run, part string) (task.Task, error) {
	if err := r.Prepared.CheckPrompts(r.Folder); err != nil {
		return nil, err
	}
	return Questions(r, part)
}

// Questions returns the questions of a run's task for a part. A search that goes by the task has the
// first, third and so on, and the others are held out. In other runs all are held out.
func Questions(r *rundir.Run, part string) (task.Task, error) {
	all, _, err := task.Read(filepath.Join(r.Folder, jobdir.Task))
	if err != nil || r.Job.Fitness != objective.Error.Name {
		return all, err
	}
	if len(all) < 2 {
		return nil, fault.Job("--task: at least two questions are needed, one for the search and one to hold out")
	}
	var half task.Task
	for i, q := range all {
		if (i%2 == 0) == (part == rundir.PartSearch) {
			half = append(half, q)
		}
	}
	return half, nil
}

// ErrNotFinite is the error of a model that gives no answers.
var ErrNotFinite = errors.New("its output on the questions is not finite")

// SearchError returns the share of the search's questions that a model answers wrongly.
func SearchError(ctx context.Context, r *rundir.Run, s *evaluator.Slot, c model.Variant, report payload.Reporter) (objective.Numbers, error) {
	questions, err := questionsToAsk(r, rundir.PartSearch)
	if err != nil {
		return nil, err
	}
	given, err := answers(ctx, s, questions, r.Prepared.Reading, []model.Variant{c}, report)
	if err != nil {
		return nil, err
	}
	if given[0] == nil {
		return nil, ErrNotFinite
	}
	return objective.Numbers{objective.Error.Name: 1 - meanOf(equal(given[0], questions.Key())).Value}, nil
}
