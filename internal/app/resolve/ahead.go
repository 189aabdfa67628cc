package resolve

import (
	"context"
	"fmt"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/model"
)

// Undownloaded is a model of the hub whose weights are not here. It is the error of a dry run that
// wants to open it.
type Undownloaded struct {
	*hub.Lacking
	Config model.Config
}

// lookAhead says what a run will take before the weights of its model are downloaded, and returns
// an error if it cannot fit. A dry run downloads none, nor does a job for other machines:
// they get an [*Undownloaded].
func (rs *Resolver) lookAhead(r RunRequest, l *hub.Lacking) error {
	text, err := plaintext.Decode(l.Config)
	if err != nil {
		return err
	}
	c, err := model.ParseConfig(text)
	if err != nil {
		return err
	}
	told := rs.Ahead != nil // of the model, if this is its teacher
	if !told {
		rs.Ahead = &Undownloaded{l, c}
	}
	if r.Dry || r.Away && r.Out == "" && !r.Job.PrunesVocabulary() { // Other runs need their model here.
		return &Undownloaded{l, c}
	}
	job, err := rs.withDefaults(r)
	if err != nil || told {
		return err
	}
	on := FitsAhead(job, c, l.Bytes)
	for _, remark := range on.Remarks {
		rs.Say("%s", remark)
	}
	if on.Pointless != nil && !r.Force {
		return on.Pointless
	}
	if rs.Site.Elsewhere() { // whose workers may be anywhere
		rs.Say("ahead   %s to download", ui.Megabytes(l.Bytes))
		return nil
	}
	o := rs.Outlook(job, c)
	rs.Say("ahead   %s to download; then expect %s", ui.Megabytes(l.Bytes), OutlookText(o))
	return rs.CheckAhead(job, rs.Ahead, o)
}

// Outlook estimates what a run will take on this machine.
func (rs *Resolver) Outlook(job jobs.Run, c model.Config) forecast.Outlook {
	w := forecast.WorkOf(job, c)
	w.Threads = rs.ThreadCount()
	if job.Method == jobs.MethodGuided && job.Quantizes() && job.Deployable != "" { // others build all levels first
		w = forecast.TimeCPU(c, w)
	}
	return forecast.Ahead(c, w)
}

// OutlookText formats an outlook.
func OutlookText(o forecast.Outlook) string {
	text := fmt.Sprintf("%s of disk space and %s of RAM", ui.Megabytes(o.Inputs+o.Files), ui.Megabytes(o.Memory))
	if first := o.Text + o.Levels; first > 0 {
		return fmt.Sprintf("the initial file after about %s, using %s", ui.About(first), text)
	}
	return "to use " + text
}

// CheckAhead returns an error that says what would fit if a run does not fit on this machine.
func (rs *Resolver) CheckAhead(job jobs.Run, u *Undownloaded, o forecast.Outlook) error {
	folder, free, known := machine.DiskOf(job.Bank)
	need, what := o.Files, "the run needs"
	if cache, _, ok := machine.DiskOf(u.Folder); ok && machine.SameDisk(cache, folder) {
		need, what = need+u.Bytes, "the model and the run need"
	}
	if known && need > free {
		return fmt.Errorf("%s %s on the disk of %s, but only %s are free: "+
			"choose another disk with --data (or with HF_HOME for the model), or use a smaller model", what, ui.Megabytes(need), folder, ui.Megabytes(free))
	}
	most := rs.Cache.Most.bytes()
	if o.Memory <= most {
		return nil
	}
	var fits []string
	w := forecast.WorkOf(job, u.Config)
	for w.Tokens /= 2; w.Tokens >= leastCalibration; w.Tokens /= 2 {
		if forecast.Ahead(u.Config, w).Memory <= most {
			fits = append(fits, fmt.Sprintf("--calibration-tokens %d", w.Tokens))
			break
		}
	}
	if more := (o.Memory/1e8 + 1) * 1e8; more <= evaluator.MachineMemory() {
		fits = append(fits, fmt.Sprintf("--max-memory %.1fGB if other programs leave that much free", float64(more)/1e9))
	}
	fits = append(fits, "a smaller model")
	return fmt.Errorf("the run needs %s of memory but is limited to %s (--max-memory): use %s", ui.Megabytes(o.Memory), ui.Megabytes(most), strings.Join(fits, ", or "))
}

// leastCalibration is the least number of tokens to calibrate on that a run is advised to take.
const leastCalibration = 8192

// leaveRoom has caches take no more than what a run leaves of the memory, unless the user says how
// much they get.
func (rs *Resolver) leaveRoom(ctx context.Context, job jobs.Run) error {
	if job.Model == jobs.Builtin || rs.Site.Elsewhere() {
		return nil
	}
	ck, err := rs.OpenAny(ctx, job.Model)
	if err != nil {
		return err
	}
	if c := ck.Config(); evaluator.InEngine(c) {
		rs.Cache.needed = forecast.Ahead(c, forecast.WorkOf(job, c)).Memory
	}
	return nil
}
