package evalworker

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestTrainingElsewhere trains on machines that have nothing but a store, another one after each
// segment, and one of which is interrupted. The folder must end up with what one machine makes.
func TestTrainingElsewhere(t *testing.T) {
	for name, change := range map[string]func(*jobs.Training){
		"compressed": nil,
		"text":       func(j *jobs.Training) { j.Config, j.Objective, j.Method = "", jobs.ObjectiveNLL, "lora" },
	} {
		t.Run(name, func(t *testing.T) {
			folder := trainingtest.Folder(t, change)
			alone := t.TempDir()
			require.NoError(t, os.CopyFS(alone, os.DirFS(folder)))
			finetune(t, alone, 2)

			s, err := store.Open(t.Context(), t.TempDir(), nil)
			require.NoError(t, err)
			machine := func() *Workbench {
				w := NewWorkbench(Options{Threads: 2})
				w.Connect(&Remote{Store: s, Cache: t.TempDir()})
				t.Cleanup(func() { require.NoError(t, w.Close()) })
				return w
			}
			home := machine()
			shared, err := home.ShareTraining(t.Context(), payload.ShareTrainingInput{Folder: folder}, quietly)
			require.NoError(t, err)
			again, err := home.ShareTraining(t.Context(), payload.ShareTrainingInput{Folder: folder}, quietly)
			require.NoError(t, err)
			require.Equal(t, shared, again, "a resumed training would not find its progress")
			p, err := machine().PrepareFinetune(t.Context(), payload.PrepareFinetuneInput{Folder: "/nowhere", Shared: shared.Shared}, quietly)
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			_, err = machine().Train(ctx, payload.TrainInput{Folder: "/nowhere", To: 12, Shared: shared.Shared}, func(p payload.Progress) {
				if p.Done >= 2 {
					cancel()
				}
			})
			require.ErrorIs(t, err, context.Canceled)
			for _, to := range append([]int{3, 7}, p.Stops...) {
				out, err := machine().Train(t.Context(), payload.TrainInput{Folder: "/nowhere", To: to, Shared: shared.Shared}, quietly)
				require.NoError(t, err)
				require.Equal(t, to, out.Step)
				require.LessOrEqual(t, out.Tokens, int64(5*4*16), "steps are repeated")
			}
			kept, err := s.List(t.Context(), "trainings/"+shared.Shared+"/checkpoints/")
			require.NoError(t, err)
			require.Len(t, kept, 1, "old checkpoints stay in the store")
			_, err = machine().FinishFinetune(t.Context(), payload.FinishFinetuneInput{Folder: "/nowhere", Shared: shared.Shared}, quietly)
			require.NoError(t, err)
			got, err := home.CollectTraining(t.Context(), payload.CollectTrainingInput{Folder: folder, Shared: shared.Shared}, quietly)
			require.NoError(t, err)

			want, err := training.ReadResult(alone)
			require.NoError(t, err)
			require.Equal(t, filepath.Join(folder, training.DeltaFile), got.Delta)
			want.Delta, want.Seconds = got.Delta, got.Seconds
			if want.PEFT != "" {
				require.FileExists(t, filepath.Join(got.PEFT, "adapter_config.json"))
				want.PEFT = got.PEFT
			}
			require.Equal(t, want, got)
			for _, name := range []string{training.DeltaFile, training.PreparedFile} {
				require.Equal(t, runtest.ReadFile(t, filepath.Join(alone, name)), runtest.ReadFile(t, filepath.Join(folder, name)), name)
			}
			require.NoDirExists(t, filepath.Join(folder, ".sent"))
		})
	}
}

// TestTrainingOfAnotherVersion checks that a worker leaves a training alone that it would not
// continue as the others do.
func TestTrainingOfAnotherVersion(t *testing.T) {
	s, err := store.Open(t.Context(), t.TempDir(), nil)
	require.NoError(t, err)
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	w.Connect(&Remote{Store: s, Cache: t.TempDir()})
	digest, err := s.Add(t.Context(), []byte(`{"versions": {"scores": "0"}}`))
	require.NoError(t, err)
	_, err = w.Train(t.Context(), payload.TrainInput{Shared: digest}, quietly)
	require.ErrorContains(t, err, "leaves this run to others")
	require.NotErrorIs(t, err, fault.ErrJob)
}
