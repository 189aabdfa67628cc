package cli

import (
	"context"
	"fmt"
	"runtime"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/model"
)

// undownloaded is a model of the hub whose weights are not here. It is the error of a dry run that
// wants to open it.
type undownloaded struct {
	*hub.Lacking
	config model.Config
}

// lookAhead says what a run will take before the weights of its model are downloaded, and returns
// an error if it cannot fit. A dry run downloads none, nor does a job for other machines:
// they get an [*undownloaded].
func (s *session) lookAhead(r runRequest, l *hub.Lacking) error {
	text, err := plaintext.Decode(l.Config)
	if err != nil {
		return err
	}
	c, err := model.ParseConfig(text)
	if err != nil {
		return err
	}
	told := s.ahead != nil // of the model, if this is its teacher
	if !told {
		s.ahead = &undownloaded{l, c}
	}
	if r.dry || r.away && r.out == "" { // a run that has a folder here needs its model
		return &undownloaded{l, c}
	}
	job, err := s.withDefaults(r)
	if err != nil || told {
		return err
	}
	on := fitsAhead(job, c, l.Bytes)
	for _, remark := range on.remarks {
		s.say("%s", remark)
	}
	if on.pointless != nil && !r.force {
		return on.pointless
	}
	if s.external() { // whose workers may be anywhere
		s.say("ahead   %s to download", megabytes(l.Bytes))
		return nil
	}
	o := s.outlook(job, c)
	s.say("ahead   %s to download; then %s", megabytes(l.Bytes), outlookText(o))
	return s.checkAhead(job, s.ahead, o)
}

// outlook estimates what a run will take on this machine.
func (s *session) outlook(job jobs.Run, c model.Config) forecast.Outlook {
	w := forecast.WorkOf(job, c)
	w.Threads = runtime.GOMAXPROCS(0)
	if job.Method == jobs.MethodGuided && job.Quantizes() && job.Deployable != "" { // others build all levels first
		w.Speed = forecast.ProductSpeed()
	}
	return forecast.Ahead(c, w)
}

// outlookText formats an outlook.
func outlookText(o forecast.Outlook) string {
	text := fmt.Sprintf("%s of disk and %s of memory", megabytes(o.Inputs+o.Files), megabytes(o.Memory))
	if first := o.Text + o.Levels; first > 0 {
		return fmt.Sprintf("the first file after about %s, with %s", about(first), text)
	}
	return text
}

// checkAhead returns an error that says what would fit if a run does not fit on this machine.
func (s *session) checkAhead(job jobs.Run, u *undownloaded, o forecast.Outlook) error {
	folder, free, known := machine.DiskOf(job.Bank)
	need, what := o.Files, "the run needs"
	if cache, _, ok := machine.DiskOf(u.Folder); ok && machine.SameDisk(cache, folder) {
		need, what = need+u.Bytes, "the model and the run need"
	}
	if known && need > free {
		return fmt.Errorf("%s %s on the disk of %s, where %s are free: choose another disk with --data, or with HF_HOME for the model, or take a smaller model", what, megabytes(need), folder, megabytes(free))
	}
	most := s.cache.most.bytes()
	if o.Memory <= most {
		return nil
	}
	var fits []string
	w := forecast.WorkOf(job, u.config)
	for w.Tokens /= 2; w.Tokens >= leastCalibration; w.Tokens /= 2 {
		if forecast.Ahead(u.config, w).Memory <= most {
			fits = append(fits, fmt.Sprintf("--calibration-tokens %d", w.Tokens))
			break
		}
	}
	if more := (o.Memory/1e8 + 1) * 1e8; more <= evaluator.MachineMemory() {
		fits = append(fits, fmt.Sprintf("--max-memory %.1fGB if other programs leave it so much", float64(more)/1e9))
	}
	fits = append(fits, "a smaller model")
	return fmt.Errorf("the run needs %s of memory and may take %s (--max-memory): what would fit is %s", megabytes(o.Memory), megabytes(most), strings.Join(fits, ", or "))
}

// leastCalibration is the least number of tokens to calibrate on that a run is advised to take.
const leastCalibration = 8192

// leaveRoom has caches take no more than what a run leaves of the memory, unless the user says how
// much they get.
func (s *session) leaveRoom(ctx context.Context, job jobs.Run) error {
	if job.Model == jobs.Builtin || s.external() {
		return nil
	}
	ck, err := s.openAny(ctx, job.Model)
	if err != nil {
		return err
	}
	if c := ck.Config(); evaluator.InEngine(c) {
		s.cache.needed = forecast.Ahead(c, forecast.WorkOf(job, c)).Memory
	}
	return nil
}

// dryRunAhead prints the job and what it will take on a model that is not downloaded yet.
func (s *session) dryRunAhead(p plan, force bool, beside besideJob) error {
	u := s.ahead
	o := s.outlook(p.job, u.config)
	on, unfit := fitsAhead(p.job, u.config, u.Bytes), ""
	if err := s.checkAhead(p.job, u, o); err != nil {
		unfit = err.Error()
	}
	if on.pointless != nil && !force {
		unfit = on.pointless.Error()
	}
	if s.json {
		f := forecast.Forecast{Text: o.Text, Levels: o.Levels, Disk: o.Inputs + o.Files, DiskMost: o.Inputs + o.Files}
		return s.printJSON(struct {
			Run      string   `json:"run"`
			Folder   string   `json:"folder"`
			Job      jobs.Run `json:"job"`
			Cost     runCost  `json:"cost"`
			Download int64    `json:"download_bytes"`
			Memory   int64    `json:"memory_bytes"`
			Notes    []string `json:"notes,omitempty"`
			Unfit    string   `json:"unfit,omitempty"` // why the run would stop before the download
			besideJob
		}{p.id, p.folder, p.job, runCost{
			Units: len(u.config.Matrices()), BankBytes: f.Disk, SearchTokens: p.job.Budget, SearchMACs: searchMACs(p.job, u.config), Forecast: f, Seconds: secondsOf(f),
		}, u.Bytes, o.Memory, on.remarks, unfit, beside})
	}
	b, err := yaml.Marshal(p.job)
	if err != nil {
		return err
	}
	s.printf("# run %s in %s\n%s", p.id, p.folder, string(b)+beside.lines())
	s.printRemarks(on)
	s.printf("# ahead   %s to download; then %s\n", megabytes(u.Bytes), outlookText(o))
	if note := textNote(o.Text); note != "" {
		s.printf("# note    %s\n", note)
	}
	if unfit != "" {
		s.printf("# unfit   %s\n", unfit)
	}
	s.printf("# note    estimated from the shapes of the model; once its weights are here, the run measures how long it takes\n")
	return nil
}
