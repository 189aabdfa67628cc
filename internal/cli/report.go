package cli

import (
	"bytes"
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// reportFiles are the files that report is to write. Empty names stand for none.
type reportFiles struct{ html, png, svg, csv string }

// addBaselines measures the baselines of a run that its share of time left out. A report does
// without them if that fails, for example since the model has gone.
func (s *session) addBaselines(ctx context.Context, folder string) error {
	n, err := results.LeftOut(folder)
	if err != nil || n == 0 {
		return err
	}
	s.Say("measuring %d baselines that the run had no time for (--quick leaves them out)", n)
	w := s.launcher.Workbench()
	defer func() { _ = w.Close() }()
	err = s.Step("baselines", func(report payload.Reporter) error { return w.Compare(ctx, folder, report) })
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		s.Say("warning the report is without some baselines: %s", ui.OneLine(err))
	}
	return nil
}

func (s *session) reportCommand() *cobra.Command {
	var to reportFiles
	var quick bool
	cmd := &cobra.Command{
		Use:   "report RUN… [FILE.gguf…]",
		Short: "Write the results of runs as a page with plots, a picture or a table",
		Long: `Report writes a page that needs no network: size against quality of what runs have found and of their baselines,
the levels of every part, what these cost, the search, and the commands that repeat and export. Every run
writes one for itself when it ends. Report first measures the baselines for which a run had no time, and front
then shows them too. --svg and --png write the first plot alone, and --csv a table of all evaluations.

Other GGUF files or folders of the same model, here or on the hub (hf:owner/name/file.gguf), are measured as
the first run measures its own, and drawn with their names.`,
		Example: `  paretopress report my-run
  paretopress report my-run theirs-Q4_K_M.gguf hf:owner/name-GGUF/name-IQ4_XS.gguf
  paretopress report run-a run-b --out compared.html
  paretopress report my-run --svg front.svg --csv evaluations.csv`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fault.Usage("%s takes the ids or the folders of runs; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return s.report(cmd.Context(), args, to, quick) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&to.html, "out", "", "HTML file to write (default: report.html in the folder of a single run, if no other file is asked for)")
	f.StringVar(&to.png, "png", "", "PNG file to write: size against KL")
	f.StringVar(&to.svg, "svg", "", "SVG file to write: size against KL")
	f.StringVar(&to.csv, "csv", "", "CSV file to write: all evaluations")
	f.BoolVar(&quick, "quick", false, "measure no further baselines")
	s.llamaFlag(f)
	memoryFlags(f, &s.resolver.Cache)
	return cmd
}

func (s *session) report(ctx context.Context, names []string, to reportFiles, quick bool) error {
	refs := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isModelFile(name) })
	if names = slices.DeleteFunc(names, isModelFile); len(names) == 0 {
		return fault.Usage("report draws files beside a run: name one, or compare them by paretopress check FILE… --teacher ORIGINAL")
	}
	if to == (reportFiles{}) && len(names) > 1 {
		return fault.BadSetting("out", "several runs need the name of a file")
	}
	var runs []report.Run
	var others []report.Model
	for _, name := range names {
		folder, err := s.catalog.FindRun(name)
		if err != nil {
			return err
		}
		if !quick {
			if err := s.addBaselines(ctx, folder); err != nil {
				return err
			}
		}
		run, err := results.ReadPage(folder)
		if err != nil {
			return err
		}
		if len(runs) == 0 && len(refs) > 0 {
			if others, err = s.addOthers(ctx, folder, &run, refs); err != nil {
				return err
			}
		}
		runs = append(runs, run)
		if to == (reportFiles{}) {
			to.html = results.ReportPath(folder)
		}
	}
	files := []string{}
	for _, f := range []struct {
		flag, name string
		write      func(io.Writer) error
	}{
		{"--out", fileIn(to.html, "report.html"), func(w io.Writer) error { return report.WriteHTML(w, runs) }},
		{"--png", fileIn(to.png, "front.png"), func(w io.Writer) error { return report.WriteFront(w, "png", runs) }},
		{"--svg", fileIn(to.svg, "front.svg"), func(w io.Writer) error { return report.WriteFront(w, "svg", runs) }},
		{"--csv", fileIn(to.csv, "evaluations.csv"), func(w io.Writer) error { return report.WriteCSV(w, runs) }},
	} {
		if f.name == "" {
			continue
		}
		var b bytes.Buffer
		if err := f.write(&b); err != nil {
			return err
		}
		if err := writeReport(f.flag, f.name, b.Bytes()); err != nil {
			return err
		}
		files = append(files, f.name)
	}
	if s.JSON {
		return s.PrintJSON(struct {
			Files  []string       `json:"files"`
			Others []report.Model `json:"others,omitempty"`
		}{files, others})
	}
	if len(others) > 0 {
		s.printOthers(runs[0], others)
	}
	for _, name := range files {
		s.Printf("%s\n", name)
	}
	return nil
}
