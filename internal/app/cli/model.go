package cli

import (
	"bufio"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

func (s *session) modelCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "model",
		Short: "Inspect model files",
		Args:  exactArgs(0, ""),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var text string
	tokens := &cobra.Command{
		Use: "tokens MODEL", Short: "Print the token IDs of a text", Args: exactArgs(1, "a model"),
		RunE: func(cmd *cobra.Command, args []string) error { return s.modelTokens(cmd.Context(), args[0], text) },
	}
	tokens.Flags().StringVar(&text, "text", "", "text `file` to tokenize (required)")
	in := evalworker.SortInput{Tokens: evalworker.SortTokens}
	sorted := &cobra.Command{
		Use:   "sort MODEL",
		Short: "Write a model with its channels and KV heads sorted by importance",
		Long: `Sort writes an equivalent model in which the MLP channels and KV heads of each layer are ordered by their
importance on calibration data. Levels that narrow a layer, such as width-1024 and groups-2, then keep the
most important channels and heads. This works far better than choosing them by their weights alone.`,
		Args: exactArgs(1, "a model"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case in.Text == "" && args[0] != jobs.Builtin:
				return fault.BadSetting("text", "no text given")
			case in.Out == "":
				return fault.BadSetting("out", "no directory given")
			case in.SeqLen < 2:
				return fault.BadSetting("seq-len", "%d, want at least 2 tokens", in.SeqLen)
			}
			in.Model = args[0]
			return s.sort(cmd.Context(), in)
		},
	}
	sorted.Flags().StringVar(&in.Text, "text", "", "`file` with calibration data for measuring importance "+
		"(required, except for the built-in model)")
	sorted.Flags().StringVar(&in.Out, "out", "", "`directory` to write the sorted model to (required)")
	sorted.Flags().BoolVar(&in.Force, "force", false, "overwrite a model that was written to --out earlier; other "+
		"files in the directory are kept")
	sorted.Flags().IntVar(&in.SeqLen, "seq-len", 512, "length in tokens of the windows that the text is split into")
	cmd.AddCommand(sorted, s.modelInfoCommand(), tokens)
	return cmd
}

// sort writes a model with sorted channels and KV heads.
func (s *session) sort(ctx context.Context, in evalworker.SortInput) (err error) {
	if err := s.checkForced(in.Force, in.Out); err != nil {
		return err
	}
	if _, in.Model, err = s.resolver.FetchModel(ctx, in.Model); err != nil {
		return err
	}
	w := evalworker.NewWorkbench(s.resolver.Options())
	defer func() { _ = w.Close() }()
	p := s.NewProgress()
	defer p.Close()
	_, err = w.Sort(ctx, in, p.Reporter("sort"))
	if err == nil {
		p.Finish("sort", in.Out)
	}
	return err
}

func (s *session) modelTokens(ctx context.Context, ref, text string) error {
	if text == "" {
		return fault.BadSetting("text", "no text given")
	}
	ck, err := s.resolver.OpenAny(ctx, ref)
	if err != nil {
		return err
	}
	tok, ids, err := score.Tokens(ck, text)
	if err != nil {
		return err
	}
	if err := inputs.CheckConversations(ck, text); err != nil {
		s.Say("warning %s", ui.OneLine(err))
	}
	if s.JSON {
		return s.PrintJSON(struct {
			IDs []int32 `json:"ids"`
		}{ids})
	}
	out := bufio.NewWriter(s.Stdout)
	for _, id := range ids {
		_, _ = fmt.Fprintf(out, "%d\t%q\n", id, tok.Decode([]int32{id}))
	}
	return out.Flush()
}
