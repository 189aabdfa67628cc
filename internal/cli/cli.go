package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/api/serviceerror"
	"golang.org/x/term"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/kernel"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/metrics"
	"github.com/paretopress/paretopress/model"
)

// Options are the arguments and the environment of a command line.
type Options struct {
	Args           []string // without the program's name
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Getenv         func(string) string
}

// session is one call of the program: its options and the flags that every command has.
type session struct {
	Options
	terminal   bool // stderr is a terminal that may be drawn on
	json       bool
	verbose    bool   // a run ends with all its tables
	noCheck    bool   // a run does not check the answers of its files
	data       string // the data folder: server database, banks, runs
	address    string
	namespace  string
	profile    string
	cache      cacheMemory
	before     func(*hub.Lacking) error // is asked before the weights of a model are downloaded; nil: nobody
	ahead      *undownloaded            // of which a run was told before; nil: none
	llama      string                   // folder of llama.cpp's libraries; empty: to be found
	here       bool                     // --address none: the server of the data folder
	recalled   bool                     // address, namespace and profile come from the job's folder
	store      string                   // through which machines exchange what runs need; empty: none
	remote     *remote.Config           // the same, opened
	storeCache string
	first      string           // id of the job that a new server has work for first; empty: the jobs of other commands need it, too
	looked     time.Time        // whether the store was emptied
	metrics    *metrics.Metrics // of the workers; nil if nobody asked for them

	log     *slog.Logger // takes the messages of a command that stays; nil for others
	daemon  *daemon      // the same command's state
	brought broughtRun   // from the store, for the command to read
	team    teamFlags

	models map[string]*model.Checkpoint // open ones, by path
	warned map[string]bool              // folders of models whose warnings were printed

	// card finds the graphics card that llama.cpp would use, if there is one.
	card func(context.Context) (library.Device, bool)
}

// errInterrupted ends a command that the user stopped. Nothing more is printed for it.
var errInterrupted = errors.New("interrupted")

// ErrTerminated is the cause with which the caller of [Run] cancels its context for SIGTERM. A
// worker or a server that has stopped cleanly then ends with exit code 0, as service managers
// expect.
var ErrTerminated = fmt.Errorf("terminated: %w", context.Canceled)

// isCanceled reports whether err is the end of a context, also where a call of the Temporal server
// reports it: such errors do not wrap [context.Canceled].
func isCanceled(err error) bool {
	var call *serviceerror.Canceled
	return errors.Is(err, context.Canceled) || errors.As(err, &call)
}

// Run runs the command line and returns the exit code. Cancelling ctx interrupts the command.
func Run(ctx context.Context, o Options) int {
	s := &session{Options: o}
	defer s.closeModels()
	s.card = func(ctx context.Context) (library.Device, bool) { return llama.Card(ctx, s.llamaOptions()) }
	s.terminal = isTerminal(o.Stderr) && o.Getenv("TERM") != "dumb"
	root := s.root()
	root.SetArgs(o.Args)
	root.SetIn(o.Stdin)
	root.SetOut(o.Stdout)
	root.SetErr(o.Stderr)
	root.InitDefaultHelpCmd() // Execute would add these too late for the checks
	root.InitDefaultCompletionCmd(o.Args...)
	err := checkCommand(root, o.Args)
	if err == nil {
		err = checkRepeated(root, o.Args)
	}
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	err = s.explainData(err)
	code := exitCode(ctx, err)
	switch {
	case err == nil || errors.Is(err, errInterrupted):
	case code == exitInterrupted:
		fmt.Fprintln(s.Stderr, "paretopress: interrupted")
	case s.log != nil:
		s.log.Error(oneLine(err))
	default:
		fmt.Fprintf(s.Stderr, "paretopress: %s\n", oneLine(err))
	}
	return code
}

// root builds the command tree.
func (s *session) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "paretopress",
		Short: "Find the best compressed versions of a language model, one for every size",
		Long: `paretopress compresses language models. It finds out which parts of a model need how many bits, writes the best
file for the size that you have, for llama.cpp, vLLM or transformers, and measures how close the result is to
the original. Long searches survive Ctrl-C, crashes and power cuts.`,
		Example: `  paretopress run                                # what it does, on the small model inside this program
  paretopress run --model model.gguf --size 90MB # the best file of that size for llama.cpp
  paretopress server                             # a server of your own, to leave jobs running`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          exactArgs(0, ""),
		// An unknown PARETOPRESS_KERNEL is an error; the program does not silently choose another
		// one.
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if err := s.setFromEnvironment(cmd); err != nil {
				return err
			}
			if err := kernel.Init(); err != nil {
				return fault.AsUsage(err)
			}
			if s.address == noServer {
				s.address, s.here = "", true
			}
			if err := s.expandHome(cmd.Flags()); err != nil {
				return err
			}
			if err := setFromFile(cmd); err != nil {
				return err
			}
			if err := s.expandHome(cmd.Flags()); err != nil { // what the file names
				return err
			}
			if err := limitMemory(cmd.Flags(), s.Getenv); err != nil {
				return err
			}
			if err := s.locateData(); err != nil {
				return err
			}
			return s.bringRun(cmd, args)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.Version = version()
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
	f := root.PersistentFlags()
	f.BoolVar(&s.json, "json", false, "print results as JSON")
	f.StringVar(&s.data, "data", s.defaultData(), "folder for the server's database, banks and runs (PARETOPRESS_DATA)")
	f.StringVar(&s.address, "address", "", "address of a Temporal server (TEMPORAL_ADDRESS), or none: that of the data folder (default: where the job runs already, or none)")
	f.StringVar(&s.namespace, "namespace", "", "Temporal namespace (TEMPORAL_NAMESPACE)")
	f.StringVar(&s.profile, "profile", "", "profile of the Temporal configuration file (TEMPORAL_PROFILE)")
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprint(".FlagUsagesWrapped ", widthOf(s.Stdout))) +
		`{{if or (not .HasParent) (.Flags.Lookup "` + helpAll + `")}}
Exit codes:
` + exitHelp("  ") + `{{end}}`)
	root.SetFlagErrorFunc(flagError)
	root.AddCommand(s.runCommand(), s.serverCommand(), s.workerCommand(), s.jobsCommand(), s.frontCommand(), s.reportCommand(),
		s.evalCommand(), s.checkCommand(), s.exportCommand(), s.publishCommand(), s.finetuneCommand(), s.nasCommand(), s.bankCommand(), s.storeCommand(), s.modelCommand(), s.benchCommand(), s.manCommand(), s.llamaCommand(), s.codecCommand())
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

// say prints a message on standard error.
func (s *session) say(format string, args ...any) {
	if s.log != nil {
		s.log.Info(strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
		return
	}
	fmt.Fprintf(s.Stderr, format+"\n", args...)
}

// printJSON prints v as the only result of a command.
func (s *session) printJSON(v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = s.Stdout.Write(append(b, '\n'))
	return err
}

// oneLine returns the error's text without line breaks.
func oneLine(err error) string {
	text := strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), "\n", "; ")), " ")
	return packageName.ReplaceAllString(text, "$1")
}

// packageName matches the packages that errors begin with, which say nothing to users.
var packageName = regexp.MustCompile(`(^|: )(?:(?:evalworker|builder|speed|writer|space|workflows|devserver|search|export|bank|durable|hub|jobs|lease|report|drafts|evaluator): )+|^(?:model|store): `)

// isTerminal reports whether w is a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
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
		if len(args) != n {
			if cmd.HasSubCommands() {
				return unknownCommand(cmd, args[0])
			}
			if n == 0 {
				return fault.Usage("%s takes no arguments, got %q", cmd.CommandPath(), args[0])
			}
			return fault.Usage("%s takes %s; see %s --help", cmd.CommandPath(), what, cmd.CommandPath())
		}
		return nil
	}
}
