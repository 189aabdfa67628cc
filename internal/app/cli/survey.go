package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/report"
)

// surveyFlags are the flags of bank survey beside the job's flags.
type surveyFlags struct {
	levels []string
	blocks int
	plot   string
}

func (s *session) surveyCommand() *cobra.Command {
	var o surveyFlags
	cmd := &cobra.Command{
		Use:   "survey",
		Short: "Estimate the KL cost of each level for each kind of module",
		Long: `Survey shows which levels (ways to compress a matrix) are useful for a model. It builds them for a sample of
layers, and estimates the KL divergence that each level would cause if all modules of one kind used it. A
search starts from the same estimates. No candidate model is evaluated.

A star marks a level that is the best choice at some size. Parentheses mark a level that is never useful,
because another is at least as small and as accurate. The levels stay in the bank, where runs with the same
model and calibration data reuse them.`,
		Example: `  paretopress bank survey --plot survey.svg
  paretopress bank survey --model model.gguf --text corpus.txt --levels cd-q4_K,cd-iq4_xs,awq-4b-g128,squeeze-4b`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error { return s.bankSurvey(cmd.Context(), cmd.Flags(), o) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&o.levels, "levels", nil, "levels to compare, named as in bank levels (default: the grouped "+
		"integer formats of --space quant and vLLM, and all GGUF quantization types, built with --quant-method)")
	f.IntVar(&o.blocks, "blocks", 6, "number of layers to sample, spread across the model")
	f.StringVar(&o.plot, "plot", "", "write a plot to this .svg, .png or .pdf `file`")
	flagsOfRun(f, "model", "text", "quant-method", "bits", "group", "seq-len", "max-windows", "calibration-tokens", "numerics", "bank")
	s.limitFlags(f)
	return cmd
}

func (s *session) bankSurvey(ctx context.Context, flags *pflag.FlagSet, o surveyFlags) error {
	if o.blocks < 1 {
		return fault.BadSetting("blocks", "%d, want at least 1", o.blocks)
	}
	var levels []level.Level
	for _, name := range o.levels {
		l, err := level.Parse(name)
		if err == nil && (!l.Stored() || l.Narrower()) {
			err = fmt.Errorf("level %s cannot be surveyed, because it is not a storage format for weights", name)
		}
		if err != nil {
			return fault.BadSetting("levels", "%w", err)
		}
		if !slices.Contains(levels, l) {
			levels = append(levels, l)
		}
	}
	b, err := s.newBankJob(ctx, flags)
	if err != nil {
		return err
	}
	defer b.close()
	survey, err := b.bench.Survey(ctx, b.folder, levels, o.blocks, b.progress.Reporter)
	if err != nil {
		return err
	}
	b.progress.Close()
	if o.plot != "" {
		var out bytes.Buffer
		if err := report.WriteSurvey(&out, strings.TrimPrefix(filepath.Ext(o.plot), "."), survey); err != nil {
			return fault.BadSetting("plot", "%w", err)
		}
		if err := writeReport("--plot", o.plot, out.Bytes()); err != nil {
			return err
		}
	}
	if s.JSON {
		return s.PrintJSON(survey)
	}
	s.printSurvey(survey)
	return nil
}

// printSurvey prints a row for each level with its cost in each kind of module, and the menus.
func (s *session) printSurvey(survey *report.Survey) {
	head := []string{"LEVEL", ">BITS/WEIGHT"}
	type row struct {
		name  string
		bits  float64
		cells []string
	}
	var rows []*row
	for i, kind := range survey.Kinds {
		head = append(head, ">"+strings.ToUpper(kind.Name))
		for _, l := range kind.Levels {
			at := slices.IndexFunc(rows, func(r *row) bool { return r.name == l.Name })
			if at < 0 {
				at = len(rows)
				rows = append(rows, &row{name: l.Name, cells: make([]string, len(survey.Kinds))})
			}
			cell := fmt.Sprintf("%.2g", l.KL)
			switch {
			case l.Dominated:
				cell = "(" + cell + ")"
			case l.Menu:
				cell += "*"
			default:
				cell += " "
			}
			rows[at].bits, rows[at].cells[i] = l.Bits, cell // the last kind is all modules
		}
	}
	slices.SortStableFunc(rows, func(a, b *row) int { return cmp.Compare(b.bits, a.bits) })
	var cells [][]string
	for _, r := range rows {
		cells = append(cells, append([]string{r.name, fmt.Sprintf("%.3f", r.bits)}, r.cells...))
	}
	ui.Table(s.Stdout, head, cells)
	s.Printf("Values are the estimated KL divergence, in nats per token, if all modules of a kind use the level.\n* " +
		"marks the best choice at some size; () means that another level is better and no larger.\n\n")
	var menus [][]string
	for _, kind := range survey.Kinds {
		var names []string
		for _, l := range kind.Levels {
			if l.Menu {
				names = append(names, l.Name)
			}
		}
		menus = append(menus, []string{kind.Name, strings.Join(names, ",")})
	}
	ui.Table(s.Stdout, []string{"MODULES", "USEFUL LEVELS"}, menus)
}
