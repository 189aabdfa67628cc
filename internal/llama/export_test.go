package llama

import "os"

// Signal sends a signal to the child.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// PID returns the process ID of the child.
func (p *Process) PID() int { return p.cmd.Process.Pid }
