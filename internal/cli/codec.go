package cli

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/codec"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/ui"
)

// defaultCodecAddress is beside the port of the UI.
const defaultCodecAddress = "127.0.0.1:8234"

func (s *session) codecCommand() *cobra.Command {
	var address string
	var pages []string
	cmd := &cobra.Command{
		Use:   "codec --ui URL",
		Short: "Decrypt jobs for the Temporal UI of a cluster",
		Long: `Codec is a codec server: with its address as "remote codec endpoint", the Temporal UI of a cluster shows jobs that
are encrypted with PARETOPRESS_KEY or PARETOPRESS_KEY_FILE. Whoever reaches it can decrypt them, so it listens on
this machine only. The UI of paretopress server needs none.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error { return s.runCodec(cmd.Context(), address, pages) },
	}
	f := cmd.Flags()
	f.StringVar(&address, "listen", defaultCodecAddress, "`address` to listen on")
	f.StringSliceVar(&pages, "ui", nil, "`URL` of the UI, whose pages alone may ask")
	return cmd
}

// runCodec serves until ctx is cancelled.
func (s *session) runCodec(ctx context.Context, address string, pages []string) error {
	keys, err := s.launcher.Keys()
	if err != nil {
		return err
	}
	if !keys.Encrypt() {
		return fault.Usage("codec decrypts with %s or %s, and neither is set", codec.Variable, codec.FileVariable)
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
