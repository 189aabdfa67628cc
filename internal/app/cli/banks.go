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

	needs catalog.Needs // those that are binding
}

// add notes a job that uses the bank.
func (u *bankUse) add(n catalog.Need) {
	if slices.Contains(u.Runs, n.ID) {
		return
	}
	u.Model, u.Runs = n.Model, append(u.Runs, n.ID)
	if info, err := os.Stat(n.Folder); err == nil && info.ModTime().After(u.Used) {
		u.Used = info.ModTime()
	}
	if !n.Done {
		u.Unfinished = append(u.Unfinished, n.ID)
	}
}

// whyKept returns the reason why the bank has to stay, or "" if it may be removed.
func (u *bankUse) whyKept() string {
	switch {
	case len(u.needs) > 0:
		return u.needs[0].String()
	case catalog.BankHeld(u.Bank):
		return catalog.ReasonBuilding
	}
	return ""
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
		list = append(list, n)
	}
	needs, err := s.catalog.Needs()
	if err != nil {
		return nil, err
	}
	for i := range list {
		users := needs.Of(list[i].Bank)
		list[i].needs = users.Binding()
		for _, n := range users {
			if n.IsBank() {
				list[i].add(n)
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
	var unused, force bool
	cmd := &cobra.Command{
		Use: "rm BANK…", Short: "Remove banks that no job needs",
		Long: `Rm removes banks. Give the names that bank ls prints, or a unique prefix of each. It keeps a bank that an
unfinished job needs. It also keeps the bank of a finished training and the imported banks of a finished run,
because those jobs cannot be exported without them.

Finished runs, including --quick runs, keep their files and results. If you later export, evaluate or resume
such a run, the levels that it needs are rebuilt, which takes as long as it did the first time. Imported
banks cannot be rebuilt, so they are removed only if you name them.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if unused == (len(args) > 0) {
				return fault.Usage("%s takes the names of banks, or --unused", cmd.CommandPath())
			}
			if unused && force {
				return fault.Usage("--force needs the names of the banks to remove; leave out --unused")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error { return s.removeBanks(args, force) },
	}
	cmd.Flags().BoolVar(&unused, "unused", false, "remove all banks that no job needs, except imported ones, "+
		"and the models with a pruned vocabulary that no job uses")
	cmd.Flags().BoolVar(&force, "force", false, "remove the named banks even if a job needs them")
	return cmd
}

// removeBanks removes the named banks, or without names all that no job needs.
func (s *session) removeBanks(names []string, force bool) error {
	list, err := s.banks()
	if err != nil {
		return err
	}
	var remove []bankUse
	if len(names) == 0 {
		remove = s.unusedBanks(list)
	}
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
		case !force && found[0].whyKept() != "":
			return fault.Usage("%s", s.keptBank(found[0]))
		}
		remove = append(remove, found[0])
	}
	var freed int64
	if len(names) == 0 {
		needs, err := s.catalog.Needs()
		if err != nil {
			return err
		}
		if freed, err = catalog.RemovePrunedCopies(s.catalog.PrunedCopies(), needs); err != nil {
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

// unusedBanks returns the banks that --unused removes, and names those that have to stay.
func (s *session) unusedBanks(list []bankUse) (unused []bankUse) {
	for _, b := range list {
		switch {
		case b.Imported:
		case b.whyKept() != "":
			s.Say("%s", s.keptBank(b))
		default:
			unused = append(unused, b)
		}
	}
	return unused
}

// keptBank says why a bank stays, and how to remove it anyway.
func (s *session) keptBank(b bankUse) string {
	name := filepath.Base(b.Bank)
	return fmt.Sprintf("kept bank %s, because %s; to remove it anyway: paretopress bank rm %s --force%s",
		name, b.whyKept(), jobs.ShellWord(name), s.catalog.DataFlag())
}
