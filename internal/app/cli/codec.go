package cli

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/codec"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
)

// defaultCodecAddress is beside the port of the UI.
const defaultCodecAddress = "127.0.0.1:8234"

func (s *session) codecCommand() *cobra.Command {
	var address string
	var pages []string
	cmd := &cobra.Command{
		Use:   "codec --ui URL",
		Short: "Decrypt jobs for the Temporal UI of a cluster",
		Long: `Codec runs a Temporal codec server. Enter its address as the "remote codec endpoint" in your cluster's
Temporal UI to view jobs that are encrypted with PARETOPRESS_KEY or PARETOPRESS_KEY_FILE.

Anyone who can connect to the codec server can decrypt those jobs, so by default it accepts only local
connections. You do not need it for the UI that paretopress server starts.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error { return s.runCodec(cmd.Context(), address, pages) },
	}
	f := cmd.Flags()
	f.StringVar(&address, "listen", defaultCodecAddress, "`address` to listen on")
	f.StringSliceVar(&pages, "ui", nil, "`URL` of the Temporal UI; browser requests are allowed only from this origin (required)")
	return cmd
}

// runCodec serves until ctx is cancelled.
func (s *session) runCodec(ctx context.Context, address string, pages []string) error {
	keys, err := s.launcher.Keys()
	if err != nil {
		return err
	}
	if !keys.Encrypt() {
		return fault.Usage("codec needs a key in %s or %s, and neither is set", codec.Variable, codec.FileVariable)
	}
	var origins []string
	for _, page := range pages {
		u, err := url.Parse(page)
		if err != nil || u.Scheme == "" || u.Host == "" {
			return fault.BadSetting("ui", "%q is not the URL of a page, such as https://temporal.example.com", page)
		}
		origins = append(origins, u.Scheme+"://"+u.Host)
	}
	if len(origins) == 0 {
		return fault.Usage("codec needs --ui, the URL of the Temporal UI")
	}
	endpoint, stop, err := launch.Listen("--listen", address, keys.Handler(origins...))
	if err != nil {
		return err
	}
	defer stop()
	if s.JSON {
		err = s.PrintJSON(map[string]string{"endpoint": endpoint})
	} else {
		_, err = fmt.Fprintf(s.Stdout, "endpoint %s\n", endpoint)
	}
	if err != nil {
		return err
	}
	<-ctx.Done()
	return ui.ErrInterrupted
}
