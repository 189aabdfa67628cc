package cli

import (
	"github.com/spf13/cobra"

	library "github.com/paretopress/paretopress/internal/llama"
)

// llamaCommand returns the command with which the program starts itself as the process that has
// llama.cpp's libraries loaded.
func (s *session) llamaCommand() *cobra.Command {
	return &cobra.Command{
		Use: library.Command, Short: "Run llama.cpp on behalf of a parent paretopress process", Hidden: true, Args: exactArgs(0, ""),
		RunE: func(*cobra.Command, []string) error { return library.Serve(s.Stdin, s.Stdout) },
	}
}
