package command

import (
	"os/exec"
	"syscall"
)

// StartBound starts a command that the system ends if this process is killed.
func StartBound(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Start()
}
