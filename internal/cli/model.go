package cli

import (
	"bufio"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/ui"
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
		Use: "tokens MODEL", Short: "Print the token ids of a text", Args: exactArgs(1, "a model"),
		RunE: func(cmd *cobra.Command, args []string) error { return s.modelTokens(cmd.Context(), args[0], text) },
	}
	tokens.Flags().StringVar(&text, "text", "", "text file")
	in := evalworker.SortInput{Tokens: evalworker.SortTokens}
	sorted := &cobra.Command{
		Use:   "sort MODEL",
		Short: "Write a model with its channels and KV heads sorted by importance",
		Long: `Sort writes a model that computes the same, with the channels of each MLP and the KV heads of each attention
sorted by how much they contribute on a text. Narrower ones (levels such as width-1024 and groups-2) then keep
the first, which is far better than to choose by weights alone.`,
		Args: exactArgs(1, "a model"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case in.Text == "" && args[0] != jobs.Builtin:
				return fault.BadSetting("text", "no text given")
			case in.Out == "":
				return fault.BadSetting("out", "no folder given")
			case in.SeqLen < 2:
				return fault.BadSetting("seq-len", "%d, want at least 2 tokens", in.SeqLen)
			}
			in.Model = args[0]
			return s.sort(cmd.Context(), in)
		},
	}
	sorted.Flags().StringVar(&in.Text, "text", "", "text file to measure importance on (the builtin model has its own)")
	sorted.Flags().StringVar(&in.Out, "out", "", "folder to write")
	sorted.Flags().BoolVar(&in.Force, "force", false, "replace the model that was written to --out before; other files there stay")
	sorted.Flags().IntVar(&in.SeqLen, "seq-len", 512, "tokens per window")
	cmd.AddCommand(sorted, s.modelInfoCommand(), tokens)
	return cmd
}

// sort writes a model with sorted channels and KV heads.
func (s *session) sort(ctx context.Context, in evalworker.SortInput) (err error) {
	if _, in.Model, err = s.resolver.FetchModel(ctx, in.Model); err != nil {
		return err
	}
	w := evalworker.NewWorkbench(s.resolver.Options())
	defer w.Close()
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
