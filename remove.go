package paretopress

import (
	"context"
	"fmt"
	"path/filepath"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Removal says which run to remove, and how much of it.
type Removal struct {
	// Run is the run's [Result.ID], [Result.Folder] or [Options.Out].
	Run string
	// Files also removes the compressed models in the run directory. A GGUF file that was named by
	// [Options.Out] always stays.
	Files bool
	// Bank also removes the run's bank, the cache of compressed matrices in [Options.Data], unless
	// another job uses it. A later job for the same model then has to compute them again.
	Bank bool
}

// Remove deletes a run, like the command "paretopress jobs rm". It keeps files that the run did not
// write, files that were edited, and files that another job in [Options.Data] needs. It logs a
// warning for each of the last two kinds, and removes the run directory if nothing is left in it.
//
// While a call, a command or a workflow works on the run, the error matches [ErrUnavailable].
// Removing an unfinished run that was started as a workflow requires [Options.Client].
func Remove(ctx context.Context, r Removal, o Options) (err error) {
	defer classify(&err, nil)
	if r.Run == "" {
		return fault.Usage("a removal needs Run: the ID or the directory of a run")
	}
	rs, err := o.resolver(nil)
	if err != nil {
		return err
	}
	folder, err := rs.Catalog.FindKind(rs.Catalog.RunOf(r.Run), catalog.Run)
	if err != nil {
		return err
	}
	id, err := jobs.ReadID(folder)
	if err != nil {
		return err
	}
	if err := checkIdle(ctx, o.Client, id, folder); err != nil {
		return err
	}
	bank, _ := rundir.BankDir(folder) // A run that was canceled early has none.
	err = rs.Catalog.RemoveJobs([]string{folder}, r.Files, func(removed catalog.Removed) error {
		for _, kept := range removed.Kept {
			rs.Say("warning %v", kept)
		}
		return nil
	})
	if err != nil || !r.Bank {
		return err
	}
	banks, err := rs.BankFolder("")
	if err != nil || filepath.Dir(bank) != banks { // Unknown runs may use a bank that is elsewhere.
		return err
	}
	kept, err := rs.Catalog.RemoveUnusedBank(bank)
	if kept != nil {
		rs.Say("note    %v", kept)
	}
	return err
}

// checkIdle returns an error if anything may be working on a run. c may be nil.
func checkIdle(ctx context.Context, c client.Client, id, folder string) error {
	if catalog.InUse(folder) {
		return fault.Mark(ErrUnavailable, fmt.Errorf("run %s is in use; remove it when its call or command has ended", id))
	}
	if c == nil {
		reached, _ := catalog.ReachedBy(folder) // A damaged result counts as unfinished.
		reason := catalog.StopReason(folder)
		if reached == catalog.ReachedNothing && (reason == "" || reason == catalog.StateDetached) {
			return fault.Usage("run %s may still have a workflow; set Options.Client, or use: paretopress jobs rm %[1]s", id)
		}
		return ctx.Err()
	}
	server := serverCall{client: c}
	for _, id := range []string{id, longWorkflowID(id, folder)} {
		job, err := server.describe(ctx, id)
		if err != nil {
			return err
		}
		if job.ID != "" && !runsElsewhere(job, folder) {
			return fault.Mark(ErrUnavailable, fmt.Errorf("workflow %s is still running; cancel it first", id))
		}
	}
	return nil
}
