package cli

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"
)

// helpWidth is the number of columns that texts of help are written for.
const helpWidth = 110

// widthOf returns the width of help on w: the terminal's width if it is narrower, or helpWidth.
func widthOf(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width >= 40 {
			return min(width, helpWidth)
		}
	}
	return helpWidth
}

// fitHelp breaks the descriptions of a command and those below it anew for a narrower terminal.
func fitHelp(cmd *cobra.Command, width int) {
	if width >= helpWidth {
		return
	}
	cmd.Long = reflow(cmd.Long, width)
	for _, sub := range cmd.Commands() {
		fitHelp(sub, width)
	}
}

// reflow breaks the lines of each paragraph anew, except of those with indented lines.
func reflow(text string, width int) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, p := range paragraphs {
		if strings.HasPrefix(p, " ") || strings.Contains(p, "\n ") {
			continue
		}
		var b strings.Builder
		column := 0
		for _, word := range strings.Fields(p) {
			switch n := len([]rune(word)); {
			case column == 0:
				column = n
			case column+1+n > width:
				b.WriteByte('\n')
				column = n
			default:
				b.WriteByte(' ')
				column += 1 + n
			}
			b.WriteString(word)
		}
		paragraphs[i] = b.String()
	}
	return strings.Join(paragraphs, "\n\n")
}

// helpAll is the flag that shows what --help leaves out.
const helpAll = "help-all"

// briefHelp makes --help of a command show only the given flags, which most users need, and adds a
// flag that shows all of them. The others are hidden only while that text is written: hidden flags
// would be missing from shell completion and from the manual pages.
func briefHelp(cmd *cobra.Command, common ...string) {
	all := cmd.Flags().Bool(helpAll, false, "show all flags, grouped by purpose")
	common = append(common, "help", helpAll)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *all {
			return cmd.Help()
		}
		return run(cmd, args)
	}
	cmd.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if !*all {
			var hidden []*pflag.Flag
			cmd.InheritedFlags() // adds the parents' flags
			cmd.Flags().VisitAll(func(f *pflag.Flag) {
				if !f.Hidden && !slices.Contains(common, f.Name) {
					f.Hidden, hidden = true, append(hidden, f)
				}
			})
			defer func() {
				for _, f := range hidden {
					f.Hidden = false
				}
			}()
		}
		cmd.Root().HelpFunc()(cmd, args)
		if !*all {
			_, _ = fmt.Fprintf(cmd.OutOrStdout(), "\nThese are the most common flags. To see all flags, run: %s --%s\n", cmd.CommandPath(), helpAll)
		}
	})
}

func init() { cobra.EnableCommandSorting = false } // the most used come first

// addGroup adds commands that the help lists under a title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, cmd := range commands {
		cmd.GroupID = title
	}
	root.AddCommand(commands...)
}

// forExperts takes commands out of the lists of their parents, whose help only names them. They are
// not hidden: shell completion and the manual pages keep them.
func forExperts(root *cobra.Command, paths ...string) {
	for _, path := range paths {
		cmd := root
		for _, name := range strings.Fields(path) { // Find would merge the parents' flags into each command
			cmd = cmd.Commands()[slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == name })]
		}
		cmd.Annotations = map[string]string{"expert": "yes"}
		parent := cmd.Parent()
		if parent.Annotations == nil {
			parent.Annotations = map[string]string{}
		}
		parent.Annotations["experts"] = strings.TrimPrefix(parent.Annotations["experts"]+", "+cmd.Name(), ", ")
	}
}

// withoutExperts returns cobra's template of a command's usage with what [forExperts] asks for.
func withoutExperts(template string) string {
	return strings.NewReplacer(
		`(or .IsAvailableCommand (eq .Name "help"))`, `(and (or .IsAvailableCommand (eq .Name "help")) (not (index .Annotations "expert")))`,
		"{{if .HasAvailableLocalFlags}}", `{{with index .Annotations "experts"}}`+"\n\nFor experts: {{.}}{{end}}{{if .HasAvailableLocalFlags}}",
	).Replace(template)
}
