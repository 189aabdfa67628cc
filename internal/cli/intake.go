package cli

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// intake reads a [payload.Submission] as run -f reads a file, and begins its folder in the store. s
// is a copy of the session of a command that stays.
func (s session) intake(ctx context.Context, b *backend, ask payload.IntakeInput) (in payload.RunInput, err error) {
	s.Stderr, s.log, s.terminal, s.models = io.Discard, nil, false, nil
	defer s.closeModels()
	var job jobs.Run
	sub, r, err := parseSubmission(ask.Run.Job)
	if err == nil {
		err = s.completeSize(ctx, &r)
	}
	if err == nil {
		job, err = s.jobForWorkers(ctx, r)
	}
	s.team = teamFlags{sub.Team, sub.Weight} // not the worker's
	if given := ask.Run.Tuning; given.Team != "" {
		s.team = teamFlags{given.Team, cmp.Or(given.Weight, 1)}
	}
	if err = cmp.Or(err, s.team.check()); errors.Is(err, fault.ErrUsage) {
		return in, fault.Mark(fault.ErrJob, err)
	} else if err != nil {
		return in, err
	}
	w := s.workbench()
	defer func() { _ = w.Close() }()
	journal, err := w.Link().Submit(ctx, ask.ID, ask.Start, job, s.tuning())
	if err != nil {
		return in, err
	}
	in = s.hostedInput(ctx, b, journal, ask.ID, job)
	in.Quick, in.Tuning.Key = sub.Quick || ask.Run.Quick, ask.Run.Tuning.Key
	return in, nil
}
