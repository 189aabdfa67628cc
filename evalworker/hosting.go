package evalworker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"go.temporal.io/sdk/activity"

	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Intake makes a folder in the store for a submitted job, and returns the input of its run.
func (a *Activities) Intake(ctx context.Context, in payload.IntakeInput) (payload.RunInput, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.IntakeInput, report Reporter) (out payload.RunInput, err error) {
		if a.service == nil || a.service.Intake == nil {
			return out, workflows.Stopped(errors.New("evalworker: this worker does not accept submitted jobs"))
		}
		report(payload.Progress{Total: 1, Unit: "files", Note: "reading the job and its model"})
		return a.service.Intake(ctx, in)
	})
}

// inFolder carries out an activity. If that needs the folder of a run with a store, the folder
// takes what other machines have done to the run before, and gives the store its changes
// afterwards.
func inFolder[I, O any](ctx context.Context, a *Activities, in I, do func(context.Context, I, Reporter) (O, error), report Reporter) (out O, err error) {
	if err := a.service.refusal(ctx); err != nil {
		return out, err
	}
	link := a.bench.link
	if !link.Connected() || !activity.IsActivity(ctx) || !workflows.NeedsFolder(activity.GetInfo(ctx).TaskQueue) {
		return do(ctx, in, report)
	}
	var named struct{ Folder string } // as every such input has it
	if err := recode(in, &named, "", ""); err != nil {
		return out, err
	}
	if !payload.Hosted(named.Folder) {
		journal, err := keeping(ctx, link, named.Folder, func() error { out, err = do(ctx, in, report); return err })
		if prepared, ok := any(&out).(*payload.PrepareResult); ok {
			prepared.Journal = journal
		}
		return out, err
	}
	name, _, heals := strings.Cut(strings.TrimPrefix(filepath.ToSlash(named.Folder), payload.HostedPrefix), "/")
	r, err := link.Host(ctx, name)
	if err != nil {
		return out, err
	}
	step := activity.GetInfo(ctx).ActivityType.Name
	err = r.Change(ctx, step == workflows.ActivityWriteFiles || step == workflows.ActivityCheckFiles, func() error {
		var here I
		if err := recode(in, &here, payload.HostedPrefix+name, r.Folder); err != nil {
			return err
		}
		if heals { // the training names the run's bank, which this machine may never have opened
			run, err := rundir.Open(r.Folder)
			if err == nil {
				_, err = a.bench.host.Bank(run)
			}
			if err != nil {
				return err
			}
		}
		result, err := do(ctx, here, report)
		return errors.Join(err, recode(result, &out, r.Folder, payload.HostedPrefix+name))
	})
	return out, err
}

// keeping carries out a step in a user's folder. If that is a run of its own, it keeps its journal
// and returns the name.
func keeping(ctx context.Context, link *remote.Link, folder string, step func() error) (journal string, err error) {
	id, err := jobs.ReadID(folder)
	if _, e := os.Stat(filepath.Join(folder, jobdir.RunJob)); e != nil || err != nil || strings.Contains(id, "/") {
		return "", step()
	}
	r, err := link.Own(ctx, folder)
	if err != nil {
		return "", err
	}
	if r != nil {
		return r.Name(), r.Change(ctx, true, step)
	}
	if err = step(); err != nil {
		return "", err
	}
	return link.Keep(ctx, folder)
}

// recode copies a payload through JSON. Strings that begin with old begin with now in the copy.
func recode(from, to any, old, now string) error {
	data, err := json.Marshal(from)
	if err != nil {
		return err
	}
	begin := func(s string) []byte {
		quoted, _ := json.Marshal(s) // a string always is JSON
		return quoted[:len(quoted)-1]
	}
	return json.Unmarshal(bytes.ReplaceAll(data, begin(old), begin(now)), to)
}

// Link returns the workbench's connection to its store.
func (w *Workbench) Link() *remote.Link { return w.link }
