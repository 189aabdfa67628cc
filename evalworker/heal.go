package evalworker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Heal makes training folders for the points of the reported front that the job asks to heal, or
// for the mixes to be trained next if healing chooses among several. What is healed already is only
// counted.
func (w *Workbench) Heal(_ context.Context, in payload.HealInput, _ Reporter) (payload.HealResult, error) {
	var out payload.HealResult
	r, err := rundir.Open(in.Folder)
	if err != nil {
		return out, err
	}
	result, err := front.Read(in.Folder)
	if err != nil {
		return out, err
	}
	var points []front.Compressed
	switch r.Job.Heal {
	case jobs.HealBest, jobs.HealFront:
		for _, p := range result.Points {
			if p.HeldOut != nil && (r.Job.Heal == jobs.HealFront || p.Answer) {
				points = append(points, p.Compressed)
			}
		}
	default: // a size
		p, err := result.Find(r.Job.Heal)
		if err != nil {
			return out, fault.Mark(fault.ErrJob, err)
		}
		points = append(points, p)
	}
	compare := 0
	if len(result.Mixes) > 0 {
		if points, compare, err = halve(r, result.Mixes, in.Failed); err != nil {
			return out, err
		}
		out.Mixes = len(points)
		chosen := ""
		if out.Mixes == 1 {
			chosen = points[0].ID
		}
		if err := removeLosers(r, result.Mixes, chosen); err != nil {
			return out, err
		}
	}
	part, err := r.FinalWindows()
	if err != nil {
		return out, err
	}
	for i, p := range points {
		folder := rundir.HealFolder(in.Folder, p.ID)
		if _, err := training.ReadResult(folder); i == 0 && out.Mixes > 0 && err == nil {
			out.Leader = p.ID
		}
		job := healingJob(r, p)
		out.Method, out.Objective, out.Steps = job.Method, job.Objective, cmp.Or(compare, job.Steps)
		if h, err := r.ReadHealed(p.ID, compare); err == nil && h.Steps >= out.Steps && (compare > 0 || scoredOn(r, h.Score, part)) {
			out.Healed++
			continue
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return out, err
		}
		if err := job.Write(folder); err != nil {
			return out, err
		}
		out.Points = append(out.Points, payload.HealPoint{ID: p.ID, Folder: folder})
	}
	return out, nil
}

// scoredOn reports whether a score is of the given windows. An extended run may measure its models
// on others than before.
func scoredOn(r *rundir.Run, digest string, part corpus.Windows) bool {
	s, ok, err := r.ReadScore(digest)
	return err == nil && ok && slices.Equal(s.Windows, part.Numbers)
}

// healingJob returns the training job that heals a point.
func healingJob(r *rundir.Run, p front.Compressed) jobs.Training {
	dir := ""
	if r.Prepared.Bank != nil {
		dir = r.BankDir()
	}
	job := r.Job.Healing(filepath.Join(r.Folder, filepath.FromSlash(p.Config)), dir)
	job.ModelDigest, job.TextDigest, job.AsBytes = r.Prepared.Model, r.Prepared.Text, r.Prepared.Reading == corpus.AsBytes
	return job
}

// ScoreHealed measures a healed point on the held-out windows that the point itself was measured
// on, or on the search's windows to compare it with other mixes. If another worker has done so, it
// takes the score from the store.
func (w *Workbench) ScoreHealed(ctx context.Context, in payload.ScoreHealedInput, report Reporter) (payload.ScoreHealedResult, error) {
	var out payload.ScoreHealedResult
	r, point, err := openHealed(in)
	if err != nil {
		return out, err
	}
	trained, err := training.ReadResult(rundir.HealFolder(in.Folder, point.ID))
	if err != nil {
		return out, err
	}
	found, score, err := w.healedScore(ctx, r, point, in, report)
	if err != nil {
		return out, err
	}
	h := rundir.Healed{HealedScore: found, Steps: trained.Steps, Tokens: trained.Tokens}
	if err := durable.Write(r.HealedName(point.ID, in.Compare), durable.EncodeJSON(h)); err != nil {
		return out, fmt.Errorf("evalworker: %w", err)
	}
	if in.Compare > 0 {
		out.KL = score.Means().KL.Value
		return out, nil
	}
	if point.HeldOut != nil {
		out.Before = *results.HeldOutRow(point.Bytes, point.HeldOut)
	}
	out.HeldOut = *results.HeldOutRow(point.Bytes+h.Beside, results.MeasuredOf(&score))
	return out, nil
}

// openHealed opens a run and finds the point whose healed form is to be measured.
func openHealed(in payload.ScoreHealedInput) (r *rundir.Run, point front.Compressed, err error) {
	if r, err = rundir.Open(in.Folder); err != nil {
		return r, point, err
	}
	front, err := front.Read(in.Folder)
	if err != nil {
		return r, point, err
	}
	if point, err = front.Find(in.ID); err != nil {
		err = fault.Mark(fault.ErrJob, err)
	}
	return r, point, err
}

// healedScore returns the score of a healed point, which it computes unless another worker has.
func (w *Workbench) healedScore(ctx context.Context, r *rundir.Run, point front.Compressed, in payload.ScoreHealedInput, report Reporter) (h payload.HealedScore, score rundir.Score, err error) {
	if in.Measured == nil {
		return w.measureHealed(ctx, r, point, in.Compare, report)
	}
	h = *in.Measured
	if !w.link.Connected() {
		return h, score, remote.ErrWithoutStore
	}
	there, err := remote.TakeMeasured(r, w.link.Scores(), h.Score, in.Compare == 0)
	if err == nil && there {
		score, there, err = r.ReadScore(h.Score)
	}
	if err == nil && !there {
		err = fmt.Errorf("evalworker: the store has lost the score of %s after healing", point.ID)
	}
	return h, score, err
}

// ShareHealed puts what other machines need to measure a healed point into the store, but for the
// levels: its training has them there.
func (w *Workbench) ShareHealed(ctx context.Context, in payload.ScoreHealedInput, _ Reporter) (out payload.ShareTrainingResult, err error) {
	if !w.link.Connected() {
		return out, remote.ErrWithoutStore
	}
	r, point, err := openHealed(in)
	if err != nil {
		return out, err
	}
	delta, err := filepath.Rel(in.Folder, filepath.Join(rundir.HealFolder(in.Folder, point.ID), training.DeltaFile))
	if err != nil {
		return out, err
	}
	out.Shared, err = w.link.SendFiles(ctx, r, jobdir.Front, filepath.FromSlash(point.Config), delta)
	return out, err
}

// MeasureHealed measures a healed point of a run whose folder is on another machine.
func (w *Workbench) MeasureHealed(ctx context.Context, in payload.ScoreHealedInput, report Reporter) (out payload.HealedScore, err error) {
	if in.Folder, err = w.link.Visit(ctx, in.Folder, in.Shared); err != nil {
		return out, err
	}
	r, point, err := openHealed(in)
	if err != nil {
		return out, err
	}
	r.Upload = w.link.Scores()
	out, _, err = w.measureHealed(ctx, r, point, in.Compare, report)
	return out, err
}

// measureHealed scores a point with its delta, unless it has a score already: on the held-out text
// or, to compare it after some steps, on that of the search.
func (w *Workbench) measureHealed(ctx context.Context, r *rundir.Run, point front.Compressed, compare int, report Reporter) (h payload.HealedScore, scored rundir.Score, err error) {
	b, err := w.host.Bank(r)
	if err != nil {
		return h, scored, err
	}
	s, err := w.host.Slot(ctx, r)
	if err != nil {
		return h, scored, err
	}
	defer w.host.Pool.Release(s)
	levels, err := s.ReadLevels(filepath.Join(r.Folder, filepath.FromSlash(point.Config)), b)
	if err != nil {
		return h, scored, err
	}
	plain, err := s.Variant(levels, b)
	if err != nil {
		return h, scored, err
	}
	delta, err := training.ReadDelta(filepath.Join(rundir.HealFolder(r.Folder, point.ID), training.DeltaFile), s)
	if err != nil {
		return h, scored, err
	}
	candidate, more, err := delta.Apply(s, plain)
	if err == nil && r.Prepared.AsLlamaCpp {
		candidate, err = s.AsLlamaCpp(candidate, levels)
	}
	if err != nil {
		return h, scored, err
	}
	var part corpus.Windows
	if compare > 0 {
		part, err = r.Windows(rundir.PartSearch)
	} else {
		part, err = r.FinalWindows()
	}
	if err != nil {
		return h, scored, err
	}
	h = payload.HealedScore{Delta: delta.Digest, Score: healedDigest(r, point.Levels, delta.Digest, part), Beside: more.Beside, Method: string(delta.Delta.Options.Method)}
	if compare == 0 {
		if err := score.AnswerTask(ctx, r, s, h.Score, candidate, report); err != nil {
			return h, scored, err
		}
	}
	scored, ok, err := r.ReadScore(h.Score)
	if ok || err != nil && !errors.Is(err, fault.ErrDamaged) { // a damaged score is computed again
		return h, scored, err
	}
	if scored, err = score.Windows(ctx, w.host, s, part, candidate, true, report); err != nil {
		return h, scored, err
	}
	scored.Digest, scored.Windows = h.Score, part.Numbers
	rundir.Stamp(&scored)
	return h, scored, r.WriteScore(scored)
}

// healedDigest returns the digest that identifies the score of a model with a delta, as
// [rundir.Run.Identify] does for a candidate.
func healedDigest(r *rundir.Run, levels, delta string, w corpus.Windows) string {
	about := durable.EncodeJSON(struct {
		Version  int    `json:"version"`
		Numerics string `json:"numerics"`
		Model    string `json:"model"`
		Teacher  string `json:"teacher,omitempty"`
		Bank     string `json:"bank"`
		Levels   string `json:"levels"`
		Delta    string `json:"delta"`
		SeqLen   int    `json:"seq_len"`
	}{rundir.NumericsVersion, r.Prepared.ComputedBy(), r.Prepared.Model, r.Prepared.Teacher, r.Prepared.BankID(), levels, delta, r.Prepared.SeqLen})
	return durable.Digest(about, w.Encode())
}
