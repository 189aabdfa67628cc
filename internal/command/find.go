package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// interpreter matches the programs whose first argument, unless it is a flag, names a script.
var interpreter = regexp.MustCompile(`^(python[0-9.]*|sh|bash|dash|zsh|perl|ruby|Rscript)(\.exe)?$`)

// Find returns an error if this machine lacks the program of a command, or the script that the
// command gives to an interpreter. args must not be empty.
func Find(args []string) error {
	if _, err := exec.LookPath(args[0]); err != nil {
		return err
	}
	if len(args) < 2 || !interpreter.MatchString(filepath.Base(args[0])) {
		return nil
	}
	script := args[1]
	if strings.HasPrefix(script, "-") || strings.Contains(script, "{") { // a flag or a placeholder
		return nil
	}
	if _, err := os.Stat(script); err != nil {
		return fmt.Errorf("the script for %s cannot be found: %w", args[0], err)
	}
	return nil
}
