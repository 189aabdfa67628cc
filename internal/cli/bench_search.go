package cli

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// searchBenchFlags are the flags of bench search beside the job's flags.
type searchBenchFlags struct {
	methods []string
	seeds   int
	heldOut int
	plot    string
}

func (s *session) benchSearchCommand() *cobra.Command {
	var job jobs.Run
	var o searchBenchFlags
	cmd := &cobra.Command{
		Use:   "search",
		Short: "Compare search methods at equal numbers of tokens",
		Long: `Search runs the search of a job with each method and several seeds. It prints the KL divergence of the answers
on held-out text after an eighth, a quarter, a half and all of the budget, as means over the seeds, and how long
the searches took. Levels and their prices are made once, before the clock starts. Without --target it searches
at 2.5 bits per weight.`,
		Example: `  paretopress bench search
  paretopress bench search --model model.gguf --text corpus.txt --target bpw=3 --budget 200000 --plot curves.svg`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error { return s.benchSearch(cmd.Context(), cmd.Flags(), o) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&o.methods, "methods", []string{jobs.MethodGuided, jobs.MethodEvoPress, jobs.MethodRandom}, "methods to compare")
	f.IntVar(&o.seeds, "seeds", 3, "number of seeds")
	f.IntVar(&o.heldOut, "held-out-windows", 24, "windows to measure the answers on")
	f.StringVar(&o.plot, "plot", "", "file for a plot: .svg, .png or .pdf")
	jobFlags(f, &job)
	memoryFlags(f, &s.resolver.Cache)
	return cmd
}

// searchCurve has the answers of a method with one seed.
type searchCurve struct {
	Method string                   `json:"method"`
	Seed   uint64                   `json:"seed"`
	Points []evalworker.SearchPoint `json:"points"`
}

func (s *session) benchSearch(ctx context.Context, flags *pflag.FlagSet, o searchBenchFlags) error {
	known := slices.DeleteFunc(search.Methods(), func(m string) bool { return m == jobs.MethodNSGA2 }) // which takes no target
	for _, m := range o.methods {
		if !slices.Contains(known, m) {
			return fault.BadSetting("methods", "%q is not %s", m, strings.Join(known, " or "))
		}
	}
	if o.seeds < 1 || o.heldOut < 1 {
		return fault.Usage("--seeds, --held-out-windows: %d and %d, want at least 1", o.seeds, o.heldOut)
	}
	job, err := s.jobOfFlags(ctx, flags)
	if err != nil {
		return err
	}
	if job.Target == "" {
		job.Target = "bpw=2.5"
		if err := job.Validate(); err != nil {
			return fault.AsUsage(err)
		}
	}
	dir, err := os.MkdirTemp("", "paretopress-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) // temporary, and the system clears it in the end
	marks := []int64{job.Budget / 8, job.Budget / 4, job.Budget / 2, job.Budget}
	p := s.NewProgress()
	defer p.Close()
	var curves []searchCurve
	var uniform evalworker.SearchPoint
	for _, method := range o.methods {
		for seed := range uint64(o.seeds) {
			run := job
			run.Method, run.Seed = method, job.Seed+seed
			folder := filepath.Join(dir, fmt.Sprintf("%s-%d", method, run.Seed))
			if err := run.Write(folder); err != nil {
				return err
			}
			label := fmt.Sprintf("%s %d", method, run.Seed)
			points, baseline, err := evalworker.BenchSearch(ctx, folder, marks, o.heldOut, evalworker.Options{Slots: run.Workers, Cache: s.resolver.Cache.Size()},
				func(activity string, now payload.Progress) { p.Report(label, now.Unit, now.Done, now.Total, activity) })
			if err != nil {
				return err
			}
			p.Finish(label, "")
			curves, uniform = append(curves, searchCurve{method, run.Seed, points}), baseline
		}
	}
	p.Close()
	if o.plot != "" {
		if err := writeSearchPlot(o.plot, job, curves); err != nil {
			return err
		}
	}
	if s.JSON {
		return s.PrintJSON(struct {
			Target  string                 `json:"target"`
			Curves  []searchCurve          `json:"curves"`
			Uniform evalworker.SearchPoint `json:"uniform"`
		}{job.Target, curves, uniform})
	}
	s.printSearchBench(o, marks, curves, uniform)
	return nil
}

// after returns the last point of a curve that took at most the given number of tokens, or its
// first.
func (c searchCurve) after(tokens int64) evalworker.SearchPoint {
	at := c.Points[0]
	for _, p := range c.Points {
		if p.Tokens <= tokens {
			at = p
		}
	}
	return at
}

// printSearchBench prints the means over the seeds of each method.
func (s *session) printSearchBench(o searchBenchFlags, marks []int64, curves []searchCurve, uniform evalworker.SearchPoint) {
	head := []string{"METHOD", ">FIRST"}
	for _, m := range marks {
		head = append(head, ">"+ui.Count(m))
	}
	var rows [][]string
	for _, method := range o.methods {
		sums := make([]float64, 2+len(marks)) // the last is the time
		for _, c := range curves {
			if c.Method != method {
				continue
			}
			sums[0] += c.Points[0].KL.Value
			for i, m := range marks {
				sums[1+i] += c.after(m).KL.Value
			}
			sums[len(sums)-1] += c.Points[len(c.Points)-1].Seconds
		}
		row := []string{method}
		for _, x := range sums[:len(sums)-1] {
			row = append(row, fmt.Sprintf("%.4f", x/float64(o.seeds)))
		}
		rows = append(rows, append(row, fmt.Sprintf("%.0f s", sums[len(sums)-1]/float64(o.seeds))))
	}
	ui.Table(s.Stdout, append(head, ">TIME"), rows)
	s.Printf("uniform %.4f\nKL from the original model on held-out text, nats per token, after so many tokens of candidates: means over %d seeds\n", uniform.KL.Value, o.seeds)
}

// writeSearchPlot writes a plot of the curves.
func writeSearchPlot(name string, job jobs.Run, curves []searchCurve) error {
	var lines []report.Curve
	for _, c := range curves {
		line := report.Curve{Name: c.Method}
		for _, p := range c.Points {
			line.X, line.Y = append(line.X, float64(max(p.Tokens, 1))), append(line.Y, p.KL.Value)
		}
		lines = append(lines, line)
	}
	var b bytes.Buffer
	if err := report.WriteCurves(&b, name, job.ModelName()+", "+job.Target, "tokens of candidates", "KL, nats per token", lines); err != nil {
		return fault.BadSetting("plot", "%w", err)
	}
	return writeReport("--plot", name, b.Bytes())
}
