package evalworker

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/outfile"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/internal/taskjob"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// parityJob creates a job that teaches a tiny model whether numbers are odd. With a teacher, its
// examples have no answers.
func parityJob(t *testing.T, ref, teacher string) string {
	t.Helper()
	var lines []byte
	for i := range 120 {
		line := map[string]string{"prompt": strconv.Itoa(i)}
		if teacher == "" {
			line["completion"] = []string{"even", "odd"}[i%2]
		}
		lines = append(lines, durable.EncodeJSON(line)...)
	}
	settings := jobs.Subnets{Model: ref, Teacher: teacher, Examples: filepath.Join(t.TempDir(), "parity.jsonl"), Size: "1MB"}
	settings.SetDefaults()
	require.NoError(t, os.WriteFile(settings.Examples, lines, 0o644))
	set, _, err := examples.Read(examples.Source{Path: settings.Examples, Teacher: teacher != ""})
	require.NoError(t, err)
	require.NoError(t, os.Remove(settings.Examples)) // The job has its own copy.
	in := taskjob.Inputs{Examples: set, Speed: 1e9}
	in.Model, settings.ModelDigest = openWithDigest(t, ref)
	if teacher != "" {
		in.Teacher, settings.TeacherDigest = openWithDigest(t, teacher)
	}
	job, err := taskjob.New(t.TempDir(), settings, in)
	require.NoError(t, err)
	job.Plan.Chunk = 50
	for _, round := range job.Plan.Rounds {
		round[0].Batch = 8 // This is enough for the task, and much faster.
	}
	require.NoError(t, job.Create(set))
	require.NoError(t, jobs.WriteID(job.Dir, "parity"))
	return job.Dir
}

func openWithDigest(t *testing.T, ref string) (*model.Checkpoint, string) {
	t.Helper()
	ck, err := model.OpenAny(ref)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	digest, err := ck.Digest()
	require.NoError(t, err)
	return ck, digest
}

// runThroughStore runs a job whose parts are done by machines that share only a store with it.
// work is given a function that tries the part on a new machine.
func runThroughStore(t *testing.T, dir string, work func(try func(context.Context, Reporter) error) error) {
	t.Helper()
	shared, err := store.Open(t.Context(), t.TempDir(), nil)
	require.NoError(t, err)
	connected := func() *Workbench {
		w := NewWorkbench(Options{Threads: 1})
		w.Connect(&Remote{Store: shared, Cache: t.TempDir()})
		t.Cleanup(func() { require.NoError(t, w.Close()) })
		return w
	}
	home := &local{bench: connected(), folder: dir}
	in := payload.SubnetsInput{Folder: dir, ID: "parity", Examples: true}
	_, err = runFlow(t.Context(), home, workflows.Subnets, in, func(ctx context.Context, name string, in any) (any, error) {
		switch in := in.(type) {
		case payload.PrepareSubnetsInput:
			return home.bench.prepareSubnets(ctx, in, home.bench.link)
		case payload.SubnetsPart:
			in.Folder = "/nowhere"
			return nil, work(func(ctx context.Context, report Reporter) error {
				_, err := connected().RunPart(ctx, in, report)
				return err
			})
		}
		return home.do(ctx, name, in)
	})
	require.NoError(t, err)
}

func selectedSum(t *testing.T, dir string) string {
	t.Helper()
	sum, err := outfile.Sum(filepath.Join(dir, jobdir.Selected))
	require.NoError(t, err)
	return sum
}

// The subtests share one finished job, to save time.
func TestJobWithExamples(t *testing.T) {
	tiny := modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: 32, Heads: 2, KVHeads: 1, HeadDim: 16, FFN: 32})
	w := NewWorkbench(Options{Threads: 1})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	finished := parityJob(t, tiny, "")
	require.NoError(t, w.RunSubnets(t.Context(), finished, nil))

	t.Run("only the 16-bit models of the front stay", func(t *testing.T) {
		job, err := taskjob.Open(finished)
		require.NoError(t, err)
		result, err := taskfront.Read(finished)
		require.NoError(t, err)
		require.False(t, result.Partial)
		for stage, name := range job.Plan.Files {
			want := []string{"result.json", "scores.json"}
			if slices.ContainsFunc(result.Files, func(f taskfront.File) bool { return f.Name == name && f.OnFront }) {
				want = append(want, "model.gguf")
			}
			got, err := fs.Glob(os.DirFS(filepath.Join(finished, jobdir.Stages, stage)), "*")
			require.NoError(t, err)
			require.ElementsMatch(t, want, got, stage)
		}
	})

	t.Run("interrupted in every step", func(t *testing.T) {
		dir, seen := parityJob(t, tiny, ""), map[string]bool{}
		job, err := taskjob.Open(dir)
		require.NoError(t, err)
		for err = context.Canceled; errors.Is(err, context.Canceled); {
			ctx, cancel := context.WithCancel(t.Context())
			err = w.RunSubnets(ctx, dir, func(_ string, p payload.Progress) {
				if step := job.Next(); step != nil && p.Done > 0 && !seen[step.Name] {
					seen[step.Name] = true
					cancel()
				}
			})
			cancel()
		}
		require.NoError(t, err)
		require.GreaterOrEqual(t, len(seen), 3)
		require.Equal(t, selectedSum(t, finished), selectedSum(t, dir))
	})

	t.Run("another machine continues a stage", func(t *testing.T) {
		dir, firstSteps := parityJob(t, tiny, ""), 0
		runThroughStore(t, dir, func(try func(context.Context, Reporter) error) error {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := try(ctx, func(p payload.Progress) {
				if p.Unit == "steps" && p.Done == 5 {
					cancel()
				}
			})
			if !errors.Is(err, context.Canceled) {
				return err
			}
			return try(t.Context(), func(p payload.Progress) {
				if p.Done == 1 {
					firstSteps++
				}
			})
		})
		require.Zero(t, firstSteps, "stages that began again")
		require.Equal(t, selectedSum(t, finished), selectedSum(t, dir))
	})

	t.Run("the teacher's answers can be read again", func(t *testing.T) {
		dir := parityJob(t, tiny, filepath.Join(finished, jobdir.Selected))
		runThroughStore(t, dir, func(try func(context.Context, Reporter) error) error { return try(t.Context(), quietly) })
		result, err := taskfront.Read(dir)
		require.NoError(t, err)
		require.Positive(t, result.ModelLabelled)
		set, _, err := examples.Read(examples.Source{Path: filepath.Join(dir, jobdir.TeacherAnswers)})
		require.NoError(t, err)
		require.Len(t, set.All(), 120)
		require.Positive(t, set.ModelLabelled())
	})

	t.Run("removal leaves nothing", func(t *testing.T) {
		keepNone := func(string) bool { return false }
		require.NoError(t, taskjob.Remove(finished, true, keepNone))
		require.NoError(t, jobdir.Subnets.Remove(finished, keepNone))
		left, err := os.ReadDir(finished)
		require.NoError(t, err)
		require.Empty(t, left)
	})
}
