package resolve

import (
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/machine"
)

func TestTextNote(t *testing.T) {
	if got, want := TextNote(4*time.Minute), "about 4m of that time is spent generating calibration data; to skip this step, pass --text FILE with text that is typical of your use"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := TextNote(3 * time.Second); got != "" {
		t.Errorf("three seconds are worth saving: %s", got)
	}
}

func TestForecastText(t *testing.T) {
	f := forecast.Forecast{Levels: 130 * time.Second, Search: 90 * time.Minute, HeldOut: 12 * time.Second}
	if got, want := ForecastText(f, RunPlan{Quick: true}), "the file after about 2m"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got, want := ForecastText(f, RunPlan{}), "the initial result after about 2m, then up to 1.5h to search for a better one and 12s to measure its quality"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestTimeNote(t *testing.T) {
	f := forecast.Forecast{Text: 4 * time.Minute, Levels: 6 * time.Minute}
	if got := TimeNote(time.Minute, f); !strings.Contains(got, "--time 1m0s") || !strings.Contains(got, "about 10m") {
		t.Errorf("%q", got)
	}
	if got := TimeNote(time.Hour, f) + TimeNote(0, f); got != "" {
		t.Errorf("%q", got)
	}
}

func TestDiskText(t *testing.T) {
	for f, want := range map[forecast.Forecast]string{
		{Disk: 307e6, DiskMost: 864e6}: "307.00 MB, at most 864.00 MB if the search needs every level",
		{Disk: 307e6, DiskMost: 310e6}: "307.00 MB",
		{Disk: 4.5e9, DiskMost: 4.5e9}: "4.50 GB",
	} {
		if got := DiskText(f); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestCheckDisk(t *testing.T) {
	dir := t.TempDir() + "/not/there/yet"
	if err := checkDisk(dir, 1000); err != nil {
		t.Error(err)
	}
	if _, ok := machine.FreeDisk("/"); ok && checkDisk(dir, 1<<60) == nil {
		t.Error("there is room for an exabyte")
	}
}
