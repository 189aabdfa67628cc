package resolve

import (
	"context"
	"fmt"
	"time"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
)

// Forecast measures how long a run will take here.
func (rs *Resolver) Forecast(ctx context.Context, p RunPlan) (forecast.Forecast, error) {
	defer machine.CollectLargeHeap() // The run loads the model again.
	h := host.New(rs.Options())
	defer func() { _ = h.Close() }() // opened for reading only
	return forecast.MeasureIn(ctx, h, p.Job, p.Searched)
}

// ForecastText formats a forecast: when the first answer is there, and what follows unless the run
// is quick.
func ForecastText(f forecast.Forecast, p RunPlan) string {
	if p.Quick {
		return fmt.Sprintf("the file after about %s", ui.About(f.Text+f.Levels))
	}
	if f.Refine > 0 {
		condition := ""
		if p.Job.Time == 0 && !p.Job.ForcesRefinement() {
			condition = " (unless a short trial predicts little gain)"
		}
		return fmt.Sprintf("the initial result after about %s, then about %s to refine it%s and %s to measure its "+
			"quality; if a search is worthwhile, it adds up to %s",
			ui.About(f.Text+f.Levels), ui.About(f.Refine), condition, ui.About(f.HeldOut), ui.About(f.Search))
	}
	if f.Search == 0 {
		return fmt.Sprintf("the file after about %s, then %s to measure its quality", ui.About(f.Text+f.Levels), ui.About(f.HeldOut))
	}
	return fmt.Sprintf("the initial result after about %s, then up to %s to search for a better one and %s to measure its quality", ui.About(f.Text+f.Levels), ui.About(f.Search), ui.About(f.HeldOut))
}

// TimeNote says so where the first answer takes longer than the time that a job is given, if it has
// any: it is made all the same. Otherwise it returns "".
func TimeNote(limit time.Duration, f forecast.Forecast) string {
	first := f.Text + f.Levels
	if limit <= 0 || first <= limit {
		return ""
	}
	return fmt.Sprintf("--time %v starts counting only after the initial result, which takes about %s", limit, ui.About(first))
}

// TextNote says how long the model writes a text, if that is worth a person's while, and what saves
// the time. Otherwise it returns "".
func TextNote(text time.Duration) string {
	if text < 10*time.Second {
		return ""
	}
	return fmt.Sprintf("about %s of that time is spent generating calibration data; to skip this step, "+
		"pass --text FILE with text that is typical of your use", ui.About(text))
}

// CheckNote says that the forecast omits the final check, or returns "" if a run of the model has
// none. The check's time depends on the llama.cpp build and on the length of the model's answers.
func CheckNote(p RunPlan, ck *model.Checkpoint) string {
	if !p.Check || p.Quick || len(p.Job.Files()) == 0 || !p.Job.Runtime().Presets || !filecheck.HasChatTemplate(ck) {
		return ""
	}
	return "these times exclude the final check of the model's answers, which can take as long as the " +
		"initial result or longer; --no-check skips it"
}

// DiskText formats the disk space of a forecast.
func DiskText(f forecast.Forecast) string {
	text := ui.Megabytes(max(f.Disk, 1000)) // whatever a run does, it writes some numbers
	if f.DiskMost > f.Disk+f.Disk/10 {
		text += fmt.Sprintf(", at most %s if the search needs every level", ui.Megabytes(f.DiskMost))
	}
	return text
}
