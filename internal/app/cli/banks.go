package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobs"
)

// bankUse is a bank on disk, with the runs that have it.
type bankUse struct {
	Bank       string    `json:"bank"`            // folder
	Model      string    `json:"model,omitempty"` // name in the runs; empty if there are none
	Digest     string    `json:"model_digest"`    // SHA-256 of the model
	Bytes      int64     `json:"bytes"`           // on disk
	Used       time.Time `json:"used"`            // when a run last wrote to its folder or the bank
	Runs       []string  `json:"runs,omitempty"`
	Unfinished []string  `json:"unfinished,omitempty"` // those that still need the bank
	Imported   bool      `json:"imported,omitempty"`   // bank import has made it
}

// add notes a run that has the bank.
func (u *bankUse) add(id, folder string, job jobs.Run) {
	u.Model, u.Runs = job.ModelName(), append(u.Runs, id)
	if info, err := os.Stat(folder); err == nil && info.ModTime().After(u.Used) {
		u.Used = info.ModTime()
	}
	if row, err := catalog.ReadRow(id, folder); err != nil || !row.Done() {
		u.Unfinished = append(u.Unfinished, id)
	}
}

// banks returns the banks in the folder for banks, the largest first.
func (s *session) banks() ([]bankUse, error) {
	dir, err := s.resolver.BankFolder("")
	if err != nil {
		return nil, err
	}
	entries, err := hidden.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	list := []bankUse{}
	at := map[string]int{}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		b, err := bank.Open(path)
		if err != nil {
			continue // no bank: shared texts, or what the user has put there
		}
		n := bankUse{Bank: path, Digest: b.Header().Model, Imported: b.Header().IsImport()}
		_ = b.Close() // opened for reading only
		if n.Bytes, n.Used, err = durable.DiskUse(path); err != nil {
			return nil, err
		}
		at[path] = len(list)
		list = append(list, n)
	}
	ids, folders, err := s.catalog.ListRuns()
	if err != nil {
		return nil, err
	}
	for i, folder := range folders {
		used, err := rundir.BankDir(folder)
		if err != nil || used == "" {
			continue // a training, or a run that has not begun
		}
		job, err := jobs.ReadRun(folder)
		if err != nil {
			continue
		}
		for _, name := range append(job.ImportNames(), filepath.Base(used)) {
			if n, ok := at[filepath.Join(filepath.Dir(used), name)]; ok {
				list[n].add(ids[i], folder, job)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b bankUse) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return list, nil
}

// listBanks prints the banks of the data folder.
func (s *session) listBanks() error {
	list, err := s.banks()
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(list)
	}
	var rows [][]string
	var sum int64
	for _, b := range list {
		sum += b.Bytes
		runs := fmt.Sprint(len(b.Runs))
		if len(b.Unfinished) > 0 {
			runs += fmt.Sprintf(", %d unfinished", len(b.Unfinished))
		}
		of := cmp.Or(b.Model, "model "+b.Digest[:min(12, len(b.Digest))])
		if b.Imported {
			of += ", imported"
		}
		rows = append(rows, []string{filepath.Base(b.Bank), of, ui.Megabytes(b.Bytes), b.Used.Format("2006-01-02 15:04"), runs})
	}
	ui.Table(s.Stdout, []string{"BANK", "MODEL", ">SIZE", "LAST USE", "RUNS"}, rows)
	banks := "banks"
	if len(list) == 1 {
		banks = "bank"
	}
	s.Printf("%d %s, %s; paretopress bank rm BANK removes one\n", len(list), banks, ui.Megabytes(sum))
	return nil
}

func (s *session) bankRemoveCommand() *cobra.Command {
	var unused bool
	cmd := &cobra.Command{
		Use: "rm BANK…", Short: "Remove banks that no unfinished run needs",
		Long: `Rm removes banks. Give the names that bank ls prints, or a unique prefix of each. A bank that an unfinished
run needs is never removed.

Finished runs, including --quick runs, keep their files and results. If you later export, evaluate or resume
such a run, the levels that it needs are rebuilt, which takes as long as it did the first time. Imported
banks cannot be rebuilt, so they are removed only if you name them.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if unused == (len(args) > 0) {
				return fault.Usage("%s takes the names of banks, or --unused", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return s.removeBanks(args) },
	}
	cmd.Flags().BoolVar(&unused, "unused", false, "remove all banks that no unfinished run needs, except imported ones, "+
		"and the models with a pruned vocabulary that no run uses")
	return cmd
}

// removeBanks removes the named banks, or without names all that no unfinished run needs.
func (s *session) removeBanks(names []string) error {
	list, err := s.banks()
	if err != nil {
		return err
	}
	remove := slices.DeleteFunc(slices.Clone(list), func(b bankUse) bool { return len(names) > 0 || len(b.Unfinished) > 0 || b.Imported })
	for _, name := range names {
		found := slices.DeleteFunc(slices.Clone(list), func(b bankUse) bool {
			return b.Bank != strings.TrimRight(name, "/") && !strings.HasPrefix(filepath.Base(b.Bank), name)
		})
		if at := slices.IndexFunc(found, func(b bankUse) bool { return filepath.Base(b.Bank) == name }); at >= 0 {
			found = found[at : at+1] // the name of one import may begin that of another
		}
		switch {
		case name == "" || len(found) == 0:
			return fault.Usage("there is no bank %q (paretopress bank ls shows them)", name)
		case len(found) > 1:
			return fault.Usage("%d banks have names that begin with %q", len(found), name)
		case len(found[0].Unfinished) > 0:
			return fault.Usage("bank %s is needed by %s, which has not finished; to abandon that run, use: paretopress jobs rm %s", name, found[0].Unfinished[0], found[0].Unfinished[0])
		}
		remove = append(remove, found[0])
	}
	var freed int64
	if len(names) == 0 {
		if freed, err = s.catalog.RemovePrunedCopies(s.catalog.PrunedCopies()); err != nil {
			return err
		}
	}
	var runs []string
	for _, b := range remove {
		if err := durable.RemoveAll(b.Bank); err != nil {
			return err
		}
		freed += b.Bytes
		if !b.Imported {
			runs = append(runs, b.Runs...)
		} else if len(b.Runs) > 0 {
			s.Say("before you can export, evaluate or resume %s, you have to import %s again", strings.Join(b.Runs, ", "), filepath.Base(b.Bank))
		}
	}
	if s.JSON {
		return s.PrintJSON(map[string]int64{"banks": int64(len(remove)), "freed": freed})
	}
	s.Printf("%d banks removed, %s freed\n", len(remove), ui.Megabytes(freed))
	if len(runs) > 0 {
		s.Say("the missing levels will be rebuilt if you export, evaluate or resume %s", strings.Join(runs, ", "))
	}
	return nil
}
