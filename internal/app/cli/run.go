package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/summary"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

func (s *session) runCommand() *cobra.Command {
	var (
		sf            startFlags
		r             resolve.RunRequest
		quick, detach bool
	)
	cmd := &cobra.Command{
		Use:   "run [MODEL]",
		Short: "Quantize or prune a model, and measure how close it stays to the original",
		Long: `Run quantizes a model to the size that you ask for. It measures how sensitive each matrix is, chooses a
quantization type for each, and measures on held-out text how close the result is to the original. It writes
a GGUF file for llama.cpp unless --deployable names another runtime. Without arguments, it compresses the
small built-in model.

At the end, run measures the file's speed and checks that it answers prompts like the original. --no-check
and --quick skip this check. --json also skips it; to keep it, add --no-check=false or --detach.

Use --resume to continue an interrupted run. You can also put the flags in a YAML file and pass it with -f.
The job runs on the Temporal server at --address, or on the data directory's server. If there is neither,
run starts its own.`,
		Example: `  paretopress run
  paretopress run --model model.gguf --size 90MB
  paretopress run --model hf:owner/name --text corpus.txt --size 4.5GB,6GB --time 2h
  paretopress run --model hf:owner/name --size 4.5GB --speed 12
  paretopress run --model hf:owner/name --size 2GB --languages en,de
  paretopress run --model hf:owner/name --deployable vllm --target size=4.5GB
  paretopress run --resume --out my-run --threads 4`,
		Args: modelArgument,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			flags := cmd.Flags()
			for _, name := range []string{"size", "memory"} {
				if f := flags.Lookup(name); f.Changed && strings.TrimSpace(f.Value.String()) == "" { // a variable that is not set
					return fault.Usage("--%s: the value is empty; give a size such as 4.5GB", name)
				}
			}
			if flags.Changed("bpw") && !(r.BPW > 0) {
				return fault.BadSetting("bpw", "%v, want more than 0, such as 4.25", r.BPW)
			}
			if r.Request, err = requestOf[jobs.Run](s, flags, sf); err != nil {
				return err
			}
			if r.Files, r.Away = !r.File, detach && s.launcher.Store != ""; flags.Changed("quick") {
				r.Quick = &quick
			}
			if !flags.Changed("no-check") {
				r.NoCheck = s.JSON && !detach
			}
			return s.run(cmd.Context(), r, launch.Order{Ports: sf.ports, Detach: detach})
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&r.Size, "size", "", "maximum `size` of the output, such as 4.5GB, or a preset whose size to match, "+
		"such as Q4_K_M (GGUF) or 4bit (MLX); separate several sizes with commas")
	f.Float64Var(&r.BPW, "bpw", 0, "maximum size in bits per weight, such as 4.25, as an alternative to --size")
	jobFlags(f, &jobs.Run{})
	f.StringVarP(&sf.file, "file", "f", "", "read flags from this YAML `file`; flags on the command line take precedence")
	f.StringVar(&sf.Out, "out", "", "`path` of the run directory, or of the output file if it ends in .gguf "+
		"(default: runs/ID in the data directory)")
	f.BoolVar(&sf.Resume, "resume", false, "resume the job in --out, or the earlier job that had the same settings")
	f.BoolVar(&quick, "quick", false, "stop after writing the initial file, without search or refinement; --resume continues from there")
	f.BoolVar(&detach, "detach", false, "submit the job to a running server, print its ID and exit; with --store, "+
		"the job no longer needs this machine")
	s.teamFlags(f)
	f.BoolVar(&r.Force, "force", false, "compress the model even if it already fits into --size or --memory")
	f.BoolVar(&sf.Dry, "dry-run", false, "print the job's settings and its estimated time and disk space, without "+
		"running it or downloading weights")
	f.BoolVar(&r.NoCheck, "no-check", false, "skip the final check, which measures the files' speed and compares "+
		"their answers with the original's; use --no-check=false to keep the check with --json (default: off, but "+
		"on with --quick, and with --json unless you give --detach)")
	f.BoolVarP(&s.printer.Verbose, "verbose", "v", false, "print tables of all evaluated models at the end, as "+
		"paretopress front does, instead of a short summary")
	s.limitFlags(f)
	s.llamaFlag(f)
	s.storeFlag(f)
	sf.portFlags(f)
	briefHelp(cmd, "size", "memory", "context", "model", "text", "deployable", "target", "time", "heal", "file", "out", "resume", "quick", "detach", "dry-run", "data", "json")
	return cmd
}

// run starts or resumes a run, and prints its result. o needs to say only what the request does
// not.
func (s *session) run(ctx context.Context, r resolve.RunRequest, o launch.Order) error {
	p, handed, err := s.launcher.PlanOrHandOver(ctx, r, o.Detach)
	switch {
	case err != nil || handed:
		return err
	case r.Dry:
		return s.printer.DryRun(ctx, p, summary.BesideJob{Quick: r.IsQuick(), Team: s.launcher.Tuning().Team, Weight: s.launcher.Tuning().Weight})
	}
	return s.launcher.CarryOut(ctx, p, o, func(p resolve.RunPlan, b *launch.Backend, took time.Duration) error {
		return s.printRun(ctx, p, b, took)
	})
}

// printRun prints the result of a run. b is nil unless this command has followed it.
func (s *session) printRun(ctx context.Context, p resolve.RunPlan, b *launch.Backend, took time.Duration) error {
	if p.Quick && s.printer.QuickResult(p, took) {
		return nil
	}
	if _, err := s.launcher.WithFiles(ctx, p.Folder); err != nil {
		return err
	}
	return s.printer.PrintResult(p, b, took)
}
