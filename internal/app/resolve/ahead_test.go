package resolve

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// TestCheckAhead checks what is advised to those whose disk or memory is too small.
func TestCheckAhead(t *testing.T) {
	c := model.Config{Arch: "llama", Layers: 32, Hidden: 4096, Heads: 32, KVHeads: 8, HeadDim: 128, FFN: 14336, Vocab: 128256}
	job := jobs.Run{Text: "a", CalibrationTokens: 65536, Target: "size=4.5GB", Bank: t.TempDir()}
	for name, tt := range map[string]struct {
		download int64
		files    int64
		most     MaxMemory
		want     []string
	}{
		"fits":                   {1, 1, math.MaxInt64, nil},
		"disk":                   {1, math.MaxInt64 / 2, math.MaxInt64, []string{"--data", "a smaller model"}},
		"disk of the model":      {math.MaxInt64 / 2, 1, math.MaxInt64, []string{"the model and the run need", "HF_HOME"}},
		"memory for fewer words": {1, 1, 4.1e9, []string{"is limited to 4.10 GB", "--calibration-tokens 32768", "a smaller model"}},
		"memory":                 {1, 1, 300e6, []string{"is limited to 300.00 MB", "a smaller model"}},
	} {
		s := &Resolver{Cache: CacheMemory{Most: tt.most}}
		o := forecast.Ahead(c, forecast.WorkOf(job, c))
		o.Files = tt.files
		err := s.CheckAhead(job, &Undownloaded{&hub.Lacking{Bytes: tt.download, Folder: job.Bank}, c}, o)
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
	if got, want := OutlookText(o), "to use 17.00 GB of disk space and 5.00 GB of RAM"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	o.Text, o.Levels = time.Hour, 2*time.Hour
	if got, want := OutlookText(o), "the initial file after about 3.0h, using 17.00 GB of disk space and 5.00 GB of RAM"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestCacheRoom checks that caches leave a job what it needs.
func TestCacheRoom(t *testing.T) {
	for _, tt := range []struct {
		c    CacheMemory
		want int64
	}{
		{CacheMemory{Most: 4e9, needed: 1e9}, 1e9},
		{CacheMemory{Most: 4e9, needed: 3.5e9}, 0.5e9},
		{CacheMemory{Most: 4e9, needed: 5e9}, -1},
		{CacheMemory{Most: 4e9, needed: 5e9, Bytes: 2e9}, 2e9},
	} {
		if got := tt.c.Size(); got != tt.want {
			t.Errorf("%+v: %d bytes for caches, want %d", tt.c, got, tt.want)
		}
	}
}

func TestContextIsCheckedBeforeTheDownload(t *testing.T) {
	for context, want := range map[string]bool{"": false, "4k": false, "8k": true} {
		err := FitsAhead(jobs.Run{Memory: "8GB", Context: context}, model.Config{MaxPositions: 4096}, 1).Pointless
		if (err != nil) != want {
			t.Errorf("context %q: got %v, want a refusal: %v", context, err, want)
		}
	}
}
