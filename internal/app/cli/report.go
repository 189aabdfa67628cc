package cli

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/compare"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// reportFiles are the files that report is to write. Empty names stand for none.
type reportFiles struct{ html, plot, layers, png, svg, csv string }

// reportWriters write the forms of a report.
type reportWriters struct {
	page, table  func(io.Writer) error
	plot, layers func(w io.Writer, format string) error
}

func writersOf(runs []report.Run) reportWriters {
	return reportWriters{
		page:   func(w io.Writer) error { return report.WriteHTML(w, runs) },
		table:  func(w io.Writer) error { return report.WriteCSV(w, runs) },
		plot:   func(w io.Writer, format string) error { return report.WriteFront(w, format, runs) },
		layers: func(w io.Writer, format string) error { return report.WriteMap(w, format, runs) },
	}
}

// outputs returns the files with what writes them. --png and --svg give the format of a name
// that has no extension of a picture.
func (to reportFiles) outputs(of reportWriters) []outFile {
	figure := func(flag, name, format string, write func(io.Writer, string) error) outFile {
		named, _ := report.FormatOf(name)
		return outFile{flag, name, func(w io.Writer) error { return write(w, cmp.Or(named, format)) }}
	}
	return []outFile{
		{"--out", fileIn(to.html, "report.html"), of.page},
		figure("--plot", to.plot, "", of.plot),
		figure("--map", to.layers, "", of.layers),
		figure("--png", fileIn(to.png, "front.png"), "png", of.plot),
		figure("--svg", fileIn(to.svg, "front.svg"), "svg", of.plot),
		{"--csv", fileIn(to.csv, "evaluations.csv"), of.table},
	}
}

// addBaselines measures the baselines of a run that its share of time left out. A report does
// without them if that fails, for example since the model has gone.
func (s *session) addBaselines(ctx context.Context, folder string) error {
	n, err := results.LeftOut(folder)
	if err != nil || n == 0 {
		return err
	}
	s.Say("measuring %d baselines that the run had no time for (--quick skips them)", n)
	w := s.launcher.Workbench()
	defer func() { _ = w.Close() }()
	err = s.Step("baselines", func(report payload.Reporter) error { return w.Compare(ctx, folder, report) })
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		s.Say("warning some baselines are missing from the report: %s", ui.OneLine(err))
	}
	return nil
}

func (s *session) reportCommand() *cobra.Command {
	var to reportFiles
	var quick bool
	var point string
	var c comparing
	cmd := &cobra.Command{
		Use:   "report [RUN…] [FILE…]",
		Short: "Write the results of runs as an HTML report, plots or a CSV table",
		Long: `Report writes a self-contained HTML page. It plots size against quality for the models that the runs found
and for their baselines. It also shows how each matrix is compressed, its estimated KL cost, the progress of
the search, and the commands to repeat the run and export its models. Every run writes this report when it
ends.

Report first measures any baselines that the run skipped for lack of time. Afterward, paretopress front
lists them too. Use --plot and --map for printable figures, and --csv for a table of all evaluations.

To compare with other quantizations of the same model, add their GGUF files or checkpoints, either local or
on the Hugging Face Hub (hf:owner/name/file.gguf). They are evaluated in the same way as the first run's
models, and labeled in the plot. A table compares them with the run's files by size, KL divergence, same top token
and accuracy on each --task. With --task, --plot draws all of these measures. To compare files without a run, name
their original with --teacher.`,
		Example: `  paretopress report my-run
  paretopress report my-run theirs-Q4_K_M.gguf hf:owner/name-GGUF/name-IQ4_XS.gguf
  paretopress report ours.gguf theirs.gguf --teacher original.gguf --task arc_easy.jsonl
  paretopress report run-a run-b --out compared.html
  paretopress report my-run --plot front.pdf --map layers.pdf --csv evaluations.csv`,
		Args: someArgs("the IDs or directories of runs"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return s.report(cmd.Context(), args, to, c, point, quick)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&to.html, "out", "", "HTML `file` to write (default, if you request no other output: report.html in the "+
		"directory of a single run, or comparison.html without a run)")
	f.StringVar(&to.plot, "plot", "", "plot size against KL divergence in this .svg, .pdf or .png `file`")
	f.StringVar(&to.layers, "map", "", "draw a map of how each matrix of each layer is compressed in this .svg, .pdf or .png `file`")
	f.StringVar(&point, "point", "", "model to show in the map and when the page opens: an ID from paretopress "+
		"front, or a size such as size=90MB (default: best)")
	f.StringVar(&to.png, "png", "", "like --plot, but write PNG if the `file` name has no known image extension")
	f.StringVar(&to.svg, "svg", "", "like --plot, but write SVG if the `file` name has no known image extension")
	f.StringVar(&to.csv, "csv", "", "write all evaluations to this CSV `file`")
	f.BoolVar(&quick, "quick", false, "do not measure the baselines that the run skipped")
	f.StringArrayVar(&c.tasks, "task", nil, tasksUsage)
	f.StringVar(&c.Teacher, "teacher", "", "original `model` of the files, for a report without a run")
	f.StringVar(&c.Text, "text", "", "`files` with evaluation text, for a report without a run "+
		"(default: 16 held-out windows of the built-in general text)")
	f.IntVar(&c.MaxWindows, "max-seqs", 0, "maximum number of windows of --text to use (default: all)")
	f.StringVar(&c.Evaluator, "evaluator", "", "`runtime` for the compared files, engine or llama; with a run, it "+
		"applies only to --task (default: engine, or llama for models that the engine does not support)")
	s.llamaFlag(f)
	s.limitFlags(f)
	return cmd
}

// idOfPoint returns the id of the model of a run that --point names.
func idOfPoint(folder, point string) (string, error) {
	result, err := front.Read(folder)
	if err != nil {
		return "", err
	}
	m, err := result.Lookup(point)
	if err != nil {
		return "", fault.BadSetting("point", "%w", err)
	}
	return m.ID, nil
}

func (s *session) report(ctx context.Context, names []string, to reportFiles, c comparing, point string, quick bool) error {
	if err := cmp.Or(checkFigure("plot", to.plot), checkFigure("map", to.layers)); err != nil {
		return err
	}
	if c.Teacher != "" && !slices.ContainsFunc(names, s.isRun) {
		return s.reportWithoutRun(ctx, names, to, c, point)
	}
	if c.Teacher != "" || c.Text != "" || c.MaxWindows != 0 {
		return fault.Usage("--teacher, --text and --max-seqs are for a report without a run: " +
			"paretopress report FILE… --teacher ORIGINAL")
	}
	if at, ok := s.findTask(names[0]); ok && len(names) == 1 {
		if len(c.tasks) > 0 {
			return fault.BadSetting("task", "the report of a task model shows its own examples; use: paretopress eval FILE --task FILE")
		}
		return s.taskReport(at, to, point)
	}
	if !slices.ContainsFunc(names, func(name string) bool { return !isModelFile(name) }) {
		names[0] = s.catalog.RunOf(names[0])
	}
	refs := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isModelFile(name) })
	if names = slices.DeleteFunc(names, isModelFile); len(names) == 0 {
		return fault.Usage("to compare files, name their original with --teacher, or name a run too")
	}
	if to == (reportFiles{}) && len(names) > 1 {
		return fault.BadSetting("out", "a report of several runs needs an output file name")
	}
	var runs []report.Run
	var others []report.Model
	var compared *compare.Result
	var scored []compare.Scored
	for _, name := range names {
		folder, err := s.catalog.FindRun(name)
		if err != nil {
			return err
		}
		if len(runs) == 0 && len(refs)+len(c.tasks) > 0 { // first, because a file may be refused
			if compared, scored, err = s.compareWithRun(ctx, folder, c, refs); err != nil {
				return err
			}
		}
		if !quick {
			if err := s.addBaselines(ctx, folder); err != nil {
				return err
			}
		}
		run, err := results.ReadPage(folder)
		if err == nil && to.csv != "" {
			err = results.AddSelection(folder, run.Trials)
		}
		if err == nil && point != "" {
			run.Best, err = idOfPoint(folder, point)
		}
		if err != nil {
			return err
		}
		if len(runs) == 0 && compared != nil {
			run.Compared = new(compared.Page())
			others = addCompared(&run, folder, scored, refs)
		}
		runs = append(runs, run)
		if to == (reportFiles{}) {
			to.html = results.ReportPath(folder)
		}
	}
	writers := writersOf(runs)
	if len(c.tasks) > 0 {
		writers.plot = runs[0].Compared.WritePlot
	}
	if compared != nil && !s.JSON {
		s.printOthers(runs[0], others)
	}
	files, err := writeOutputs(to.outputs(writers)...)
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(struct {
			Files      []string        `json:"files"`
			Others     []report.Model  `json:"others,omitempty"`
			Comparison *compare.Result `json:"comparison,omitempty"`
		}{files, others, compared})
	}
	for _, name := range files {
		s.Printf("%s\n", name)
	}
	return nil
}
