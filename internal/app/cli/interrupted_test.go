package cli

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/jobs"
)

// smallDisk mounts a disk of 3 MiB.
func smallDisk(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=3m", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("needs the right to mount a small disk: %v: %s", err, out)
	}
	t.Cleanup(func() { exec.Command("umount", dir).Run() }) //nolint:errcheck // the folder is removed next, which says so
	return dir
}

// A disk that has room for the first file of a job, but not for all, is an error before any work.
func TestDiskOfFiles(t *testing.T) {
	t.Parallel()
	dir := smallDisk(t)
	r := call(t, dataEnv(t), "run", "--size", "1.8MB,2MB", "--out", filepath.Join(dir, "run"))
	if r.code != exitFailed || strings.Count(r.err, "\n") != 1 || !strings.Contains(r.err, "3.80 MB to "+dir) || !strings.Contains(r.err, "--out") {
		t.Errorf("exit code %d: %s", r.code, r.err)
	}
}

// A disk without room for the server's database is an error at once.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	dir := smallDisk(t)
	got := call(t, map[string]string{"PARETOPRESS_DATA": dir}, "run")
	if got.code != exitFailed || !strings.Contains(got.err, dir) || !strings.Contains(got.err, "--data") {
		t.Errorf("exit code %d: %s", got.code, got.err)
	}
}

// TestJobsThatStandStill checks what jobs says of jobs that no server has, with the budget in
// force.
func TestJobsThatStandStill(t *testing.T) {
	t.Parallel()
	env := dataEnv(t)
	for _, id := range []string{"crashed", "stopped"} {
		folder := filepath.Join(env["PARETOPRESS_DATA"], "runs", id)
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		job := jobs.Run{Budget: 150_000}
		job.SetDefaults()
		if err := errors.Join(jobs.WriteID(folder, id), job.Write(folder)); err != nil {
			t.Fatal(err)
		}
	}
	stopped := filepath.Join(env["PARETOPRESS_DATA"], "runs", "stopped")
	if err := jobs.Limit(stopped, jobs.Limits{Budget: 250_000}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(stopped, catalog.StateInterrupted), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	got := call(t, env, "jobs")
	for _, want := range []string{"unfinished", "0/150k", "interrupted", "0/250k"} {
		if !strings.Contains(got.out, want) {
			t.Errorf("no %s in\n%s", want, got.out)
		}
	}
	if !strings.Contains(got.err, "paretopress jobs resume ID") {
		t.Errorf("does not say how to go on: %s", got.err)
	}
	if got := call(t, env, "jobs", "stop", "stopped"); got.code != exitFailed || !strings.Contains(got.err, "paretopress jobs resume stopped") {
		t.Errorf("stop: exit code %d: %s", got.code, got.err)
	}
	if got := call(t, env, "jobs", "cancel", "crashed"); got.code != 0 || !strings.Contains(got.out, "crashed is cancelled") {
		t.Errorf("cancel: exit code %d: %s%s", got.code, got.err, got.out)
	}
	if got := call(t, env, "jobs"); !strings.Contains(got.out, catalog.StateCancelled) {
		t.Errorf("not cancelled:\n%s", got.out)
	}
	if got := call(t, env, "run", "--resume", "--out", stopped, "--seed", "3", "--budget", "2M"); got.code != exitUsage || !strings.Contains(got.err, "--seed") || strings.Contains(got.err, "--budget") {
		t.Errorf("resumed with another seed: exit code %d: %s", got.code, got.err)
	}
}

// TestWhyJobsStandStill checks that jobs tells cancelled, failed and killed jobs apart, and that
// each note takes the place of the one before.
func TestWhyJobsStandStill(t *testing.T) {
	t.Parallel()
	env := dataEnv(t)
	folder := filepath.Join(env["PARETOPRESS_DATA"], "runs", "one")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	job := jobs.Run{}
	job.SetDefaults()
	if err := errors.Join(jobs.WriteID(folder, "one"), job.Write(folder)); err != nil {
		t.Fatal(err)
	}
	for _, state := range []string{catalog.StateKilled, catalog.StateFailed, catalog.StateCancelled, catalog.StateInterrupted, catalog.StateKilled, ""} {
		if err := catalog.MarkStopped(folder, state); err != nil {
			t.Fatal(err)
		}
		row, err := catalog.ReadRow("one", folder)
		if want := cmp.Or(state, catalog.StateUnfinished); err != nil || row.State != want {
			t.Errorf("%q, want %q, %v", row.State, want, err)
		}
	}
}
