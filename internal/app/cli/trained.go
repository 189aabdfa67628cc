package cli

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// configFor returns the configuration file to use with a delta. If the one that the user names is
// gone, that is the copy which the training keeps beside the delta.
func (s *session) configFor(config, delta string) string {
	if config == "" || delta == "" || catalog.Exists(config) {
		return config
	}
	for _, dir := range []string{delta, filepath.Dir(delta)} {
		if own := filepath.Join(dir, jobdir.TrainingConfig); catalog.Exists(own) {
			s.Say("note    %s does not exist, so the training's copy of its configuration is used: %s", config, own)
			return own
		}
	}
	return config
}

// modelFor returns the model to use with a delta. If the one that was trained has been replaced since,
// that is the copy which the training keeps beside the delta.
func (s *session) modelFor(model, delta string) string {
	if delta == "" {
		return model
	}
	for _, dir := range []string{delta, filepath.Dir(delta)} {
		if own := catalog.BaseModelOf(dir, model); own != "" {
			s.Say("note    %s may have been replaced since the training, so the training's copy is used: %s", model, own)
			return own
		}
	}
	return model
}

// restoreBank builds the levels again that a training's bank has lost, before the training goes on.
func (s *session) restoreBank(ctx context.Context, p resolve.TrainingPlan) error {
	job := p.Job.WithCopies(p.Folder)
	if job.Bank == "" {
		return nil
	}
	if err := s.launcher.OpenStore(ctx, p.Folder); err != nil {
		return err
	}
	return s.launcher.WithBank(ctx, job.Bank, job.Config, func() error {
		b, err := bank.Open(job.Bank)
		if err != nil {
			return err
		}
		defer func() { _ = b.Close() }() // It is only read.
		if s.launcher.Remote != nil {    // The store may have the levels that this machine lacks.
			return nil
		}
		ck, err := s.resolver.OpenAny(ctx, job.Model)
		if err != nil {
			return err
		}
		if _, same := ck.ForDigest(b.Header().Model); !same { // The training reports this and all other errors.
			return nil
		}
		if _, err := evaluator.ReadLevels(job.Config, ck.Config(), b); errors.Is(err, evaluator.ErrNoLevel) {
			return err
		}
		return nil
	})
}
