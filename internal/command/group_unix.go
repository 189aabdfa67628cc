//go:build unix

package command

import (
	"os/exec"
	"syscall"
)

// runGroup runs a command in a process group of its own, which ends with its context. So a script's
// children end too, and Ctrl-C in the terminal does not look like a failure of the script.
func runGroup(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd.Run()
}
