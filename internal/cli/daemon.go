package cli

import (
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/launch"
)

// staysAnnotation marks the commands whose flags have variables in the environment.
const staysAnnotation = "stays"

// daemonFlags adds the flags of a command that stays.
func daemonFlags(cmd *cobra.Command, d *launch.Daemon) {
	cmd.Annotations = map[string]string{staysAnnotation: "yes"}
	cmd.Long += "\n\nEach flag has a variable in the environment, such as PARETOPRESS_STORE_CACHE for --store-cache."
	f := cmd.Flags()
	f.BoolVar(&d.ComputeOnly, "compute-only", false, "with --store, leave the steps that need the folder of a run that was handed over to other workers")
	d.TakeOver = 10 * time.Minute
	durationVar(f, &d.TakeOver, "take-over", "time after which a run that waits for the machine with its folder goes on without it (0: never)")
	f.StringVar(&d.Metrics, "metrics", "", "serve /metrics for Prometheus, /healthz and /readyz at this `address`, such as 9090 (from this machine only) or 0.0.0.0:9090")
	f.StringVar(&d.Format, "log", "text", "form of the log on standard error: text (lines of key=value) or json")
	f.StringVar(&d.Level, "log-level", "info", "least level in the log: debug (also the steps that begin), info, warn or error")
}

// setFromEnvironment sets the flags of a command that stays from their variables, unless they are
// given.
func (s *session) setFromEnvironment(cmd *cobra.Command) (err error) {
	if cmd.Annotations[staysAnnotation] == "" {
		return nil
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := "PARETOPRESS_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		value := s.Getenv(name)
		// Kubernetes sets PARETOPRESS_PORT to such an address if a service has the program's name.
		if err != nil || f.Changed || value == "" || value == f.DefValue || strings.HasPrefix(value, "tcp://") {
			return
		}
		if e := cmd.Flags().Set(f.Name, value); e != nil {
			err = fault.Usage("%s: %w", name, e)
		}
	})
	return err
}
