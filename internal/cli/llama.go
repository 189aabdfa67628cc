package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

const evaluatorUsage = "what computes: engine (the program's own) or llama (llama.cpp's libraries) (default: engine, or llama for models that it does not know)"

// llamaFlag adds --llama to a command's flags.
func (s *session) llamaFlag(f *pflag.FlagSet) {
	f.StringVar(&s.llama, "llama", "", "folder of llama.cpp's libraries ("+library.Variable+"; default: where package managers put them)")
}

// options returns the options of a workbench.
func (s *session) options() evalworker.Options {
	return evalworker.Options{Cache: s.cache.size(), Hub: s.hub(), Evaluators: s.evaluators(), Try: llama.Trier(s.llamaOptions())}
}

// evaluators lists what can score models beside the engine.
func (s *session) evaluators() map[string]evaluator.Loader {
	return map[string]evaluator.Loader{llama.Name: llama.Loader(s.llamaOptions())}
}

func (s *session) llamaOptions() llama.Options {
	return llama.Options{Folder: s.llamaFolder(), Getenv: s.Getenv}
}

// llamaFolder returns the folder that --llama names. The data folder keeps it, so that commands
// that go on with a job find the same libraries; others prefer what the environment names.
func (s *session) llamaFolder() string {
	kept := filepath.Join(s.data, "llama-folder")
	if s.llama == "" {
		if s.Getenv(library.Variable) != "" {
			return ""
		}
		data, err := os.ReadFile(kept)
		if err != nil {
			return ""
		}
		if _, err = library.Find(string(data), s.Getenv); err != nil { // it has gone
			return ""
		}
		return string(data)
	}
	dir, err := filepath.Abs(s.llama)
	if err != nil {
		return s.llama
	}
	if _, err := library.Find(dir, s.Getenv); err == nil && s.data != "" {
		_ = durable.Write(kept, []byte(dir)) // it only saves typing; without a data folder there are no jobs
	}
	return dir
}

// preferCard has llama.cpp score the candidates of a new run if it finds a graphics card here,
// where the run's workers are, and if the run needs nothing that only the engine does. Unless the
// user chose the numerics, they become fast then. A run that the engine began stays with it.
func (s *session) preferCard(ctx context.Context, job *jobs.Run, numerics bool) error {
	if job.Evaluator != "" || job.Model == jobs.Builtin || job.Deployable != jobs.DeployableGGUF || job.Heal != "" || job.Teacher != "" || s.external() && s.remote == nil {
		return nil
	}
	key, err := job.Key()
	if err != nil {
		return err
	}
	if _, folder, err := s.known(runName(*job), key); err != nil || folder != "" {
		return err
	}
	card, ok := s.cardFor(ctx)
	if !ok {
		return nil
	}
	job.Evaluator = llama.Name
	if !numerics {
		job.Numerics = jobs.NumericsFast
	}
	s.say("card    %s: llama.cpp scores there (--evaluator engine: on the CPU)", cmp.Or(card.Description, card.Name))
	return nil
}

// cardFor finds the graphics card that would score the candidates of a new run: this machine's or,
// for a run with a store on another server, a worker's card.
func (s *session) cardFor(ctx context.Context) (library.Device, bool) {
	if s.remote == nil || !s.external() {
		return s.card(ctx)
	}
	w := evalworker.NewWorkbench(evalworker.Options{Slots: 1})
	w.Connect(s.remote)
	defer func() { _ = w.Close() }()
	for _, m := range w.Machines() {
		if m.Card != "" {
			return library.Device{Description: m.Card + " of " + m.Host}, true
		}
	}
	return library.Device{}, false
}

// checkLlama returns an error for a model that only llama.cpp computes where it is not installed.
func (s *session) checkLlama(ck *model.Checkpoint) error {
	if evaluator.InEngine(ck.Config()) {
		return nil
	}
	if _, err := library.Find(s.llamaFolder(), s.Getenv); err != nil {
		return fmt.Errorf("the engine does not know architecture %q, and %w; export --config rounds such a model without it", ck.Config().Arch, err)
	}
	return nil
}

// checkEvaluator returns an error for an evaluator that there is not; empty is the one that fits.
func checkEvaluator(name string) error {
	if names := []string{evaluator.Engine, llama.Name}; name != "" && name != names[0] && name != names[1] {
		return fault.BadSetting("evaluator", "%q is neither %s", name, strings.Join(names, " nor "))
	}
	return nil
}

// llamaCommand returns the command with which the program starts itself as the process that has
// llama.cpp's libraries loaded.
func (s *session) llamaCommand() *cobra.Command {
	return &cobra.Command{
		Use: library.Command, Short: "Serve the process that started this one", Hidden: true, Args: exactArgs(0, ""),
		RunE: func(*cobra.Command, []string) error { return library.Serve(s.Stdin, s.Stdout) },
	}
}
