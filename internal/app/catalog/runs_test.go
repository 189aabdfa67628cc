package catalog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// TestIDs checks that commands can take the ids of jobs, whatever the letters of their names, and
// that jobs of earlier versions keep theirs.
func TestIDs(t *testing.T) {
	t.Parallel()
	s := Catalog{Data: t.TempDir()}
	for name, want := range map[string]string{"small-quant": "small-quant-", "模型-quant": "job-quant-", "--x": "job-x-"} {
		if id, folder, err := s.Known(name, nil); err != nil || folder != "" || !strings.HasPrefix(id, want) {
			t.Errorf("%s: id %s in %q, %v", name, id, folder, err)
		}
	}
	some := t.TempDir()
	if err := (jobs.Run{}).Write(some); err != nil {
		t.Fatal(err)
	}
	key, err := RunKey(some)
	if err != nil {
		t.Fatal(err)
	}
	id := idOf("模型", key)
	folder := filepath.Join(s.RunsDir(), id)
	if err := errors.Join(jobs.Run{}.Write(folder), jobs.WriteID(folder, id)); err != nil {
		t.Fatal(err)
	}
	if got, at, err := s.Known("模型", key); err != nil || got != id || at != folder {
		t.Errorf("an earlier job has the id %s in %s, had %s in %s, %v", got, at, id, folder, err)
	}
}

// TestDataFolderReadOnly checks that the way out is named where a data folder cannot be written to,
// and only there.
func TestDataFolderReadOnly(t *testing.T) {
	s := &Catalog{Data: "/home/ann/.local/share/paretopress"}
	denied := func(op, path string) error {
		return fmt.Errorf("runs: %w", &fs.PathError{Op: op, Path: path, Err: fs.ErrPermission})
	}
	for _, c := range []struct {
		err  error
		hint bool
	}{
		{denied("mkdir", "/home/ann/.local"), true},
		{denied("mkdir", s.Data+"/runs"), true},
		{denied("open", s.Data+"/lock"), true},
		{denied("mkdir", "/models/out"), false},
		{denied("open", "/home/ann"), false},
		{errors.New("mkdir"), false},
	} {
		if got := s.ExplainData(c.err); strings.Contains(got.Error(), "--data or PARETOPRESS_DATA") != c.hint || !errors.Is(got, c.err) {
			t.Errorf("%v: %v", c.err, got)
		}
	}
	if s.ExplainData(nil) != nil {
		t.Error("no error is one")
	}
}

// A run in the data folder is found by its id, wherever it lies and however the folder is named.
func TestRegisterRun(t *testing.T) {
	t.Chdir(t.TempDir())
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for _, data := range []string{"data", filepath.Join(here, "other")} {
		s := Catalog{Data: data}
		for id, folder := range map[string]string{"inside": filepath.Join(here, filepath.Base(data), "runs", "inside"), "outside": filepath.Join(here, "elsewhere")} {
			if err := os.MkdirAll(folder, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(folder, jobdir.RunJob), nil, 0o644); err != nil {
				t.Fatal(err)
			}
			if err := s.RegisterRun(id, folder); err != nil {
				t.Fatal(err)
			}
			if found, err := s.FindJob(id, "run"); err != nil || found != folder {
				t.Errorf("--data %s: job %s is found in %q, want %q: %v", data, id, found, folder, err)
			}
			if found, err := s.FindRun(id[:3]); err != nil || found != folder {
				t.Errorf("--data %s: job %s is found in %q, want %q: %v", data, id[:3], found, folder, err)
			}
		}
		if err := s.RegisterRun("outer", filepath.Join(here, "elsewhere")); err != nil {
			t.Fatal(err)
		}
		if _, err := s.FindRun("out"); err == nil || !strings.Contains(err.Error(), "2 jobs have ids like out: outer, outside") {
			t.Errorf("several: %v", err)
		}
	}
}
