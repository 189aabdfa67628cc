package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) bankCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bank",
		Short: "Manage banks, the on-disk caches of compressed matrices",
		Args:  exactArgs(0, ""),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	build := &cobra.Command{
		Use:   "build",
		Short: "Build the bank that a run would need, in this process and without a server",
		Long: `Build calibrates the model and fills its bank, the on-disk cache of compressed matrices. It stores every
unit (a part of the model, usually one matrix) at every level (a way to compress it) of the search space.
Levels that already exist are not built again. Later runs with the same model, calibration data and search
space reuse them.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error { return s.bankBuild(cmd.Context(), cmd.Flags()) },
	}
	build.Flags().SortFlags = false
	jobFlags(build.Flags(), &jobs.Run{})
	s.limitFlags(build.Flags())
	for _, unused := range []string{"method", "schedule", "budget", "seed", "name", "held-out-text", "task", "heal", "heal-method", "heal-density", "heal-rank", "heal-learning-rate", "heal-steps"} {
		build.Flags().Lookup(unused).Hidden = true
	}
	cmd.AddCommand(build, s.bankImportCommand(), s.surveyCommand(),
		&cobra.Command{Use: "ls [BANK]", Short: "List the banks with their sizes, or the units and levels of one bank", Args: cobra.ArbitraryArgs,
			RunE: func(_ *cobra.Command, args []string) error {
				switch {
				case len(args) == 0:
					return s.listBanks()
				case len(args) > 1:
					return fault.Usage("paretopress bank ls takes one bank")
				}
				return s.bankList(s.resolver.FindBank(args[0]))
			}},
		s.bankRemoveCommand(),
		&cobra.Command{Use: "verify BANK", Short: "Verify the contents of a bank against its checksums", Args: exactArgs(1, "the directory of a bank"),
			RunE: func(cmd *cobra.Command, args []string) error {
				return s.bankVerify(cmd.Context(), s.resolver.FindBank(args[0]))
			}},
		&cobra.Command{Use: "levels", Short: "List the levels (ways to compress a matrix) with their sizes, requirements and runtimes", Args: exactArgs(0, ""),
			RunE: func(*cobra.Command, []string) error { return s.bankLevels() }},
	)
	return cmd
}

// bankJob is the job of a run in a temporary folder, of which only the bank is wanted.
type bankJob struct {
	folder   string
	bench    *evalworker.Workbench
	progress *ui.Progress
}

// newBankJob makes the job that flags describe.
func (s *session) newBankJob(ctx context.Context, flags *pflag.FlagSet) (*bankJob, error) {
	job, err := s.jobOfFlags(ctx, flags)
	if err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp("", "paretopress-bank-")
	if err != nil {
		return nil, err
	}
	if err := job.Write(folder); err != nil {
		_ = durable.RemoveAll(folder)
		return nil, err
	}
	return &bankJob{folder, evalworker.NewWorkbench(evalworker.Options{Slots: 1, Threads: s.resolver.Threads, Cache: s.resolver.Cache.Size(), Hub: s.resolver.Hub()}), s.NewProgress()}, nil
}

// close removes the folder. The bank stays.
func (b *bankJob) close() {
	b.progress.Close()
	b.bench.Close() // all levels are stored already
	_ = durable.RemoveAll(b.folder)
}

// bankBuild builds a bank with the activities of a run, in a temporary run folder.
func (s *session) bankBuild(ctx context.Context, flags *pflag.FlagSet) error {
	b, err := s.newBankJob(ctx, flags)
	if err != nil {
		return err
	}
	defer b.close()
	folder, w, p := b.folder, b.bench, b.progress
	prepared, err := w.Prepare(ctx, payload.PrepareInput{Folder: folder, Whole: true}, p.Reporter("prepare"))
	if err != nil {
		return err
	}
	p.Finish("prepare", prepared.Model+"; "+prepared.SpaceText)
	if prepared.BankDir != "" {
		defer catalog.HoldBank(prepared.BankDir)()
	}
	sum := payload.BankResult{}
	for _, r := range prepared.Ranges {
		res, err := w.BuildLevels(ctx, payload.BuildLevelsInput{Folder: folder, From: r[0], To: r[1]}, p.Reporter("bank"))
		if err != nil {
			return err
		}
		sum.Units += res.Units
		sum.Levels += res.Levels
		sum.Bytes += res.Bytes
		sum.Reused += res.Reused
	}
	p.Finish("bank", "")
	if s.JSON {
		return s.PrintJSON(map[string]any{"bank": prepared.BankDir, "id": prepared.BankID, "units": sum.Units, "levels": sum.Levels, "bytes": sum.Bytes, "reused": sum.Reused})
	}
	if prepared.BankDir == "" {
		s.Printf("this search space needs no bank: its levels are computed on the fly\n")
		return nil
	}
	s.Printf("bank    %s\nbuilt   %d levels of %d units, %s\n", prepared.BankDir, sum.Levels, sum.Units, ui.Megabytes(sum.Bytes))
	return nil
}

// openBank opens the bank that a command names.
func openBank(dir string) (*bank.Bank, error) {
	b, err := bank.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return b, nil
}

func (s *session) bankList(dir string) error {
	b, err := openBank(dir)
	if err != nil {
		return err
	}
	defer b.Close()
	units, err := b.List()
	if err != nil {
		return err
	}
	var bytes, weights int64
	levels := 0
	for _, u := range units {
		for _, l := range u.Levels {
			bytes += l.Bytes
			levels++
			weights += int64(u.Rows) * int64(u.Cols)
		}
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"bank": dir, "id": b.Header().ID(), "header": b.Header(), "bytes": bytes, "units": units})
	}
	var rows [][]string
	for _, u := range units {
		for _, l := range u.Levels {
			if named, err := level.Parse(l.Name); err == nil && named.Imported() { // as its maker counts
				l.Bytes = named.Bytes(u.Rows, u.Cols)
			}
			bits := 8 * float64(l.Bytes) / float64(u.Rows*u.Cols)
			rows = append(rows, []string{u.Name, l.Name, strconv.FormatInt(l.Bytes, 10), fmt.Sprintf("%.3f", bits), l.Digest[:12]})
		}
	}
	ui.Table(s.Stdout, []string{"UNIT", "LEVEL", ">BYTES", ">BITS/WEIGHT", "SHA-256"}, rows)
	if weights > 0 {
		s.Printf("%d units, %d levels, %s; as dense 16-bit copies they would take %s\n", len(units), levels, ui.Megabytes(bytes), ui.Megabytes(2*weights))
	}
	return nil
}

// levelReport describes an example level of a method.
type levelReport struct {
	Level  string  `json:"level"`
	Bits   float64 `json:"bits_per_weight"` // of a matrix of 4096 x 4096 weights
	Needs  string  `json:"needs"`           // statistics of a module's inputs that it needs
	Loaded string  `json:"loaded"`          // runtimes that load it as it is; others get 16 bits
	Does   string  `json:"does"`
}

// bankLevels prints the table of levels.
func (s *session) bankLevels() error {
	const size, heads = 4096, 8
	c := model.Config{Layers: 1, Hidden: size, Heads: heads, KVHeads: heads, HeadDim: size / heads, FFN: size}
	var all []levelReport
	for _, m := range level.Methods() {
		for _, name := range m.Examples {
			l, err := level.Parse(name)
			if err != nil {
				return err
			}
			bytes := int64(math.MaxInt64)
			for _, m := range c.Modules() { // a width or groups change only some of them
				bytes = min(bytes, l.Bytes(l.Shape(c, m)))
			}
			r := levelReport{Level: name, Bits: 8 * float64(bytes) / (size * size), Needs: l.Needs().String(), Loaded: l.Loaded(), Does: m.Description}
			all = append(all, r)
		}
	}
	if s.JSON {
		return s.PrintJSON(all)
	}
	var rows [][]string
	for _, r := range all {
		rows = append(rows, []string{r.Level, fmt.Sprintf("%.3f", r.Bits), r.Needs, cmp.Or(r.Loaded, "as 16 bits"), r.Does})
	}
	ui.Table(s.Stdout, []string{"LEVEL", ">BITS/WEIGHT", "NEEDS", "LOADED BY", "WHAT IT IS"}, rows)
	s.Printf("Bits per weight are for a 4096 x 4096 matrix, and for attention with 8 KV heads.\nThe numbers in the " +
		"names are examples. Levels that need calibration data are read from a bank.\n")
	return nil
}

func (s *session) bankVerify(ctx context.Context, dir string) error {
	b, err := openBank(dir)
	if err != nil {
		return err
	}
	defer b.Close()
	var checked int64
	err = s.Step("verify", func(report payload.Reporter) error {
		return b.Verify(ctx, func(done, total int64) {
			checked = total
			report(payload.Progress{Done: done, Total: total, Unit: "bytes"})
		})
	})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"bank": dir, "id": b.Header().ID(), "bytes": checked, "ok": true})
	}
	s.Printf("%s: %s checked, all checksums match\n", dir, ui.Megabytes(checked))
	return nil
}
