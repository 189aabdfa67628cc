package cli

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

// manCommand returns the command that packagers write the manual pages with.
func (s *session) manCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "man DIRECTORY",
		Short:   "Write a manual page for every command",
		Example: "  paretopress man ~/.local/share/man/man1 && man paretopress-run",
		Hidden:  true,
		Args:    exactArgs(1, "the directory for the pages, such as ~/.local/share/man/man1"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true // the same pages every day
			if err := doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "paretopress " + version()}, args[0]); err != nil {
				return err
			}
			page, err := os.OpenFile(filepath.Join(args[0], "paretopress.1"), os.O_APPEND|os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = page.WriteString(".SH EXIT STATUS\n.nf\n" + exitHelp("") + ".fi\n")
			return errors.Join(err, page.Close())
		},
	}
}
