package launch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/workflows"
)

// Ctrl-C stops a job that has no server of its own: it stands still until it is resumed. Its folder
// says so from the first moment, even if the process is killed before it has told the server.

// haltTimeout is how long a server may take to halt a job.
const haltTimeout = 10 * time.Second

// interrupt halts a job. The workers of this process end first, each with what it has.
func (ln *Launcher) interrupt(b *Backend, p catalog.Location) error {
	err := catalog.MarkStopped(p.Folder, catalog.StateInterrupted)
	b.stopWorkers()
	if ln.moved(b) { // the next server halts it
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), haltTimeout)
	defer cancel()
	return errors.Join(err, workflows.Halt(ctx, b.Client, p.ID, "interrupted by the user"))
}

// followersFile is a file of the data folder. Every command that carries out or follows a job of
// its own there shares its lock, so that others can tell jobs whose command was killed.
const followersFile = "followers"

// join takes this command's share of that lock, which leave gives back. If there is no other
// command, a server that this one starts has work for the job with the given id first: those that
// were killed stand still until somebody resumes them. Without locks they go on, which only takes
// time.
func (ln *Launcher) join(id string) (leave func()) {
	if ln.Catalog.Data == "" || ln.Elsewhere() || os.MkdirAll(ln.Catalog.Data, 0o755) != nil {
		return func() {}
	}
	path := filepath.Join(ln.Catalog.Data, followersFile)
	if unlock, err := durable.TryLock(path); err == nil {
		ln.first = id
		unlock()
	}
	leave, err := durable.Share(path)
	if err != nil {
		return func() {}
	}
	return leave
}

// keepInterrupted halts the jobs that were interrupted or cancelled when no server was there to
// halt them, and those that were killed if there is another job to begin with.
func (ln *Launcher) keepInterrupted(ctx context.Context, b *Backend) error {
	ids, err := workflows.Running(ctx, b.Client, b.Namespace)
	if err != nil {
		return err
	}
	for _, id := range ids {
		folder, running, err := b.Running(ctx, id)
		if err != nil && !errors.Is(err, errOtherKey) {
			return err
		}
		if !running || folder == "" {
			continue
		}
		why := catalog.StopReason(folder)
		waits := why == catalog.StateKilled && ln.first != "" && !related(id, ln.first)
		if why != catalog.StateInterrupted && why != catalog.StateCancelled && !waits {
			continue
		}
		reason := why + " by the user"
		if waits {
			reason = "its command was killed, and another job goes first"
		}
		if err := workflows.Halt(ctx, b.Client, id, reason); err != nil {
			return fmt.Errorf("%s, which was %s: %w", id, why, err)
		}
		if waits {
			ln.Say("also    %s was killed before it finished; resume it with: %s", id, ln.ResumeCommand(id))
		}
	}
	return nil
}
