package inputs

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/selftext"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/generaltext"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TextOptions returns how the model writes the text of a job that names none.
func TextOptions(job jobs.Run) selftext.Options {
	return selftext.Options{Texts: cmp.Or(job.MaxWindows, ownWindows(job)), Tokens: job.SeqLen, Seed: job.Seed}
}

// ownWindows returns how many windows the model writes for a job: as many as give the tokens to
// calibrate on, which are half of them, and enough to search and to measure. A search that goes on
// for longer compares mixes on more text, and healing learns from it.
func ownWindows(job jobs.Run) int {
	if job.Method != jobs.MethodGuided || job.Heal != "" || job.Budget > job.FirstTokens() {
		return jobs.OwnWindows
	}
	calibration := (job.CalibrationTokens + int64(job.SeqLen) - 1) / int64(job.SeqLen)
	return int(min(max(4*jobs.MinWindows, (calibration+1)/2*4), jobs.OwnWindows))
}

// takesGeneral reports whether a job that names no text takes the text in package generaltext.
// Healing learns from what the model itself writes. So do jobs that need a longer text.
func takesGeneral(job jobs.Run) bool {
	return job.Heal == "" && 2*job.CalibrationTokens <= generaltext.Tokens && 2*jobs.MinWindows*job.SeqLen <= generaltext.Tokens
}

// WithGeneral returns a job that names the text of package generaltext if it gets that one.
func WithGeneral(job jobs.Run) jobs.Run {
	if job.WritesText() && takesGeneral(job) {
		job.Text = jobs.GeneralText
	}
	return job
}

// giveText writes the text of a job that names none into its folder, unless it is there.
func giveText(ctx context.Context, s *evaluator.Slot, job jobs.Run, report payload.Reporter) error {
	if _, err := os.Stat(job.Text); err == nil {
		return nil
	}
	if takesGeneral(job) && !selftext.Began(job.Text) { // which former versions did for any job
		return durable.Write(job.Text, generaltext.Text)
	}
	return WriteText(ctx, s, job, report)
}

// WriteText lets the model write the text of a job that names none, unless it has done so.
func WriteText(ctx context.Context, s *evaluator.Slot, job jobs.Run, report payload.Reporter) error {
	if _, err := os.Stat(job.Text); err == nil {
		return nil
	}
	if copyText(ctx, WrittenText(s, job), job.Text) {
		return nil
	}
	o := TextOptions(job)
	progress := payload.Progress{Total: int64(o.Texts * o.Tokens), Unit: "tokens", Note: "generating calibration data"}
	err := selftext.Write(ctx, s, job.Text, o, report.Count(progress))
	if err == nil {
		copyText(ctx, job.Text, textCopy(s, job, o))
	}
	return err
}

// textsDir is a folder beside the banks with the texts that models wrote themselves, for runs of
// other sizes. They are copies, so a failure to store or read one only costs time.
const textsDir = "texts"

// textCopy returns the path of the shared copy of the text that a model writes for a job, or "" if
// the job names no folder for banks.
func textCopy(s *evaluator.Slot, job jobs.Run, o selftext.Options) string {
	if job.Bank == "" {
		return ""
	}
	about := durable.EncodeJSON(struct {
		Model    string           `json:"model"`
		Numerics string           `json:"numerics"`
		Text     selftext.Options `json:"text"`
	}{s.Key.Digest, job.Numerics, o})
	return filepath.Join(job.Bank, textsDir, durable.Digest(about)[:16]+".txt")
}

// WrittenText returns the path of a shared text that serves a job, or "" if there is none. The
// longest that a model writes begins with all others, so that runs on it find the levels that were
// calibrated on one of them.
func WrittenText(s *evaluator.Slot, job jobs.Run) string {
	o := TextOptions(job)
	for _, o.Texts = range []int{o.Texts, max(o.Texts, jobs.OwnWindows)} {
		if path := textCopy(s, job, o); path != "" {
			if _, err := os.Stat(path); err == nil {
				return path
			}
		}
	}
	return ""
}

// copyText copies a text, if there is one to copy.
func copyText(ctx context.Context, from, to string) bool {
	if from == "" || to == "" || ctx.Err() != nil {
		return false
	}
	text, err := os.ReadFile(from)
	return err == nil && durable.Write(to, text) == nil
}
