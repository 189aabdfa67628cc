package collection

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/hub/hubtest"
)

func TestCheck(t *testing.T) {
	server := hubtest.New(t)
	old := server.Commit("o/n", map[string]string{"a": "1"})
	newest := server.Commit("o/n", map[string]string{"a": "2"})
	server.Branch("o/n", "v1", old)
	client := hub.New(server.Env(t.TempDir()))
	for _, c := range []struct {
		ref, commit string
		batch       []string
		uploading   bool
		want        string
	}{
		{"hf:o/n", old, nil, false, Stale}, {"hf:o/n", newest, nil, false, Current}, {"hf:o/n@v1", old, nil, false, Current},
		{"hf:o/n@" + old, old, nil, false, Fixed}, {"n.gguf", "", nil, false, Fixed}, {"hf:o/gone", old, nil, false, Unknown},
		{"hf:o/n", newest, []string{"Q2_K"}, false, Unfinished}, {"hf:o/n", newest, nil, true, Unfinished},
	} {
		made := Collection{Folder: t.TempDir(), Manifest: Manifest{Version: version, Batch: c.batch, Recipe: Recipe{Base: Base{Ref: c.ref, Commit: c.commit}, Pattern: DefaultPattern}}}
		must(t, made.save())
		s, err := Check(t.Context(), client, Entry{Folder: made.Folder, Uploading: c.uploading})
		if s.State != c.want || (err != nil) != (c.want == Unknown) {
			t.Errorf("%+v: %s, %v", c, s.State, err)
		}
	}
}

func TestRegistry(t *testing.T) {
	r, kept := Registry(filepath.Join(t.TempDir(), "collections")), Entry{Folder: t.TempDir(), Command: "again"}
	unlock, err := r.Lock(kept.Folder)
	must(t, err)
	defer unlock()
	if _, err := r.Lock(kept.Folder); !errors.Is(err, durable.ErrLocked) {
		t.Errorf("a second lock: %v", err)
	}
	must(t, errors.Join(os.WriteFile(filepath.Join(kept.Folder, ManifestFile), nil, 0o644), r.Note(kept), r.Note(Entry{Folder: t.TempDir()})))
	if all, err := r.List(); err != nil || len(all) != 1 || all[0] != kept {
		t.Errorf("%v, %v; want only the collection that still exists", all, err)
	}
}
