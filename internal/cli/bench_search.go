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
		Short: "Compare search methods at equal numbers of tokens",
		Long: `Search runs the search of a job with each method and several seeds. It prints the KL divergence of the answers
on held-out text within an eighth, a quarter, a half and all of the budget, as means with standard errors over
the seeds, beside the baselines of their size. Levels and their prices are made once, before the clock starts.
--schedule, --offspring and the other settings of evolution go to evopress. Without --target it searches at 2.5
bits per weight.`,
		Example: `  paretopress bench search
  paretopress bench search --model model.gguf --text corpus.txt --target bpw=3 --budget 200k --plot curves.pdf --csv curves.csv`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.benchSearch(cmd.Context(), cmd.Flags(), b, plot, csv)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&b.Methods, "methods", benchMethods, "methods to compare")
	f.IntVar(&b.Seeds, "seeds", 3, "number of seeds")
	f.IntVar(&b.HeldOut, "held-out-windows", 24, "windows to measure the answers on")
	f.StringVar(&plot, "plot", "", "file for a plot: .svg, .png or .pdf")
	f.StringVar(&csv, "csv", "", "CSV file to write: the answers of every seed, and the baselines")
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
			} else {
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
