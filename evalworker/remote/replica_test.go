package remote

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows/payload"
)

// linkTo returns the link of a new machine to the store in a folder.
func linkTo(t *testing.T, dir string) *Link {
	s, err := store.Open(t.Context(), dir, nil)
	require.NoError(t, err)
	l := &Link{config: &Config{Store: s, Cache: t.TempDir()}, close: func() {}}
	t.Cleanup(l.Close)
	return l
}

// TestLongJournal reads more entries than are fetched at a time, which must count in their order.
func TestLongJournal(t *testing.T) {
	const entries = 3*collectors + 5
	ctx, m := t.Context(), linkTo(t, t.TempDir()).config
	written := journal{Header: Header{Name: journalName("id", "")}}
	for i := range entries {
		ok, err := written.claim(ctx, m, map[string]file{"last": {Digest: strconv.Itoa(i + 1)}, strconv.Itoa(i): {Digest: "x"}})
		require.True(t, ok, err)
	}
	j := journal{Header: written.Header}
	for _, end := range []int{21, -1} {
		require.NoError(t, j.read(ctx, m, end))
		if end < 0 {
			end = entries
		}
		require.Equal(t, strconv.Itoa(end), j.files["last"].Digest)
		require.Len(t, j.files, end+1)
	}
	require.ErrorIs(t, j.read(ctx, m, entries+1), store.ErrNotFound)
}

// TestReplicas lets two machines work on one journal.
func TestReplicas(t *testing.T) {
	ctx, dir, texts := t.Context(), t.TempDir(), t.TempDir()
	machine := func() *Link { return linkTo(t, dir) }
	require.NoError(t, durable.Write(filepath.Join(texts, "a", "1.txt"), []byte("text")))
	job := jobs.Run{Text: filepath.Join(texts, "a", "*.txt") + ",general", Bank: "/laptop/banks", Deployable: jobs.DeployableGGUF, Target: "size=2MB"}
	job.SetDefaults()
	name, err := machine().Submit(ctx, "id", "", job, payload.Tuning{})
	require.NoError(t, err)
	host := func() *Replica {
		r, err := machine().Host(ctx, name)
		require.NoError(t, err)
		return r
	}
	write := func(r *Replica, file, text string) func() error {
		return func() error { return durable.Write(r.path(file), []byte(text)) }
	}
	read := func(r *Replica, file string) string {
		require.NoError(t, r.Change(ctx, false, func() error { return nil }))
		data, _ := os.ReadFile(r.path(file))
		return string(data)
	}
	a, b := host(), host()
	require.NoError(t, a.Change(ctx, false, write(a, "log/000000.json", "step")))
	here, err := jobs.ReadRun(a.Folder)
	require.NoError(t, err)
	require.Equal(t, filepath.Join(a.config.Cache, cachedBanks), here.Bank)
	found, _ := filepath.Glob(jobs.Texts(here.Text)[0])
	require.Len(t, found, 1)
	require.NotContains(t, found[0], texts)
	require.Equal(t, 2, a.journal.next, "the paths of a machine are no change")

	// a is frozen during a step, and b goes on.
	require.ErrorIs(t, a.Change(ctx, false, func() error {
		require.NoError(t, b.Change(ctx, false, write(b, jobdir.Front, "final")))
		return write(a, jobdir.Front, "partial")()
	}), ErrOvertaken)
	require.Equal(t, "final", read(a, jobdir.Front))

	require.NoError(t, a.Change(ctx, true, write(a, "builtin-2MB.gguf", "weights")))
	require.Empty(t, read(b, "builtin-2MB.gguf"), "only who writes files fetches them")
	require.NoError(t, b.Change(ctx, true, write(b, "heal/p/healed.json", "loser")))
	require.Equal(t, "weights", read(b, "builtin-2MB.gguf"))
	require.Equal(t, "loser", read(a, "heal/p/healed.json"))
	require.NoError(t, b.Change(ctx, false, func() error { return os.Remove(b.path("heal/p/healed.json")) }))
	require.Empty(t, read(a, "heal/p/healed.json"))

	require.Error(t, a.Change(ctx, false, func() error { return os.RemoveAll(a.Folder) }))
	require.Equal(t, "step", read(a, "log/000000.json"), "a lost folder comes back")
}

// TestHandedOverModelIsWhole checks that the machine which writes the files of a job gets the chat
// template and the licence of a local model, and nothing else that lies in its folder.
func TestHandedOverModelIsWhole(t *testing.T) {
	ctx, dir, folder := t.Context(), t.TempDir(), modeltest.Folder(t)
	wanted := map[string]bool{"tokenizer_config.json": true, "generation_config.json": true, "additional_chat_templates/tools.jinja": true, "LICENSE": true, "notes.txt": false}
	for name := range wanted {
		require.NoError(t, durable.Write(filepath.Join(folder, name), []byte("{}")))
	}
	job := jobs.Run{Model: folder, Deployable: jobs.DeployableGGUF, Target: "size=2MB"}
	job.SetDefaults()
	user := linkTo(t, dir)
	user.host = host.New(evaluator.Options{})
	defer user.host.Pool.Close()
	name, err := user.Submit(ctx, "id", "", job, payload.Tuning{})
	require.NoError(t, err)
	r, err := linkTo(t, dir).Host(ctx, name)
	require.NoError(t, err)
	require.NoError(t, r.Change(ctx, false, func() error { return nil }))
	there, err := jobs.ReadRun(r.Folder)
	require.NoError(t, err)
	require.NotEqual(t, folder, there.Model)
	for name, want := range wanted {
		_, err := os.Stat(filepath.Join(there.Model, name))
		require.Equal(t, want, err == nil, name)
	}
}
