package cli

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/summary"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
)

// Options are the arguments and the environment of a command line.
type Options struct {
	Args           []string // without the program's name
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Getenv         func(string) string
}

// session is one call of the program. Flags are bound to the fields of its parts.
type session struct {
	*ui.Console
	catalog  *catalog.Catalog
	resolver *resolve.Resolver
	launcher *launch.Launcher
	printer  *summary.Printer

	Args  []string
	Stdin io.Reader
	file  resolve.File // of the job, once it has been read
}

// ErrTerminated is the cause with which the caller of [Run] cancels its context for SIGTERM.
var ErrTerminated = launch.ErrTerminated

// newSession returns the session of a command line, before its flags are parsed.
func newSession(o Options) *session {
	con := &ui.Console{Stdout: o.Stdout, Stderr: o.Stderr, Getenv: o.Getenv, Terminal: ui.IsTerminal(o.Stderr) && o.Getenv("TERM") != "dumb"}
	s := &session{Console: con, catalog: &catalog.Catalog{Console: con}, Args: o.Args, Stdin: o.Stdin}
	s.resolver = resolve.New(s.catalog)
	s.launcher = launch.New(s.resolver)
	s.printer = &summary.Printer{Console: con, Catalog: s.catalog, Resolver: s.resolver, Launcher: s.launcher}
	return s
}

// Run runs the command line and returns the exit code. Cancelling ctx interrupts the command.
func Run(ctx context.Context, o Options) int {
	s := newSession(o)
	defer s.resolver.CloseModels()
	root := s.root()
	root.SetIn(o.Stdin)
	root.SetOut(o.Stdout)
	root.SetErr(o.Stderr)
	root.InitDefaultHelpCmd() // Execute would add these too late for the checks
	root.InitDefaultCompletionCmd(o.Args...)
	args, err := o.Args, checkCommand(root, o.Args)
	if err == nil {
		args, err = s.completeArgs(root, args)
	}
	if err == nil {
		root.SetArgs(args)
		err = root.ExecuteContext(ctx)
	}
	err = s.catalog.ExplainData(err)
	code := exitCode(ctx, err)
	if err != nil {
		s.reportFailure(err, code)
	}
	return code
}

// root builds the command tree.
func (s *session) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "paretopress",
		Short: "Quantize and prune language models to the size that you need",
		Long: `paretopress quantizes and prunes language models. It measures how sensitive each part of a model is, and
chooses the quantization types that lose the least quality at the size you ask for. It writes the result for
llama.cpp, MLX, vLLM or transformers, and measures how close it is to the original. Long searches can be
resumed after Ctrl-C, a crash or a power cut.`,
		Example: `  paretopress run                                # try it on the small built-in model
  paretopress run --model model.gguf --size 90MB # quantize a model to 90 MB for llama.cpp
  paretopress server                             # start a server that runs jobs in the background`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          exactArgs(0, ""),
		// An unknown PARETOPRESS_KERNEL is an error; the program does not silently choose another
		// one.
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if err := kernel.Init(); err != nil {
				return fault.AsUsage(err)
			}
			if s.launcher.Address == launch.NoServer {
				s.launcher.Address, s.launcher.Here = "", true
			}
			if err := limitMemory(&s.resolver.Cache, s.Getenv); err != nil {
				return err
			}
			if err := s.catalog.LocateData(); err != nil {
				return err
			}
			return s.bringRun(cmd, args)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.Version = version()
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
	f := root.PersistentFlags()
	f.BoolVar(&s.JSON, "json", false, "print results as JSON; with run, this also skips the final check of the "+
		"files unless you add --no-check=false or --detach")
	f.StringVar(&s.catalog.Data, "data", s.catalog.DefaultData(), "data `directory`, which holds runs, banks and "+
		"the server's database (PARETOPRESS_DATA)")
	f.StringVar(&s.launcher.Address, "address", "", "`address` of a Temporal server (TEMPORAL_ADDRESS), or none to "+
		"use the data directory's local server (default: the server that already runs the job, otherwise the local one)")
	f.StringVar(&s.launcher.Namespace, "namespace", "", "Temporal namespace (TEMPORAL_NAMESPACE)")
	f.StringVar(&s.launcher.Profile, "profile", "", "profile to use from the Temporal configuration file (TEMPORAL_PROFILE)")
	usage := withFlagGroups(withoutExperts(root.UsageTemplate()), widthOf(s.Stdout))
	root.SetUsageTemplate(strings.ReplaceAll(usage, ".FlagUsages", fmt.Sprint(".FlagUsagesWrapped ", widthOf(s.Stdout))) +
		`{{if or (not .HasParent) (.Flags.Lookup "` + helpAll + `")}}
Exit codes:
` + exitHelp("  ") + `{{end}}`)
	root.SetFlagErrorFunc(flagError)
	addGroup(root, "Make a compressed model", s.runCommand(), s.publishCommand(), s.exportCommand())
	addGroup(root, "Evaluate a model", s.checkCommand(), s.evalCommand(), s.reportCommand(), s.frontCommand())
	addGroup(root, "Operate jobs and machines", s.jobsCommand(), s.serverCommand(), s.workerCommand(), s.storeCommand())
	addGroup(root, "Research", s.finetuneCommand(), s.nasCommand(), s.modelCommand(), s.bankCommand(), s.benchCommand())
	root.AddCommand(s.manCommand(), s.llamaCommand(), s.codecCommand())
	forExperts(root, "codec", "bench search", "bank survey", "bank build", "model tokens", "model sort")
	for _, cmd := range root.Commands() {
		if _, reads := readsRuns[cmd.Name()]; reads {
			s.storeFlag(cmd.Flags())
		}
	}
	fitHelp(root, widthOf(s.Stdout))
	return root
}

// Version is the version of a release, set by the linker.
var Version string

// version returns the version of the program: the release's tag, or the commit that it was built
// from.
func version() string {
	if Version != "" {
		return Version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	return info.Main.Version
}

// checkCommand returns an error for a word that is no command. Cobra would complain of the flags
// after it.
func checkCommand(root *cobra.Command, args []string) error {
	if len(args) > 0 && slices.Contains([]string{cobra.ShellCompRequestCmd, cobra.ShellCompNoDescRequestCmd}, args[0]) {
		return nil // a shell asks for completions
	}
	if cmd, rest, err := root.Find(args); err == nil && cmd == root && len(rest) > 1 && !strings.HasPrefix(args[0], "-") {
		return unknownCommand(root, args[0])
	}
	return nil
}

// unknownCommand returns the error for a word that is none of a command's subcommands, with the
// ones that are most like it.
func unknownCommand(cmd *cobra.Command, word string) error {
	cmd.SuggestionsMinimumDistance = 2
	if like := cmd.SuggestionsFor(word); len(like) > 0 {
		return fault.Usage("there is no command %s %s; did you mean %s?", cmd.CommandPath(), word, strings.Join(like, " or "))
	}
	return fault.Usage("there is no command %s %s; see %s --help", cmd.CommandPath(), word, cmd.CommandPath())
}

// exactArgs returns a cobra argument check for n arguments. It fails with a usage error that says
// what is expected.
func exactArgs(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) == n:
			return nil
		case cmd.HasSubCommands():
			return unknownCommand(cmd, args[0])
		case n == 0:
			return fault.Usage("%s takes no arguments, got %q", cmd.CommandPath(), args[0])
		}
		return fault.Usage("%s takes %s; see %[1]s --help", cmd.CommandPath(), what)
	}
}

// someArgs is like [exactArgs] for one argument or more.
func someArgs(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return nil
		}
		return exactArgs(1, what)(cmd, args)
	}
}
