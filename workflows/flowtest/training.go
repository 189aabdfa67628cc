package flowtest

import (
	"context"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Sizes of the fake training, which has a checkpoint after every step.
const (
	TrainSteps  = 10
	TrainStop   = 4   // steps of an activity
	TrainTokens = 100 // of a step
)

// Trained returns the step of a training folder's checkpoint.
func (a *Activities) Trained(folder string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.trains[folder]
}

// trained records a step of a training.
func (a *Activities) trained(folder string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.trains == nil {
		a.trains = map[string]int{}
	}
	a.trains[folder]++
}

// PrepareFinetune pretends to look at the folder.
func (a *Activities) PrepareFinetune(ctx context.Context, in payload.PrepareFinetuneInput) (payload.PrepareFinetuneResult, error) {
	err := a.enter(ctx, workflows.ActivityPrepareFinetune, in)
	out := payload.PrepareFinetuneResult{
		ModelDigest: "m0", Model: "pretended", Trainable: 1000, Targets: 7, Examples: 30, Step: a.Trained(in.Folder),
		Before: payload.HeldOutLoss{NLL: 3, NLLError: 0.1, KL: 0.5, KLError: 0.02, Windows: 10}, Bytes: 8e6,
	}
	for at := TrainStop; at < TrainSteps; at += TrainStop {
		out.Stops = append(out.Stops, at)
	}
	out.Stops = append(out.Stops, TrainSteps)
	return out, err
}

// Train makes steps, and stops after the current one when it is cancelled. The hook is called
// before each.
func (a *Activities) Train(ctx context.Context, in payload.TrainInput) (payload.TrainResult, error) {
	var out payload.TrainResult
	if err := a.enter(ctx, workflows.ActivityTrain, in); err != nil {
		return out, err
	}
	for out.Step = a.Trained(in.Folder); out.Step < in.To; {
		if a.Hook != nil {
			if err := a.Hook(ctx, "step", out.Step); err != nil {
				return out, err
			}
		}
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		a.trained(in.Folder)
		out.Step++
		out.Tokens += TrainTokens
		out.Loss = 1 / float64(out.Step)
		if activity.IsActivity(ctx) {
			activity.RecordHeartbeat(ctx, payload.Progress{Done: int64(out.Step), Total: TrainSteps, Unit: "steps"})
		}
	}
	out.Seconds = float64(out.Tokens) / TrainTokens * time.Minute.Seconds()
	return out, nil
}

// FinishFinetune returns the result of the checkpoint.
func (a *Activities) FinishFinetune(ctx context.Context, in payload.FinishFinetuneInput) (payload.FinishFinetuneResult, error) {
	return a.result(in.Folder), a.enter(ctx, workflows.ActivityFinishFinetune, in)
}

// result returns what a training has come to.
func (a *Activities) result(folder string) payload.FinishFinetuneResult {
	n := a.Trained(folder)
	return payload.FinishFinetuneResult{
		Delta: folder + "/delta.safetensors", DeltaBytes: 8000, Bytes: 8e6 + 8000, Trainable: 1000, Steps: n, Tokens: int64(n) * TrainTokens, Loss: 0.1,
		Before: payload.HeldOutLoss{NLL: 3, NLLError: 0.1, KL: 0.5, KLError: 0.02, Windows: 10},
		After:  payload.HeldOutLoss{NLL: 2.8, NLLError: 0.1, KL: 0.3, KLError: 0.01, Windows: 10},
	}
}

// ShareTraining pretends to fill a store.
func (a *Activities) ShareTraining(ctx context.Context, in payload.ShareTrainingInput) (payload.ShareTrainingResult, error) {
	return payload.ShareTrainingResult{Shared: "shared"}, a.enter(ctx, workflows.ActivityShareTraining, in)
}

// CollectTraining returns the result again.
func (a *Activities) CollectTraining(ctx context.Context, in payload.CollectTrainingInput) (payload.FinishFinetuneResult, error) {
	return a.result(in.Folder), a.enter(ctx, workflows.ActivityCollectTraining, in)
}

// ShareHealed pretends to fill a store.
func (a *Activities) ShareHealed(ctx context.Context, in payload.ScoreHealedInput) (payload.ShareTrainingResult, error) {
	return payload.ShareTrainingResult{Shared: "shared"}, a.enter(ctx, workflows.ActivityShareHealed, in)
}

// MeasureHealed pretends to measure.
func (a *Activities) MeasureHealed(ctx context.Context, in payload.ScoreHealedInput) (payload.HealedScore, error) {
	return payload.HealedScore{Score: "score"}, a.enter(ctx, workflows.ActivityMeasureHealed, in)
}

// Heal returns two points; the first counts as healed if its training is finished. If there are
// Mixes, it returns them, and after each comparison the last half of them.
func (a *Activities) Heal(ctx context.Context, in payload.HealInput) (payload.HealResult, error) {
	err := a.enter(ctx, workflows.ActivityHeal, in)
	out := payload.HealResult{Method: "spiel-ag", Objective: "kl", Steps: TrainSteps}
	ids := []string{"c000000", "c000001"}
	if len(a.Mixes) > 0 {
		ids = slices.DeleteFunc(slices.Clone(a.Mixes), func(id string) bool { return slices.Contains(in.Failed, id) })
		for _, steps := range []int{1, TrainSteps / 2} {
			if len(ids) > 1 && slices.ContainsFunc(ids, func(id string) bool { return a.Trained(in.Folder+"/heal/"+id) < steps }) {
				out.Steps = steps
				break
			}
			ids = ids[len(ids)/2:]
			out.Leader = ids[0]
		}
		out.Mixes = len(ids)
	}
	for _, id := range ids {
		folder := in.Folder + "/heal/" + id
		if a.Trained(folder) >= out.Steps {
			out.Healed++
			continue
		}
		out.Points = append(out.Points, payload.HealPoint{ID: id, Folder: folder})
	}
	return out, err
}

// ScoreHealed pretends to measure.
func (a *Activities) ScoreHealed(ctx context.Context, in payload.ScoreHealedInput) (payload.ScoreHealedResult, error) {
	err := a.enter(ctx, workflows.ActivityScoreHealed, in)
	return payload.ScoreHealedResult{HeldOut: payload.HeldOut{Bytes: 1e6, Scores: objective.Scores[float64]{NLL: 2.8, KL: 0.3}, StdErrors: objective.StdErrors{NLLErr: 0.1, KLErr: 0.01}}}, err
}
