package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// importanceWindows is the number of windows that an importance file is measured on unless the user
// says otherwise: 65536 tokens of the usual windows.
const importanceWindows = 128

// exportImportance writes an importance file of the model or the run that arguments and flags of
// export name. All that says what model to write has no place beside it.
func (s *session) exportImportance(cmd *cobra.Command, args []string, out string, in evalworker.ExportInput) (err error) {
	own := []string{"imatrix", "model", "text", "seq-len", "max-seqs", "numerics", "force", "llama"}
	if len(args) > 0 {
		own = []string{"imatrix", "force", "llama"}
	}
	if err := only(cmd, "writes no model", own); err != nil {
		return err
	}
	o := score.ImportanceInput{Model: in.Model, Text: in.Text, SeqLen: in.SeqLen, MaxWindows: in.MaxWindows, Numerics: in.Numerics, Force: in.Force}
	if !cmd.Flags().Changed("max-seqs") {
		o.MaxWindows = importanceWindows
	}
	model := in.Model
	switch {
	case len(args) > 0:
		if o.Folder, err = s.catalog.FindRun(args[0]); err != nil {
			return err
		}
		job, err := jobs.ReadRun(o.Folder)
		if err != nil {
			return err
		}
		model = job.Model
	case in.Model == "":
		return fault.BadSetting("imatrix", "no model given; give a run, or --model and --text")
	case in.Text == "" && in.Model != jobs.Builtin:
		return fault.BadSetting("imatrix", "calibration data is required; give a --text that resembles the model's real input")
	case o.MaxWindows < 1:
		return fault.BadSetting("max-seqs", "%d, want at least 1 window", o.MaxWindows)
	}
	if err := resolve.CheckScoring(score.Input{Text: in.Text, Numerics: in.Numerics, SeqLen: in.SeqLen}); err != nil {
		return err
	}
	o.Out = fileIn(out, exportName(jobs.Run{Model: model}.ModelName(), "")+"-imatrix.gguf")
	if err := s.checkForced(o.Force, o.Out); err != nil {
		return err
	}
	if o.Folder == "" {
		if _, o.Model, err = s.resolver.FetchModel(cmd.Context(), in.Model); err != nil {
			return err
		}
	}
	w := evalworker.NewWorkbench(s.resolver.Options())
	defer func() { _ = w.Close() }()
	var res score.ImportanceResult
	err = s.Step("imatrix", func(report payload.Reporter) (err error) {
		res, err = w.Importance(cmd.Context(), o, report)
		return err
	})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(res)
	}
	s.Printf("path    %s\n", res.Path)
	s.Printf("size    %s, %d matrices calibrated on %s tokens\n", ui.Megabytes(res.Bytes), res.Tensors, ui.Count(res.Tokens))
	if res.Unread > 0 {
		s.Printf("note    %d of %d expert matrices received no tokens; longer or more varied calibration data would reach more of them\n", res.Unread, res.Experts)
	}
	return nil
}

// only returns an error for a flag of the command itself that was given and is none of the named.
// why says what the first of these does that leaves no room for others.
func only(cmd *cobra.Command, why string, names []string) error {
	var others []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(names, f.Name) && !slices.Contains([]string{"threads", "cache-memory", "max-memory"}, f.Name) && cmd.InheritedFlags().Lookup(f.Name) == nil {
			others = append(others, "--"+f.Name)
		}
	})
	if len(others) > 0 {
		return fault.Usage("--%s %s: leave out %s", names[0], why, strings.Join(others, ", "))
	}
	return nil
}
