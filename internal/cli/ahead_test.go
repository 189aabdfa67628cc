package cli

import (
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/hub/hubtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// gotWeights reports whether weights were downloaded since the last call.
func gotWeights(s *hubtest.Server) bool {
	return slices.ContainsFunc(s.Requests(), func(r hubtest.Request) bool { return r.Content && r.Method == "GET" })
}

// TestDryRunAhead checks that a dry run says what a model will take without its weights, and names
// the same job as one that has them.
func TestDryRunAhead(t *testing.T) {
	s, commit, env := hubEnv(t)
	args := []string{"run", "--dry-run", "--model", "hf:o/small", "--size", "2MB", "--text", builtinText(t, 100_000)}
	o := object(t, env, args...)
	if gotWeights(s) {
		t.Error("a dry run downloads weights")
	}
	cost := o["cost"].(map[string]any)
	if o["job"].(map[string]any)["model"] != "hf:o/small@"+commit || o["download_bytes"].(float64) < 1e6 || o["memory_bytes"].(float64) < 1e6 ||
		cost["bank_bytes"].(float64) < 1e6 || cost["seconds"].(map[string]any)["levels"].(float64) <= 0 {
		t.Errorf("says %v", o)
	}
	if r := call(t, env, args...); r.code != 0 || !strings.Contains(r.out, "\n# ahead   7.") || !strings.Contains(r.out, " to download; then the first file after about ") {
		t.Errorf("code %d, %s%s", r.code, r.out, r.err)
	}
	if r := call(t, env, "run", "--dry-run", "--model", "hf:o/small", "--size", "Q4_K_M"); r.code != 0 || !strings.Contains(r.err, "as a file in Q4_K_M has") || gotWeights(s) {
		t.Errorf("code %d, %s%s", r.code, r.out, r.err)
	}
	for _, flag := range []string{"--size", "--memory"} {
		if r := call(t, env, "run", "--model", "hf:o/small", flag, "300kB"); r.code != exitUsage || !strings.Contains(r.err, flag+" 300kB is out of reach") || gotWeights(s) {
			t.Errorf("code %d, %s%s", r.code, r.out, r.err)
		}
	}
	object(t, env, "model", "info", "hf:o/small")
	if measured := object(t, env, args...); measured["run"] != o["run"] || measured["download_bytes"] != nil {
		t.Errorf("with the weights here it is %v, before %v", measured["run"], o["run"])
	}
}

// TestRunUnfit checks that a run which cannot fit stops before the download.
func TestRunUnfit(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
	s, _, env := hubEnv(t)
	r := call(t, env, "run", "--model", "hf:o/small", "--size", "2MB", "--max-memory", "300MB")
	if lines := strings.Split(strings.TrimSpace(r.err), "\n"); r.code != exitFailed || len(lines) != 2 || !strings.HasPrefix(lines[0], "ahead   7.") || !strings.Contains(lines[1], "may take 300.00 MB (--max-memory)") {
		t.Errorf("code %d, %s", r.code, r.err)
	}
	if gotWeights(s) {
		t.Error("the weights were downloaded")
	}
}

// TestCheckAhead checks what is advised to those whose disk or memory is too small.
func TestCheckAhead(t *testing.T) {
	c := model.Config{Arch: "llama", Layers: 32, Hidden: 4096, Heads: 32, KVHeads: 8, HeadDim: 128, FFN: 14336, Vocab: 128256}
	job := jobs.Run{Text: "a", CalibrationTokens: 65536, Target: "size=4.5GB", Bank: t.TempDir()}
	for name, tt := range map[string]struct {
		download int64
		files    int64
		most     maxMemory
		want     []string
	}{
		"fits":                   {1, 1, math.MaxInt64, nil},
		"disk":                   {1, math.MaxInt64 / 2, math.MaxInt64, []string{"--data", "a smaller model"}},
		"disk of the model":      {math.MaxInt64 / 2, 1, math.MaxInt64, []string{"the model and the run need", "HF_HOME"}},
		"memory for fewer words": {1, 1, 4.1e9, []string{"may take 4.10 GB", "--calibration-tokens 32768", "a smaller model"}},
		"memory":                 {1, 1, 300e6, []string{"may take 300.00 MB", "a smaller model"}},
	} {
		s := &session{cache: cacheMemory{most: tt.most}}
		o := forecast.Ahead(c, forecast.WorkOf(job, c))
		o.Files = tt.files
		err := s.checkAhead(job, &undownloaded{&hub.Lacking{Bytes: tt.download, Folder: job.Bank}, c}, o)
		if (err != nil) != (tt.want != nil) {
			t.Errorf("%s: error %v", name, err)
		}
		for _, part := range tt.want {
			if err != nil && !strings.Contains(err.Error(), part) {
				t.Errorf("%s: %v does not say %q", name, err, part)
			}
		}
	}
}

func TestOutlookText(t *testing.T) {
	o := forecast.Outlook{Inputs: 8e9, Files: 9e9, Memory: 5e9}
	if got, want := outlookText(o), "17.00 GB of disk and 5.00 GB of memory"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	o.Text, o.Levels = time.Hour, 2*time.Hour
	if got, want := outlookText(o), "the first file after about 3.0h, with 17.00 GB of disk and 5.00 GB of memory"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestCacheRoom checks that caches leave a job what it needs.
func TestCacheRoom(t *testing.T) {
	for _, tt := range []struct {
		c    cacheMemory
		want int64
	}{
		{cacheMemory{most: 4e9, needed: 1e9}, 1e9},
		{cacheMemory{most: 4e9, needed: 3.5e9}, 0.5e9},
		{cacheMemory{most: 4e9, needed: 5e9}, -1},
		{cacheMemory{most: 4e9, needed: 5e9, bytes: 2e9}, 2e9},
	} {
		if got := tt.c.size(); got != tt.want {
			t.Errorf("%+v: %d bytes for caches, want %d", tt.c, got, tt.want)
		}
	}
}
