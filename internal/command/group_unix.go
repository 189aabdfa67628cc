//go:build unix

package command

import (
	"os/exec"
	"syscall"
)

// killGroup gives a command a process group of its own, which ends with its context. So a script's
// children end too, and Ctrl-C in the terminal does not look like a failure of the script.
func killGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
