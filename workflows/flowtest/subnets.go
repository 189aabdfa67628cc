package flowtest

import (
	"context"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// PrepareSubnets returns four steps: a model, a run, a training and another model. A step is done if
// its last activity has succeeded. A job with the ID "examples" has the steps of a job with examples.
func (a *Activities) PrepareSubnets(ctx context.Context, in payload.PrepareSubnetsInput) (payload.PrepareSubnetsResult, error) {
	err := a.enter(ctx, workflows.ActivityPrepareSubnets, in)
	if in.ID == "examples" {
		return a.stepsWithExamples(in), err
	}
	run, training := in.Folder+"/search", in.Folder+"/tune"
	return payload.PrepareSubnetsResult{Steps: []payload.SubnetsStep{
		{Name: "sorted", Does: "the model, sorted", Done: a.succeeded("MakeModel {Folder:%s Step:sorted}", in.Folder)},
		{Name: "search", Does: "a search", Done: a.succeeded("Report {Folder:%s Step:1 Healing:false Ended: Partial:false Stopped:false}", run),
			Run: &payload.RunInput{Folder: run, ID: in.ID + "-search", Model: "pretended", Budget: 2 * StepTokens}},
		{Name: "tune", Does: "a training", Done: a.succeeded("FinishFinetune {Folder:%s Interim:false Shared:}", training) && a.Trained(training) == TrainSteps,
			Training: &payload.FinetuneInput{Folder: training, ID: in.ID + "-tune", Model: "pretended", Steps: TrainSteps}},
		{Name: "tuned", Does: "the model, trained", Done: a.succeeded("MakeModel {Folder:%s Step:tuned}", in.Folder)},
	}}, err
}

// succeeded reports whether an activity has succeeded with an input for a folder.
func (a *Activities) succeeded(call, folder string) bool {
	return slices.Contains(a.Calls(), fmt.Sprintf(call, folder))
}

// MakeModel pretends to write a model.
func (a *Activities) MakeModel(ctx context.Context, in payload.MakeModelInput) (payload.MakeModelResult, error) {
	return payload.MakeModelResult{Path: in.Folder + "/" + in.Step}, a.enter(ctx, workflows.ActivityMakeModel, in)
}

// stepsWithExamples returns a round of two parts, a quick run, and a round of one part.
func (a *Activities) stepsWithExamples(in payload.PrepareSubnetsInput) (out payload.PrepareSubnetsResult) {
	round := func(name string, parts ...string) payload.SubnetsStep {
		var left []payload.SubnetsPart
		for _, part := range parts {
			if !a.succeeded("RunPart %s", part) {
				left = append(left, payload.SubnetsPart{Folder: in.Folder, Name: part})
			}
		}
		if out.Parts == nil {
			out.Parts = left
		}
		return payload.SubnetsStep{Name: name, Done: left == nil, Parts: len(parts), PartsDone: len(parts) - len(left)}
	}
	run := &payload.RunInput{Folder: in.Folder + "/quantize", ID: in.ID + "/quantize", Model: "pretended", Quick: true}
	quantize := payload.SubnetsStep{Name: "quantize", Run: run, Done: a.succeeded("WriteFiles {Folder:%s}", run.Folder)}
	out.Steps = []payload.SubnetsStep{round("train", "deep", "wide"), quantize, round("score", "file")}
	return out
}

func (a *Activities) runPart(ctx context.Context, in payload.SubnetsPart) (struct{}, error) {
	return struct{}{}, a.enter(ctx, workflows.ActivityRunPart, in.Name)
}
