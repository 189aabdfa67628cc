package launch

import (
	"context"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows/payload"
)

// lacksLevels reports whether an error says that a bank, or a level in it, is missing.
func lacksLevels(err error) bool {
	return errors.Is(err, evaluator.ErrNoLevel) || errors.Is(err, bank.ErrNotFound)
}

// WithBank calls do, which reads the levels of a configuration file from the bank in dir.
// If they are missing, a run that has used this bank builds them, and do is called again.
func (ln *Launcher) WithBank(ctx context.Context, dir, config string, do func() error) error {
	err := do()
	if dir == "" || !lacksLevels(err) {
		return err
	}
	for _, run := range ln.Catalog.BuildersOf(dir) {
		ln.Say("note    the bank lacks levels of %s; rebuilding them with the run in %s", config, run)
		w := ln.Workbench()
		failed := ln.Step("bank", func(report payload.Reporter) error {
			return w.RestoreConfig(ctx, run, config, report)
		})
		if failed = errors.Join(failed, w.Close()); ctx.Err() != nil {
			return ctx.Err()
		}
		if failed != nil {
			ln.Say("warning %s", fault.OneLine(failed))
			continue
		}
		if err = do(); !lacksLevels(err) {
			return err
		}
	}
	return fmt.Errorf("%w; if the bank was removed, repeat the command that made it (run, bank build or bank import), "+
		"and then this one", err)
}
