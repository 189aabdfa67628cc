package workflows

import (
	"fmt"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows/payload"
)

// Subnets carries out a search for subnetworks, one step after the other: runs and trainings as
// child workflows, models that are written between them as activities. Steps whose results are in
// the folder are not repeated. If the user stops a run or a training, no other step begins.
//
// It has no updates of its own: [Update] sends them to the child that is running.
func Subnets(ctx workflow.Context, in payload.SubnetsInput) (payload.SubnetsResult, error) {
	s := &subnets{in: in, phase: payload.PhasePrepare}
	out := payload.SubnetsResult{Folder: in.Folder}
	if err := serve(ctx, s.status, nil); err != nil {
		return out, err
	}
	s.enter(ctx, payload.PhasePrepare)
	plan, err := do[payload.PrepareSubnetsResult](ctx, in.Tuning, ActivityPrepareSubnets, "directories of the steps", payload.PrepareSubnetsInput{Folder: in.Folder, ID: in.ID})
	if err != nil {
		return out, err
	}
	for s.progress.Steps = plan.Steps; s.progress.At < len(plan.Steps); s.progress.At++ {
		step := &plan.Steps[s.progress.At]
		if step.Done {
			continue
		}
		step.Begun = true
		s.enter(ctx, step.Name)
		stopped, err := s.carryOut(ctx, step)
		if err != nil {
			return out, err
		}
		if stopped {
			out.Stopped = step.Name
			break
		}
		step.Done = true
	}
	s.enter(ctx, payload.PhaseDone)
	return out, nil
}

// subnets is a search for subnetworks in progress.
type subnets struct {
	in       payload.SubnetsInput
	phase    string
	progress payload.Subnets
}

// carryOut does a step and reports whether the user stopped it.
func (s *subnets) carryOut(ctx workflow.Context, step *payload.SubnetsStep) (stopped bool, err error) {
	o := childOptions(step.Flow(), step.Does, s.in.Model, payload.PhasePrepare, s.in.Attributes)
	started := func(f workflow.ChildWorkflowFuture) {
		var e workflow.Execution
		_ = f.GetChildWorkflowExecution().Get(ctx, &e) // without it, the link leads to another tab
		step.Execution = e.RunID
		s.show(ctx)
	}
	switch {
	case step.Run != nil:
		in := *step.Run
		in.Tuning, in.Attributes = s.in.Tuning, s.in.Attributes
		out, err := child(ctx, o, WorkflowCompress, Compress, in, started)
		return out.Stopped, err
	case step.Training != nil:
		in := *step.Training
		in.Tuning, in.Attributes = s.in.Tuning, s.in.Attributes
		out, err := child(ctx, o, WorkflowFinetune, Finetune, in, started)
		return err == nil && out.Steps < in.Steps, err
	}
	_, err = do[payload.MakeModelResult](ctx, s.in.Tuning, ActivityMakeModel, step.Does, payload.MakeModelInput{Folder: s.in.Folder, Step: step.Name})
	return false, err
}

// enter begins a phase, which has the name of its step, and publishes it.
func (s *subnets) enter(ctx workflow.Context, phase string) {
	s.phase = phase
	s.show(ctx)
	upsert(ctx, s.in.Attributes, phase, nil)
}

// show updates the page in the UI.
func (s *subnets) show(ctx workflow.Context) {
	setPage(ctx, func() string { return subnetsPage(s.in, s.status(), workflow.GetInfo(ctx).Namespace) })
}

// status returns the present status.
func (s *subnets) status() payload.Status {
	return payload.Status{Folder: s.in.Folder, Phase: s.phase, Model: s.in.Model, Subnets: &s.progress}
}

// subnetsPage returns the page of a search for subnetworks in the Temporal UI, with links to the
// pages of its children. The UI renders it at the root of its paths.
func subnetsPage(in payload.SubnetsInput, st payload.Status, namespace string) string {
	var b strings.Builder
	b.WriteString(fmt.Sprintf("**%s** · subnetworks · seed %d\n\n", in.Model, in.Seed))
	if n := st.Subnets; len(n.Steps) > 0 {
		b.WriteString("| step | | | workflow |\n|---|---|---|---|\n")
		for i, s := range n.Steps {
			name, state, flow := s.Name, "", s.Flow()
			switch {
			case s.Done:
				state = "done"
			case i == n.At:
				name, state = "**"+name+"**", "running"
			}
			if i == n.At && st.Phase == payload.PhaseDone {
				state = "stopped by the user"
			}
			if flow != "" {
				flow = fmt.Sprintf("[%s](%s)", flow, PagePath(namespace, flow, s.Execution))
			}
			b.WriteString(fmt.Sprintf("| %s | %s | %s | %s |\n", name, s.Does, state, flow))
		}
		b.WriteString("\n")
	}
	return b.String() + "- folder: `" + in.Folder + "`\n"
}
