package evalworker

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// prepare does the steps of a run that come before its search.
func (l *local) prepare(ctx context.Context) error {
	errPrepared := errors.New("prepared")
	_, err := l.run(ctx, payload.RunInput{}, func(ctx context.Context, activity string, in any) (any, error) {
		if activity == workflows.ActivityAdvance {
			return nil, errPrepared
		}
		return l.doWithoutFiles(ctx, activity, in)
	})
	if errors.Is(err, errPrepared) {
		return nil
	}
	return err
}

// healPoint trains and measures the last point of a plan.
func (l *local) healPoint(ctx context.Context, point payload.HealPoint, plan payload.HealResult) error {
	in := payload.FinetuneInput{Folder: point.Folder, Steps: plan.Steps}
	if _, err := flow.Run(ctx, flow.Host{Slots: 1, Do: l.do}, workflows.Finetune, in); err != nil {
		return err
	}
	_, err := l.do(ctx, workflows.ActivityScoreHealed, payload.ScoreHealedInput{Folder: l.folder, ID: point.ID})
	return err
}

func TestOwnCheckReplacesTheStep(t *testing.T) {
	want := payload.Checked{Notes: []string{"checked"}}
	check := func(context.Context, payload.CheckFilesInput, Reporter) (payload.Checked, error) { return want, nil }
	w := NewWorkbench(Options{Check: check, Llama: &evaluator.Libraries{}})
	defer func() { _ = w.Close() }()
	got, err := w.CheckFiles(t.Context(), payload.CheckFilesInput{}, nil)
	require.NoError(t, err)
	require.Equal(t, want, got)
}
