package cli

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// benchMethods are the methods that take a target.
var benchMethods = []string{jobs.MethodGuided, jobs.MethodEvoPress, jobs.MethodRandom}

func (s *session) benchSearchCommand() *cobra.Command {
	var b evalworker.SearchBench
	var plot, csv string
	cmd := &cobra.Command{
		Use:   "search",
		Short: "Compare search methods at equal token budgets",
		Long: `Search runs the same search with each method and several seeds. For each method it prints the KL divergence,
on held-out text, of the model selected after an eighth, a quarter, a half and all of the budget. The
figures are means over the seeds with standard errors, shown next to baselines of the same size. The levels
and their estimated KL costs are computed once, before timing starts.

--schedule, --offspring and the other flags for evolutionary search apply to evopress. The default --target
is 2.5 bits per weight.`,
		Example: `  paretopress bench search
  paretopress bench search --model model.gguf --text corpus.txt --target bpw=3 --budget 200k --plot curves.pdf --csv curves.csv`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.benchSearch(cmd.Context(), cmd.Flags(), b, plot, csv)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&b.Methods, "methods", benchMethods, "search methods to compare")
	f.IntVar(&b.Seeds, "seeds", 3, "number of seeds to run each method with")
	f.IntVar(&b.HeldOut, "held-out-windows", 24, "number of held-out text windows to evaluate the results on")
	f.StringVar(&plot, "plot", "", "write a plot to this .svg, .png or .pdf `file`")
	f.StringVar(&csv, "csv", "", "write the results of every seed and the baselines to this CSV `file`")
	jobFlags(f, &jobs.Run{})
	s.limitFlags(f)
	return cmd
}

func (s *session) benchSearch(ctx context.Context, flags *pflag.FlagSet, b evalworker.SearchBench, plot, csv string) error {
	if len(b.Methods) == 0 {
		b.Methods = []string{""}
	}
	for _, m := range b.Methods {
		if !slices.Contains(benchMethods, m) {
			return fault.BadSetting("methods", "%q is not %s", m, strings.Join(benchMethods, " or "))
		}
	}
	if b.Seeds < 1 || b.HeldOut < 1 {
		return fault.Usage("--seeds, --held-out-windows: %d and %d, want at least 1", b.Seeds, b.HeldOut)
	}
	if err := checkFigure("plot", plot); err != nil {
		return err
	}
	if target := flags.Lookup("target"); target.Value.String() == "" { // before the job is checked: some settings need one
		if err := flags.Set(target.Name, "bpw=2.5"); err != nil {
			return err
		}
	}
	job, err := s.jobOfFlags(ctx, flags)
	if err != nil {
		return err
	}
	p := s.NewProgress()
	defer p.Close()
	c, err := evalworker.CompareSearches(ctx, job, b, evalworker.Options{Slots: job.Workers, Threads: s.resolver.Threads, Cache: s.resolver.Cache.Size()},
		func(search, activity string, now payload.Progress) {
			if activity == "" {
				p.Finish(search, "")
			} else if activity != payload.PhaseSearch {
				p.Report(search, now.Unit, now.Done, now.Total, activity)
			}
		})
	if err != nil {
		return err
	}
	p.Close()
	// The numbers are printed even if a file cannot be written, since they may have taken hours.
	_, err = writeOutputs(outFile{"--csv", fileIn(csv, "curves.csv"), c.WriteCSV}, outFile{"--plot", plot, func(w io.Writer) error { return c.WritePlot(w, plot) }})
	if s.JSON {
		return cmp.Or(s.PrintJSON(c), err)
	}
	s.PrintComparison(c)
	return err
}
