package drafts

import (
	"os/exec"
	"syscall"
)

// endWithParent has the system end a child if this process is killed and so cannot end it.
func endWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
