package cli

import (
	"time"

	"github.com/spf13/cobra"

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
	f.StringArrayVar(&d.Commands, "allow-command", nil, "`NAME=COMMAND` that jobs may ask for by --fitness-command NAME, such as 'judge=/opt/judge {file} {part}'; may be repeated")
	f.StringVar(&d.Metrics, "metrics", "", "serve /metrics for Prometheus, /healthz and /readyz at this `address`, such as 9090 (from this machine only) or 0.0.0.0:9090")
	f.StringVar(&d.Format, "log", "text", "form of the log on standard error: text (lines of key=value) or json")
	f.StringVar(&d.Level, "log-level", "info", "least level in the log: debug (also the steps that begin), info, warn or error")
}
