package cli

import (
	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/fault"
)

// expertWindows is the number of windows that experts are judged on unless the user says otherwise:
// 16384 tokens of the usual windows. Which expert a token reaches takes fewer of them to know than
// what the features of each are like.
const expertWindows = 32

// checkExperts checks the flags of an export with fewer experts, and sets what they leave open.
func checkExperts(cmd *cobra.Command, args []string, in *evalworker.ExportInput) error {
	own := []string{"experts", "model", "out", "format", "force", "split", "card", "llama"}
	if in.Imatrix != "" {
		own = append(own, "importance-from")
	} else {
		own = append(own, "text", "seq-len", "max-seqs", "numerics")
	}
	switch {
	case !cmd.Flags().Changed("experts"):
		return fault.Usage("--importance-from needs --experts, the number of experts to keep")
	case in.Experts < 1:
		return fault.BadSetting("experts", "%d, want at least 1", in.Experts)
	case len(args) > 0:
		return fault.Usage("--experts takes a model, not a run")
	case in.Text != "" && in.Imatrix != "":
		return fault.Usage("--experts ranks the experts by either --text or --importance-from: leave one out")
	case in.Format != "" && in.Format != evalworker.FormatGGUF && in.Format != evalworker.FormatHuggingFace:
		return fault.Usage("--experts writes --format gguf or hf, not %s", in.Format)
	}
	if err := only(cmd, "only removes experts and copies everything else", own); err != nil {
		return err
	}
	if in.Text == "" && in.Imatrix == "" {
		return fault.BadSetting("experts", "to rank the experts, give calibration data with --text or an importance "+
			"matrix with --importance-from")
	}
	if !cmd.Flags().Changed("max-seqs") {
		in.MaxWindows = expertWindows
	}
	return nil
}
