package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/summary"
)

func (s *session) runCommand() *cobra.Command {
	var (
		sf            startFlags
		r             resolve.RunRequest
		quick, detach bool
	)
	cmd := &cobra.Command{
		Use:   "run [MODEL]",
		Short: "Compress a model and measure how close it stays to the original",
		Long: `Run finds out which parts of a model need how many bits, writes the best file of the size that you ask for,
and measures on held-out text how close its predictions are to the original's. It writes GGUF files for
llama.cpp unless --deployable names another runtime. Without flags it compresses the small builtin model.

Interrupted runs continue with --resume. Every flag can also be a key of a YAML file given with -f; flags on
the command line win. The job runs on the Temporal server of the data folder or of --address; without one,
the command starts its own.`,
		Example: `  paretopress run
  paretopress run --model model.gguf --size 90MB
  paretopress run --model hf:owner/name --text corpus.txt --size 4.5GB,6GB --time 2h
  paretopress run --model hf:owner/name --size 4.5GB --speed 12
  paretopress run --model hf:owner/name --deployable vllm --target size=4.5GB
  paretopress run --resume --out my-run --threads 4`,
		Args: modelArgument,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			flags := cmd.Flags()
			for _, name := range []string{"size", "memory"} {
				if f := flags.Lookup(name); f.Changed && strings.TrimSpace(f.Value.String()) == "" { // a variable that is not set
					return fault.Usage("--%s: it is empty; want one like 4.5GB", name)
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
	f.StringVar(&r.Size, "size", "", "write a GGUF file of at most this size, such as 4.5GB, or that of a preset, Q4_K_M (4bit: a folder for MLX); or several: 4.5GB,6GB")
	f.Float64Var(&r.BPW, "bpw", 0, "the same by bits per weight, such as 4.25")
	jobFlags(f, &jobs.Run{})
	f.StringVarP(&sf.file, "file", "f", "", "YAML file with the flags of the job")
	f.StringVar(&sf.Out, "out", "", "folder of the run (default: runs/ID in the data folder), or a name that ends in .gguf for its file")
	f.BoolVar(&sf.Resume, "resume", false, "continue the run in --out, or the same job as before")
	f.BoolVar(&quick, "quick", false, "stop at the first file, before any candidate is evaluated; --resume continues from there")
	f.BoolVar(&detach, "detach", false, "hand the job to a server that stays, print its id and end; with --store this machine is not needed any more")
	s.teamFlags(f)
	f.BoolVar(&r.Force, "force", false, "compress a model even if it fits into --size or --memory as it is")
	f.BoolVar(&sf.Dry, "dry-run", false, "print the job, how long it will take and the disk space it needs, and stop; weights on the hub are not downloaded")
	f.BoolVar(&r.NoCheck, "no-check", false, "do not time the files at the end, nor check whether they answer as the original does (default with --quick, and with --json unless the job is detached)")
	f.BoolVarP(&s.printer.Verbose, "verbose", "v", false, "end with the tables of all measured models, as front prints them, in place of three lines")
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
	if p.Quick && s.printer.QuickResult(p) {
		return nil
	}
	if _, err := s.launcher.WithFiles(ctx, p.Folder); err != nil {
		return err
	}
	return s.printer.PrintResult(p, b, took)
}
