package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/launch"
)

// staysAnnotation marks the commands whose flags have variables in the environment.
const staysAnnotation = "stays"

// daemonFlags adds the flags of a command that stays.
func daemonFlags(cmd *cobra.Command, d *launch.Daemon) {
	cmd.Annotations = map[string]string{staysAnnotation: "yes"}
	cmd.Long += "\n\nYou can also set each flag with an environment variable, such as PARETOPRESS_STORE_CACHE for --store-cache."
	f := cmd.Flags()
	f.BoolVar(&d.ComputeOnly, "compute-only", false, "with --store, only compute, and leave the steps that need a "+
		"submitted job's run directory to other workers")
	d.TakeOver = 10 * time.Minute
	durationVar(f, &d.TakeOver, "take-over", "how long a run waits for the machine that has its run directory "+
		"before it continues without that machine; 0 waits forever")
	f.StringArrayVar(&d.Commands, "allow-command", nil, "define a `NAME=COMMAND` that jobs may use as "+
		"--fitness-command NAME, such as 'judge=/opt/judge {file} {part}'; may be repeated")
	f.StringVar(&d.Metrics, "metrics", "", "serve /metrics for Prometheus, /healthz and /readyz at this `address`, "+
		"such as 9090 (local connections only) or 0.0.0.0:9090")
	f.StringVar(&d.Format, "log", "text", "format of the log on standard error: text (key=value lines) or json")
	f.StringVar(&d.Level, "log-level", "info", "minimum level to log: debug (which also logs the start of each step), info, warn or error")
}
