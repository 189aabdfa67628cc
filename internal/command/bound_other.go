//go:build !linux && !windows

package command

import "os/exec"

// StartBound starts a command. Unlike Linux and Windows, this system cannot end it if this process
// is killed.
func StartBound(cmd *exec.Cmd) error { return cmd.Start() }
