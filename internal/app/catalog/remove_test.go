package catalog

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

type storedJob interface{ Write(folder string) error }

// addJob registers a job that has written some files, and returns its directory.
func addJob(t *testing.T, cat *Catalog, id string, job storedJob, files ...string) string {
	t.Helper()
	at := Location{ID: id, Folder: filepath.Join(t.TempDir(), id)}
	release, err := cat.Enter(t.Context(), Run, at, true, func() error { return job.Write(at.Folder) })
	require.NoError(t, err)
	release()
	for _, name := range files {
		require.NoError(t, durable.Write(filepath.Join(at.Folder, name), []byte(name)))
	}
	return at.Folder
}

func removeAll(t *testing.T, cat *Catalog, folders ...string) (kept []Kept) {
	t.Helper()
	require.NoError(t, cat.RemoveJobs(folders, true, func(r Removed) error {
		kept = append(kept, r.Kept...)
		return nil
	}))
	return kept
}

func filesIn(t *testing.T, folder string) (names []string) {
	t.Helper()
	require.NoError(t, fs.WalkDir(os.DirFS(folder), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}

func TestEveryInputIsKept(t *testing.T) {
	const name = "subnet.gguf"
	for what, reader := range map[string]func(path string) storedJob{
		"run model":   func(p string) storedJob { return jobs.Run{Model: p} },
		"run teacher": func(p string) storedJob { return jobs.Run{Teacher: p} },
		"run texts":   func(p string) storedJob { return jobs.Run{Text: "general," + p} },
		"run pattern": func(p string) storedJob {
			return jobs.Run{Text: filepath.Join(filepath.Dir(p), "*.gguf")}
		},
		"run held-out": func(p string) storedJob { return jobs.Run{HeldOutText: p} },
		"run task":     func(p string) storedJob { return jobs.Run{Task: p} },
		"run imatrix":  func(p string) storedJob { return jobs.Run{Imatrix: p} },
		"run original": func(p string) storedJob { return jobs.Run{PrunedFrom: p} },
		"run sample":   func(p string) storedJob { return jobs.Run{VocabularyFrom: p} },
		"run import": func(p string) storedJob {
			return jobs.Run{Bank: filepath.Dir(p), Imports: []string{name + "@1"}}
		},
		"run command":      func(p string) storedJob { return jobs.Run{FitnessCommand: command.Join([]string{p})} },
		"training model":   func(p string) storedJob { return jobs.Training{Model: p} },
		"training teacher": func(p string) storedJob { return jobs.Training{Teacher: p} },
		"training text":    func(p string) storedJob { return jobs.Training{Text: p} },
		"training config":  func(p string) storedJob { return jobs.Training{Config: p} },
		"training bank":    func(p string) storedJob { return jobs.Training{Bank: p} },
		"nas model":        func(p string) storedJob { return jobs.Subnets{Model: p} },
		"nas teacher":      func(p string) storedJob { return jobs.Subnets{Teacher: p} },
		"nas text":         func(p string) storedJob { return jobs.Subnets{Text: p} },
		"nas task":         func(p string) storedJob { return jobs.Subnets{Task: p} },
		"nas examples":     func(p string) storedJob { return jobs.Subnets{Examples: p} },
		"nas test":         func(p string) storedJob { return jobs.Subnets{Test: p} },
		"nas command":      func(p string) storedJob { return jobs.Subnets{SpeedCommand: command.Join([]string{p})} },
	} {
		cat := &Catalog{Data: t.TempDir()}
		writer := addJob(t, cat, "writer", jobs.Subnets{}, name, "sorted/config.json")
		addJob(t, cat, "reader", reader(filepath.Join(writer, name)))
		kept := removeAll(t, cat, writer)
		require.Equal(t, []string{name}, filesIn(t, writer), what)
		require.Len(t, kept, 1, what)
		require.Regexp(t, `^kept \S+, because the unfinished \w+ reader needs it as its .*; to remove it anyway: rm \S+$`, kept[0].String())
	}
}

func TestCheckpointOfLinksKeepsItsFiles(t *testing.T) {
	cat, model := &Catalog{Data: t.TempDir()}, t.TempDir()
	writer := addJob(t, cat, "writer", jobs.Subnets{}, "tuned/model.safetensors", "tuned/README.md")
	if err := os.Symlink(filepath.Join(writer, "tuned", "model.safetensors"),
		filepath.Join(model, "model.safetensors")); err != nil {
		t.Skip("this system makes no links: ", err)
	}
	addJob(t, cat, "reader", jobs.Run{Model: model})
	removeAll(t, cat, writer)
	require.Equal(t, []string{"tuned/model.safetensors"}, filesIn(t, writer))
}

func TestJobInsideAModelIsRemoved(t *testing.T) {
	cat := &Catalog{Data: t.TempDir()}
	inner := addJob(t, cat, "inner", jobs.Run{}, jobdir.Report)
	addJob(t, cat, "reader", jobs.Run{Model: filepath.Dir(inner)})
	require.Empty(t, removeAll(t, cat, inner))
	require.NoDirExists(t, inner)
}

func TestJobsThatGoTogetherKeepNothing(t *testing.T) {
	cat := &Catalog{Data: t.TempDir()}
	writer := addJob(t, cat, "writer", jobs.Subnets{}, "tuned/config.json")
	reader := addJob(t, cat, "reader", jobs.Run{Model: filepath.Join(writer, "tuned")})
	require.Empty(t, removeAll(t, cat, writer, reader, writer))
	require.NoDirExists(t, writer)
	require.NoDirExists(t, reader)
}

func TestEditedAndAddedFilesStay(t *testing.T) {
	cat := &Catalog{Data: t.TempDir()}
	folder := addJob(t, cat, "run", jobs.Run{}, jobdir.Report, jobdir.Evaluations, "configs/0123456789ab.txt",
		"configs/ba9876543210.txt")
	for _, name := range []string{jobdir.RunJob, jobdir.Report, "configs/0123456789ab.txt", "configs/aaaaaaaaaaaa.txt",
		".tmp-notes"} {
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte("# mine\n"), 0o644))
	}
	require.Len(t, removeAll(t, cat, folder), 4)
	want := []string{".tmp-notes", "configs/0123456789ab.txt", "configs/aaaaaaaaaaaa.txt", "job-edited.yaml",
		jobdir.Report}
	require.Equal(t, want, filesIn(t, folder))
	require.False(t, cat.IsListed("run"))
}

func TestEditsInAJobWithoutALedgerStay(t *testing.T) {
	cat := &Catalog{Data: t.TempDir()}
	folder := addJob(t, cat, "run", jobs.Run{}, jobdir.Report, "configs/0123456789ab.txt", jobdir.Costs)
	require.NoError(t, os.Remove(filepath.Join(folder, durable.LedgerFile)))
	later := time.Now().Add(time.Minute)
	require.NoError(t, os.Chtimes(filepath.Join(folder, "configs", "0123456789ab.txt"), later, later))
	removeAll(t, cat, folder)
	require.Equal(t, []string{"configs/0123456789ab.txt"}, filesIn(t, folder))
}

func TestCorrectedAnswersStayWithoutALedger(t *testing.T) {
	cat := &Catalog{Data: t.TempDir()}
	folder := addJob(t, cat, "task", jobs.Subnets{Examples: "builtin"}, jobdir.TeacherAnswers)
	require.NoError(t, os.Remove(filepath.Join(folder, durable.LedgerFile)))
	removeAll(t, cat, folder)
	require.Equal(t, []string{jobdir.TeacherAnswers}, filesIn(t, folder))
}

func TestReplacingAnInput(t *testing.T) {
	var said bytes.Buffer
	cat := &Catalog{Data: t.TempDir(), Console: &ui.Console{Stderr: &said, Getenv: os.Getenv}}
	model := filepath.Join(t.TempDir(), "model.gguf")
	require.NoError(t, os.WriteFile(model, nil, 0o644))
	reader := addJob(t, cat, "reader", jobs.Training{Model: model, Text: model})
	require.ErrorIs(t, cat.CheckReplace("", model), ErrTaken)
	require.NoError(t, cat.CheckReplace(reader, model))

	require.NoError(t, durable.Write(filepath.Join(reader, jobdir.Result), []byte("{}")))
	require.NoError(t, cat.CheckReplace("", model))
	require.Contains(t, said.String(), "the finished training reader needs it as its text")
}

func TestFinishedTrainingKeepsAReplacedModel(t *testing.T) {
	for _, name := range []string{"model.gguf", "checkpoint/config.json"} {
		cat := &Catalog{Data: t.TempDir(), Console: &ui.Console{Stderr: new(bytes.Buffer), Getenv: os.Getenv}}
		dir := t.TempDir()
		top, inside, _ := strings.Cut(name, "/")
		model, file := filepath.Join(dir, top), filepath.Join(dir, name)
		require.NoError(t, durable.Write(file, []byte("old")))
		training := addJob(t, cat, "training", jobs.Training{Model: model, Text: jobs.GeneralText})
		require.NoError(t, durable.Write(filepath.Join(training, jobdir.Result), []byte("{}")))

		require.NoError(t, cat.PreviewReplace("", file))
		require.Empty(t, BaseModelOf(training, model), "after a dry run")
		for _, content := range []string{"new", "newer"} {
			require.NoError(t, cat.CheckReplace("", file))
			require.NoError(t, durable.Write(file, []byte(content)))
		}
		kept, err := os.ReadFile(filepath.Join(BaseModelOf(training, model), inside))
		require.NoError(t, err)
		require.Equal(t, "old", string(kept))

		removeAll(t, cat, training)
		require.NoDirExists(t, training)
	}
}

func TestKeptDeltaNamesWhatItNeeds(t *testing.T) {
	cat, model := &Catalog{Data: t.TempDir()}, filepath.Join(t.TempDir(), "model.gguf")
	training := addJob(t, cat, "training", jobs.Training{Model: model}, jobdir.Delta)
	require.NoError(t, cat.RemoveJobs([]string{training}, false, func(r Removed) error {
		require.Contains(t, r.Warning, "can be used only with "+model)
		return nil
	}))
}

func TestBankThatIsBeingBuiltStays(t *testing.T) {
	cat, dir := &Catalog{Data: t.TempDir()}, t.TempDir()
	release := HoldBank(dir)
	kept, err := cat.RemoveUnusedBank(dir)
	require.NoError(t, err)
	require.Equal(t, &Kept{dir, ReasonBuilding}, kept)
	release()
	_, err = cat.RemoveUnusedBank(dir)
	require.NoError(t, err)
	require.NoDirExists(t, dir)
}
