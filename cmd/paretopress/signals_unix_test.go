//go:build unix

package main

import (
	"os"
	"syscall"
)

const freeze, thaw = syscall.SIGSTOP, syscall.SIGCONT

var processAttributes *syscall.SysProcAttr

func pressCtrlC(p *os.Process) error { return p.Signal(os.Interrupt) }
