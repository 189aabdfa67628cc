package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	library "github.com/paretopress/paretopress/internal/llama"
)

const evaluatorUsage = "what computes: engine (the program's own) or llama (llama.cpp's libraries) (default: engine, or llama for models that it does not know)"

// llamaFlag adds --llama to a command's flags.
func (s *session) llamaFlag(f *pflag.FlagSet) {
	f.StringVar(&s.resolver.Llama, "llama", "", "folder of llama.cpp's libraries ("+library.Variable+"; default: where package managers put them)")
}

// llamaCommand returns the command with which the program starts itself as the process that has
// llama.cpp's libraries loaded.
func (s *session) llamaCommand() *cobra.Command {
	return &cobra.Command{
		Use: library.Command, Short: "Serve the process that started this one", Hidden: true, Args: exactArgs(0, ""),
		RunE: func(*cobra.Command, []string) error { return library.Serve(s.Stdin, s.Stdout) },
	}
}
