package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows"
)

func (s *session) storeCommand() *cobra.Command {
	list := func(cmd *cobra.Command, _ []string) error { return s.storeList(cmd.Context()) }
	cmd := &cobra.Command{Use: "store", Short: "List or clean up the store through which machines share files", Args: exactArgs(0, ""), RunE: list}
	s.storeFlag(cmd.PersistentFlags())
	age, dry := 30*24*time.Hour, false
	prune := &cobra.Command{
		Use: "prune [RUN...]", Short: "Remove finished jobs, and the models, banks and files that no other job needs",
		Long: `Prune removes finished jobs and their files from the store, along with everything that no remaining job
needs. It keeps whatever an unfinished job needs, whether that job is running, failed or canceled. To remove
a failed or canceled job, give its ID.

It also keeps what the jobs in this machine's data directory need: their banks, and the results of a detached
run that its directory does not have yet.

Also pass the server's --address. Training jobs and runs started by earlier versions may be running without
having recorded in the store which files they need.`,
		RunE: func(cmd *cobra.Command, args []string) error { return s.storePrune(cmd.Context(), age, args, dry) },
	}
	durationVar(prune.Flags(), &age, "older-than", "remove only finished jobs and unused objects older than this, such as 7d or 0s")
	prune.Flags().BoolVar(&dry, "dry-run", false, "print what would be removed, without removing it")
	cmd.AddCommand(&cobra.Command{Use: "ls", Short: "List the jobs in the store and the space that it uses", Args: exactArgs(0, ""), RunE: list}, prune)
	return cmd
}

// openGivenStore opens the store of --store.
func (s *session) openGivenStore(ctx context.Context) error {
	if s.launcher.Store == "" {
		return fault.BadSetting("store", "no store is given, and PARETOPRESS_STORE is not set")
	}
	return s.launcher.OpenStore(ctx, "")
}

func (s *session) storeList(ctx context.Context) error {
	if err := s.openGivenStore(ctx); err != nil {
		return err
	}
	v, err := s.launcher.Remote.Inventory(ctx)
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(v)
	}
	var rows [][]string
	for _, h := range v.Holders {
		kind, state := catalog.Run.Name, catalog.StateUnfinished
		if h.Training {
			kind = catalog.Training.Name
		}
		if h.Done {
			state = catalog.StateDone
		}
		rows = append(rows, []string{h.ID, kind, state, ui.Megabytes(h.Bytes), ui.Clock(h.Changed), h.Team})
	}
	if len(rows) > 0 {
		ui.Table(s.Stdout, []string{"ID", "KIND", "STATE", ">NEEDS", "CHANGED", "TEAM"}, rows)
	}
	all, parts := int64(0), ""
	for _, kind := range slices.Sorted(maps.Keys(v.Bytes)) {
		all, parts = all+v.Bytes[kind], parts+", "+kind+" "+ui.Megabytes(v.Bytes[kind])
	}
	s.Printf("%s has %s%s\n", s.launcher.Remote.Store, ui.Megabytes(all), strings.Replace(parts, ",", ":", 1))
	return nil
}

func (s *session) storePrune(ctx context.Context, age time.Duration, drop []string, dry bool) error {
	if age < 0 {
		return fault.BadSetting("older-than", "%v is negative", age)
	}
	if err := s.openGivenStore(ctx); err != nil {
		return err
	}
	wanted, why, err := s.wantedOfStore(drop)
	if err != nil {
		return err
	}
	var r remote.Removal
	prune := func(ctx context.Context) (err error) {
		pruning := remote.Pruning{Before: time.Now().Add(-age), Drop: drop, Wanted: wanted}
		if r, err = s.planPruning(ctx, pruning); err != nil || dry {
			return err
		}
		return s.launcher.Remote.Remove(ctx, r)
	}
	verb := "would remove"
	if dry {
		err = prune(ctx)
	} else {
		verb, err = "removed", s.launcher.Remote.Exclusively(ctx, prune)
	}
	if err != nil {
		return err
	}
	if len(r.Unknown) > 0 {
		s.Say("models, banks and files are kept, because the store does not record which of them these running jobs need: %s", strings.Join(r.Unknown, ", "))
	}
	for _, name := range r.Kept {
		s.Say("%s", why[name])
	}
	if s.JSON {
		return s.PrintJSON(r)
	}
	for _, id := range r.Jobs {
		s.Printf("%s %s\n", verb, id)
	}
	s.Printf("%s %d objects, %s\n", verb, r.Objects, ui.Megabytes(r.Bytes))
	return nil
}

// bankNameLength is how many characters of its ID name the directory of a bank.
const bankNameLength = 16

// wantedOfStore returns what this machine's jobs need of a store, except the jobs that are to be
// dropped, and for each entry the line that says why it was kept.
func (s *session) wantedOfStore(drop []string) (wanted remote.Wanted, why map[string]string, err error) {
	needs, err := s.catalog.Needs()
	why = map[string]string{}
	for _, n := range needs.Binding() {
		if slices.Contains(drop, n.ID) {
			continue
		}
		if why[n.ID] == "" && !n.Done {
			wanted.Jobs = append(wanted.Jobs, n.ID)
			why[n.ID] = fmt.Sprintf("kept %s, because %s does not have its results yet; "+
				"to remove it anyway, give its ID to this command", n.ID, n.Folder)
		}
		if name := filepath.Base(n.Path); why[name] == "" && n.IsBank() && len(name) == bankNameLength {
			wanted.Banks = append(wanted.Banks, name)
			why[name] = fmt.Sprintf("kept bank %s, because %v; to remove it anyway, first use: paretopress jobs rm %s%s",
				name, n, n.ID, s.catalog.DataFlag())
		}
	}
	return wanted, why, err
}

// planPruning returns what a pruning removes, given the jobs that run now.
func (s *session) planPruning(ctx context.Context, p remote.Pruning) (r remote.Removal, err error) {
	v, err := s.launcher.Remote.Inventory(ctx)
	if err == nil {
		p.Running, err = s.runningJobs(ctx)
	}
	if err != nil {
		return r, err
	}
	for _, id := range p.Drop {
		if slices.Contains(p.Running, id) {
			return r, fault.Usage("%s is still running; cancel it first: paretopress jobs cancel %[1]s%s", id, s.launcher.ServerFlags())
		}
		if !slices.ContainsFunc(v.Holders, func(h remote.Holder) bool { return h.ID == id }) {
			return r, fault.Usage("the store has no job %s; paretopress store ls lists them", id)
		}
	}
	return v.Plan(p), nil
}

// runningJobs returns the ids of the jobs that run on the server, if there is one.
func (s *session) runningJobs(ctx context.Context) (ids []string, err error) {
	b, err := s.launcher.Connect(ctx)
	if errors.Is(err, launch.ErrNoServer) {
		s.Say("no server was given, so unfinished jobs are identified from the store alone")
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer b.Close()
	all, err := workflows.Jobs(ctx, b.Client, b.Namespace)
	for _, j := range all {
		ids = append(ids, j.ID)
	}
	return ids, err
}
