package paretopress_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/internal/modeltest"
)

func compress(t *testing.T, job paretopress.Job, o paretopress.Options) paretopress.Result {
	t.Helper()
	res, err := paretopress.Compress(t.Context(), job, o)
	require.NoError(t, err)
	return res
}

// damage changes one byte of a file, and keeps its size and modification time.
func damage(t *testing.T, path string) {
	t.Helper()
	info, err := os.Stat(path)
	require.NoError(t, err)
	data := read(t, path)
	data[len(data)/2] ^= 1
	require.NoError(t, os.WriteFile(path, data, 0o644))
	require.NoError(t, os.Chtimes(path, info.ModTime(), info.ModTime()))
}

func TestTwoJobsNeverShareAFile(t *testing.T) {
	job, data, out := small(t), t.TempDir(), filepath.Join(t.TempDir(), "x.gguf")
	intrude := sync.OnceFunc(func() {
		for size, data := range map[string]string{"38kB": data, "36kB": t.TempDir()} {
			_, err := paretopress.Compress(t.Context(), sized(job, size), paretopress.Options{Data: data, Out: out})
			assert.ErrorIs(t, err, paretopress.ErrUsage)
			assert.ErrorIs(t, err, paretopress.ErrOutputTaken)
			assert.Equal(t, "out", paretopress.SettingOf(err))
		}
	})
	o := paretopress.Options{Data: data, Out: out, Progress: func(paretopress.Progress) { intrude() }}
	res := compress(t, sized(job, "36kB"), o)
	require.Equal(t, fmt.Sprintf("%x", sha256.Sum256(read(t, out))), res.Files[0].SHA256)
}

func TestChangedByteIsNoticed(t *testing.T) {
	job, o := sized(small(t), "36kB"), paretopress.Options{Data: t.TempDir(), Out: filepath.Join(t.TempDir(), "x.gguf")}
	good := read(t, compress(t, job, o).Files[0].Path)
	damage(t, o.Out)
	require.Equal(t, good, read(t, compress(t, job, o).Files[0].Path), "a damaged copy is replaced")

	o.Out = ""
	mlx := paretopress.Job{Text: job.Text, Size: "4bit", Quick: true, Settings: map[string]string{"seq-len": "64"},
		Model: modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 64})}
	for part, job := range map[string]paretopress.Job{"": job, "model.safetensors": mlx} {
		file := compress(t, job, o).Files[0]
		damage(t, filepath.Join(file.Path, part))
		res, err := paretopress.Compress(t.Context(), job, o)
		require.ErrorContains(t, err, "checksum")
		require.ErrorIs(t, err, paretopress.ErrDamaged)
		require.Empty(t, res.Files)
		require.NoError(t, os.RemoveAll(file.Path))
		require.Equal(t, file.SHA256, compress(t, job, o).Files[0].SHA256)
	}
}

func TestCallWithoutOutStaysInData(t *testing.T) {
	job := sized(small(t), "36kB")
	for name, cancelled := range map[string]bool{"a.gguf": false, "finished": false, "cancelled": true} {
		data, theirs := t.TempDir(), t.TempDir()
		ctx, cancel := context.WithCancel(t.Context())
		o := paretopress.Options{Data: data, Out: filepath.Join(theirs, name), Progress: func(p paretopress.Progress) {
			if cancelled && p.Step == "BuildLevels" {
				cancel()
			}
		}}
		_, err := paretopress.Compress(ctx, job, o)
		cancel()
		require.Equal(t, cancelled, err != nil, err)
		res := compress(t, job, paretopress.Options{Data: data})
		require.Contains(t, res.Files[0].Path, data, name)
		require.NoError(t, os.RemoveAll(theirs))
		require.Equal(t, res.Files, compress(t, job, paretopress.Options{Data: data}).Files, name)
		require.NoDirExists(t, theirs)
	}
}

func TestFilesHaveTheRequestedSizes(t *testing.T) {
	job := sized(small(t), "q5_k_m, 34 kB,Q5_K_M")
	var sizes []string
	for _, file := range compress(t, job, paretopress.Options{Data: t.TempDir()}).Files {
		sizes = append(sizes, file.Size)
	}
	require.ElementsMatch(t, []string{"q5_k_m", "34 kB", "Q5_K_M"}, sizes)
}

func TestUntriedFileIsReported(t *testing.T) {
	t.Setenv("PARETOPRESS_LLAMA", t.TempDir())
	var log strings.Builder
	o := paretopress.Options{Data: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	res := compress(t, sized(small(t), "36kB"), o)
	require.NotEmpty(t, res.Files[0].Trial.Skipped)
	require.Contains(t, strings.Join(res.Notes, "\n"), "not tried")
	require.Contains(t, log.String(), "not tried")
}

func TestGeneralTextSuitsEveryModel(t *testing.T) {
	strict := small(t).Model
	template := `{% for m in messages %}{{ raise_exception('no system role') if m.role == 'system' else m.content }}{% endfor %}`
	require.NoError(t, os.WriteFile(filepath.Join(strict, "chat_template.jinja"), []byte(template), 0o644))
	for _, model := range []string{modeltest.Folder(t), strict} {
		score, err := paretopress.Evaluate(t.Context(), paretopress.Evaluation{Model: model, Text: "general", Windows: 32}, paretopress.Options{})
		require.NoError(t, err)
		require.Positive(t, score.Tokens)
	}
}
