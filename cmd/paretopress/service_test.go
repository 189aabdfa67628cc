package main

import (
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/internal/modeltest"
)

const testKey = "0707070707070707070707070707070707070707070707070707070707070707"

// tinyJob returns a job that writes a file of a tiny model, whose model and text are local files.
func tinyJob(t *testing.T) []string {
	t.Helper()
	return []string{"--model", modeltest.Folder(t), "--text", proseFile(t), "--bpw", "6", "--types", "q8_0,q4_0", "--seq-len", "32", "--max-windows", "16",
		"--calibration-tokens", "256", "--budget", "3000", "--numerics", "exact"}
}

// row is a line of `jobs --json`.
type row struct{ ID, State, Target, Team, Why string }

// await waits until the jobs that a machine lists have a row for which ok is true, and returns it.
func (s *site) await(machine string, ok func(row) bool) row {
	s.t.Helper()
	for began := time.Now(); ; time.Sleep(300 * time.Millisecond) {
		var rows []row
		require.NoError(s.t, json.Unmarshal([]byte(s.ask(machine, "jobs", "--json")), &rows))
		if at := slices.IndexFunc(rows, ok); at >= 0 {
			return rows[at]
		}
		require.Less(s.t, time.Since(began), 2*time.Minute, "%+v", rows)
	}
}

// TestSubmitAndLeave hands over an encrypted job that heals, whose laptop then loses model and
// text. The only worker has a full disk at first, and loses its folders later. A third machine
// fetches the file.
func TestSubmitAndLeave(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	job := append(tinyJob(t), "--heal", "best", "--heal-steps", "3", "--team", "red")
	job[1], _ = modeltest.Chat(t) // whose answers the worker checks
	want := undisturbed(t, job)
	s := newSite(t, 0, rand.New(rand.NewPCG(chaos, 7)), "PARETOPRESS_KEY="+testKey, "PARETOPRESS_TAKE_OVER=2s")
	stranger := s.on("stranger", []string{"PARETOPRESS_KEY="}, "worker", "--store", s.bucket.url)
	submit := s.on("laptop", nil, append([]string{"run", "--detach", "--store", s.bucket.url}, job...)...)
	submit.succeeds(t)
	require.Contains(t, submit.err.String(), "that has the key with id ")
	id := strings.TrimSpace(submit.out.String())
	require.Equal(t, id+"\n", s.ask("laptop", submit.Args[1:]...))
	require.NoError(t, errors.Join(os.RemoveAll(job[1]), os.Remove(job[3])))
	stranger.says(t, "lacks its encryption key")

	free := s.fill(0)
	worker := s.work(0)
	worker.says(t, "stops taking tasks")
	require.Contains(t, s.ask("admin", "store", "prune", "--older-than", "0s", "--store", s.bucket.url), "removed 0 objects")
	free()
	worker.says(t, "step=Evaluate")
	free = s.fill(0)
	worker.says(t, "has stopped taking tasks")
	free()
	worker.says(t, "step=Heal")
	worker.kill()
	require.NoError(t, os.RemoveAll(filepath.Join(s.dir, "worker0")))
	s.work(1)

	require.NotContains(t, s.ask("desk", "jobs", "watch", "--json", id), `"failed": [`)
	require.Equal(t, row{ID: id, State: "done", Target: "bpw=6", Team: "red"}, s.await("desk", func(row) bool { return true }))
	checkFront(t, s.bring(id), want)
	require.Regexp(t, `\ncheck +\S+\.gguf answers `, s.ask("desk", "jobs", "watch", id))
	require.FileExists(t, filepath.Join(s.bring(id), "checks.json"))
	extend := s.on("desk", nil, "jobs", "extend", id, "--tokens", "1k")
	extend.says(t, id+" is done: there is nothing left to change")
	require.Equal(t, id+" is done\n", s.ask("desk", "jobs", "resume", id))
	file := filepath.Join(t.TempDir(), "best.gguf.tmp")
	s.ask("desk", "export", id, "best", "--out", file)
	require.FileExists(t, file+".md")
	inputs, err := filepath.Glob(filepath.Join(s.dir, "desk", "store-cache", "*", "inputs"))
	require.NoError(t, err)
	require.Empty(t, inputs, "the file comes without the model")
	s.ask("desk", "eval", id, "best") // which needs the model too

	require.Contains(t, s.ask("admin", "store", "prune", "--store", s.bucket.url), "removed 0 objects")
	require.Contains(t, s.ask("admin", "store", "prune", "--older-than", "0s", "--store", s.bucket.url), "removed "+id)
	require.NotRegexp(t, "objects|banks|scores|journals|trainings", s.ask("admin", "store", "ls", "--store", s.bucket.url))
	require.NoError(t, stranger.Process.Signal(syscall.SIGTERM))
	stranger.succeeds(t)
}

// TestTakeOver: a worker goes on with the run of a laptop that has gone, and the laptop gets the
// result when it is back. The worker has a key that the laptop lacks.
func TestTakeOver(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	job := tinyJob(t)
	want := undisturbed(t, job)
	s := newSite(t, 0, rand.New(rand.NewPCG(chaos, 8)))
	s.begin("run", job)
	s.home.says(t, "model   ") // it is prepared, and goes no further without workers
	s.home.kill()
	worker := s.on("worker", []string{"PARETOPRESS_KEY=" + testKey}, "worker", "--store", s.bucket.url, "--take-over", "1s")
	worker.says(t, "job done")
	checkFront(t, s.bring(s.await("desk", func(r row) bool { return r.State == "done" }).ID), want)
	s.await("laptop", func(r row) bool { return r.State == "done" })
	worker.kill()
	s.ask("laptop", "front", s.out)
	checkFront(t, s.out, want)
	s.resume()
	s.finish(want)
	files, err := filepath.Glob(filepath.Join(s.out, "*.gguf"))
	require.NoError(t, err)
	require.Len(t, files, 1)
}

// TestServicePage runs what docs/guides/service.md shows: the workers of its unit file and its container,
// its schedule for two nights, and the metrics of its alarms.
func TestServicePage(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/guides/service.md")
	require.NoError(t, err)
	block := func(kind string) string {
		return regexp.MustCompile("(?s)```" + kind + "\n(.*?)```").FindStringSubmatch(string(page))[1]
	}
	s := newSite(t, 0, rand.New(rand.NewPCG(chaos, 9)))
	worker := func(machine, text string) *program {
		text = strings.NewReplacer("box:7233", s.network.address, "s3://models/paretopress", s.bucket.url, "/var/lib/paretopress", filepath.Join(s.dir, machine),
			"/var/cache/paretopress", t.TempDir(), "0.0.0.0:9090", "127.0.0.1:0", `", "`, " ", `"]`, "").Replace(text)
		env := []string{"PARETOPRESS_STORE=" + s.bucket.url} // a container is given it when it starts
		for _, line := range regexp.MustCompile(`(?m)^(?:Environment=|ENV )(.*)`).FindAllStringSubmatch(text, -1) {
			env = append(env, strings.Fields(line[1])...)
		}
		return s.on(machine, env, strings.Fields(regexp.MustCompile(`/usr/local/bin/paretopress (.*)`).FindStringSubmatch(text)[1])...)
	}
	unit := worker("unit", block("ini"))

	c, err := client.Dial(client.Options{HostPort: s.network.address})
	require.NoError(t, err)
	defer c.Close()
	flag := func(name string) string {
		return strings.Trim(regexp.MustCompile("--" + name + ` ('.*?'|\S+)`).FindStringSubmatch(block("sh"))[1], "'")
	}
	job := tinyJob(t)
	input := strings.NewReplacer("hf:owner/name", job[1], `"4.5GB"`, `"27kB", "quick": true, "seq-len": 32, "text": "`+job[3]+`"`).Replace(flag("input"))
	schedule, err := c.ScheduleClient().Create(t.Context(), client.ScheduleOptions{ID: flag("schedule-id"), Spec: client.ScheduleSpec{CronExpressions: []string{flag("cron")}},
		Action: &client.ScheduleWorkflowAction{ID: flag("workflow-id"), Workflow: flag("type"), TaskQueue: flag("task-queue"), Args: []any{json.RawMessage(input)}}})
	require.NoError(t, err)
	night := func(not string) string {
		require.NoError(t, schedule.Trigger(t.Context(), client.ScheduleTriggerOptions{Overlap: enumspb.SCHEDULE_OVERLAP_POLICY_ALLOW_ALL}))
		r := s.await("desk", func(r row) bool { return r.ID != not && (r.State == "done (quick)" || r.State == "failed") })
		require.Equal(t, row{ID: r.ID, State: "done (quick)", Target: "size=27kB", Team: "search"}, r)
		return r.ID
	}
	first := night("")

	container := worker("container", block("dockerfile")) // a rolling update
	container.says(t, "evaluations at once")
	require.NoError(t, unit.Process.Signal(syscall.SIGTERM))
	unit.succeeds(t)
	second := night(first)
	require.NotEqual(t, filepath.Base(s.bring(first)), filepath.Base(s.bring(second)))
	export := strings.Fields(regexp.MustCompile(`(?m)^paretopress (export [^#]*)`).FindStringSubmatch(block("sh"))[1])
	export[slices.Index(export, ".")] = t.TempDir()
	for began := time.Now(); ; time.Sleep(300 * time.Millisecond) { // the server's lists lag behind its workflows
		morning := s.on("desk", nil, export...)
		if morning.succeeds(t); strings.Contains(morning.err.String(), " is "+second) {
			break
		}
		require.Less(t, time.Since(began), time.Minute, morning.err.String())
	}
	require.Contains(t, s.ask("desk", "jobs", "--team", "search"), second)
	require.Empty(t, s.ask("desk", "jobs", "--team", "other"))
	require.Regexp(t, `"level":"INFO","msg":"step completed","machine":".+","job":"nightly-.+","step":"WriteFiles"`, container.err.String())

	require.NoError(t, os.Remove(job[3])) // the third night fails
	require.NoError(t, schedule.Trigger(t.Context(), client.ScheduleTriggerOptions{Overlap: enumspb.SCHEDULE_OVERLAP_POLICY_ALLOW_ALL}))
	third := s.await("desk", func(r row) bool { return r.State == "failed" })
	require.Equal(t, "search", third.Team)
	var stale struct {
		Run   string
		Notes []string
	}
	require.NoError(t, json.Unmarshal([]byte(s.ask("desk", append(export, "--json")...)), &stale))
	require.Equal(t, second, stale.Run)
	require.Equal(t, []string{"a later run has not finished: " + third.ID + " (failed); " + third.Why}, stale.Notes)
	require.Contains(t, s.ask("desk", "jobs", "show", flag("schedule-id")), third.Why)

	_, err = c.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: "wrong", TaskQueue: flag("task-queue")}, flag("type"), "size: 2MB\nout: /etc")
	require.NoError(t, err)
	require.Contains(t, s.await("desk", func(r row) bool { return r.ID == "wrong" && r.State == "failed" }).Why, `there is no setting "out"`)

	pages := regexp.MustCompile(`http://[\d.:]+`).FindString(container.err.String())
	get := func(path string) (int, string) {
		response, err := http.Get(pages + path)
		require.NoError(t, err)
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return response.StatusCode, string(body)
	}
	_, metrics := get("/metrics")
	for _, name := range append(regexp.MustCompile(`paretopress_\w+`).FindAllString(block("promql"), -1), `paretopress_team_seconds_total{team="search"}`) {
		require.Contains(t, metrics, "\n"+name)
	}
	code, body := get("/readyz")
	require.Equal(t, http.StatusOK, code, body)
	s.server.kill()
	container.says(t, "the server does not answer")
	code, _ = get("/readyz")
	require.Equal(t, http.StatusServiceUnavailable, code)
	code, body = get("/healthz")
	require.Equal(t, http.StatusOK, code)
	require.Contains(t, body, "disk_free_bytes")
}

// TestDriveAway takes the drive of a store away during a job, which leaves an empty mount point.
func TestDriveAway(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	s := newSite(t, 0, rand.New(rand.NewPCG(chaos, 10)))
	drive := filepath.Join(t.TempDir(), "store")
	require.NoError(t, os.Mkdir(drive, 0o755))
	s.bucket.url = drive
	worker := s.work(0)
	s.workers = []*program{worker}
	s.detach(lightJob(t))
	worker.says(t, "step=Advance")
	require.NoError(t, worker.Process.Signal(freeze)) // a mount point is never missing in between
	require.NoError(t, errors.Join(os.Rename(drive, drive+".away"), os.MkdirAll(drive, 0o755), worker.Process.Signal(thaw)))
	worker.says(t, "stops taking tasks")
	require.Eventually(t, func() bool { return os.RemoveAll(drive) == nil && os.Rename(drive+".away", drive) == nil }, time.Second, time.Millisecond)
	s.finish(referenceFront(t))
}
