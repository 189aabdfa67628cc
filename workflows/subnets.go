package workflows

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Subnets carries out a search for subnetworks, one step after the other. Runs and trainings are
// child workflows, and the other steps are activities. Steps whose results are in the job's
// directory are not repeated. If the user stops a step, no other step begins.
//
// A job with examples takes updates itself. For other jobs, [Update] sends them to the running child.
func Subnets(ctx workflow.Context, in payload.SubnetsInput) (payload.SubnetsResult, error) {
	s := &subnets{in: in, phase: payload.PhasePrepare, progress: payload.Subnets{Examples: in.Examples}}
	out := payload.SubnetsResult{Folder: in.Folder}
	var job controlled
	if in.Examples {
		job = s
	}
	if err := serve(ctx, s.status, job); err != nil {
		return out, err
	}
	s.enter(ctx, payload.PhasePrepare)
	if err := s.run(ctx); err != nil {
		return out, err
	}
	if step := s.next(); step != nil {
		out.Stopped = step.Name
	}
	s.enter(ctx, payload.PhaseDone)
	return out, nil
}

// subnets is a search for subnetworks in progress.
type subnets struct {
	in       payload.SubnetsInput
	phase    string
	plan     payload.PrepareSubnetsResult
	progress payload.Subnets
	control  payload.Control
}

// run does the steps until all are done or the user stops the job.
func (s *subnets) run(ctx workflow.Context) error {
	if err := s.prepare(ctx); err != nil {
		return err
	}
	for step := s.next(); step != nil; step = s.next() {
		if err := flow.Await(ctx, func() bool { return !s.control.Paused }); err != nil || s.control.Stop {
			return err
		}
		step.Begun = true
		s.enter(ctx, step.Name)
		if s.in.Examples {
			if err := s.advance(ctx, step); err != nil {
				return err
			}
			continue
		}
		if stopped, err := s.carryOut(ctx, step); stopped || err != nil {
			return err
		}
		step.Done = true
	}
	return nil
}

// prepare reads the steps from the job's directory.
func (s *subnets) prepare(ctx workflow.Context) error {
	in := payload.PrepareSubnetsInput{Folder: s.in.Folder, ID: s.in.ID}
	plan, err := do[payload.PrepareSubnetsResult](ctx, s.in.Tuning, ActivityPrepareSubnets, "steps and results so far", in)
	if err != nil {
		return err
	}
	for i := range min(len(plan.Steps), len(s.plan.Steps)) {
		plan.Steps[i].Begun, plan.Steps[i].Execution = s.plan.Steps[i].Begun, s.plan.Steps[i].Execution
	}
	s.plan, s.progress.Steps, s.progress.Files = plan, plan.Steps, plan.Files
	return nil
}

// next moves to the first step that is not done and returns it, or nil if there is none.
func (s *subnets) next() *payload.SubnetsStep {
	n := &s.progress
	for n.At = 0; n.At < len(n.Steps); n.At++ {
		if !n.Steps[n.At].Done {
			return &n.Steps[n.At]
		}
	}
	return nil
}

// advance works on a step of a job with examples until it ends or the user interrupts it. It then
// reads the steps again, which also publishes the new results.
func (s *subnets) advance(ctx workflow.Context, step *payload.SubnetsStep) error {
	partsBefore := step.PartsDone
	held := func() bool { return s.control.Paused || s.control.Stop }
	interrupted, err := interruptible(ctx, held, func(ctx workflow.Context) error {
		_, err := s.carryOut(ctx, step) // A quick run always says that it was stopped.
		return err
	})
	if ctx.Err() != nil || err != nil && !interrupted {
		return err
	}
	if err := s.prepare(ctx); err != nil {
		return err
	}
	now := s.next()
	if !interrupted && now != nil && now.Name == step.Name && now.PartsDone == partsBefore {
		return fmt.Errorf("step %s ended, but its result is missing", step.Name)
	}
	return nil
}

// partTimeout is long because a stage can take days. Heartbeats notice a worker that has died.
const partTimeout = 90 * 24 * time.Hour

// runParts runs the unfinished parts of a step in parallel. The first failure cancels the others.
func (s *subnets) runParts(ctx workflow.Context, step *payload.SubnetsStep) (failure error) {
	ctx, cancel := flow.WithCancel(ctx)
	defer cancel()
	tuning := s.in.Tuning
	tuning.Timeout, tuning.Needs = cmp.Or(tuning.Timeout, partTimeout), s.plan.Needs
	running := len(s.plan.Parts)
	for _, part := range s.plan.Parts {
		flow.Go(ctx, func(ctx workflow.Context) {
			_, err := do[struct{}](ctx, tuning, ActivityRunPart, part.Name, part)
			running--
			if err != nil {
				failure = cmp.Or(failure, err)
				cancel()
				return
			}
			step.PartsDone++
			s.show(ctx)
		})
	}
	awaitEnd(ctx, func() bool { return running == 0 })
	return failure
}

func (s *subnets) change(ctx workflow.Context, update string, tokens int64) payload.Control {
	apply(&s.control, update, tokens)
	s.show(ctx)
	return s.control
}

func (s *subnets) refusal(update string, _ int64) error {
	if update == UpdateExtend {
		return errors.New("cannot extend a search with examples, because its stages are planned at its start: " +
			"start a new job with a longer --time")
	}
	return commonRefusal(update, "search", s.status())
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
	case step.Parts > 0:
		return false, s.runParts(ctx, step)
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
	return payload.Status{Folder: s.in.Folder, Phase: s.phase, Model: s.in.Model, Subnets: &s.progress,
		Paused: s.control.Paused, Stopping: s.control.Stop}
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
			case i == n.At && st.Paused:
				name, state = "**"+name+"**", "paused"
			case i == n.At && s.Parts > 1:
				name, state = "**"+name+"**", fmt.Sprintf("running, %d of %d parts done", s.PartsDone, s.Parts)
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
	for _, f := range st.Subnets.Files {
		b.WriteString("- " + f.String() + "\n")
	}
	return b.String() + "- folder: `" + in.Folder + "`\n"
}
