package command

import (
	"os"
	"os/exec"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// runGroup runs a command in a job object, which ends with the command's context, so that a
// script's children end too. Its own process group keeps Ctrl-C in the terminal from looking like
// a failure of the script.
func runGroup(cmd *exec.Cmd) error {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return os.NewSyscallError("CreateJobObject", err)
	}
	defer func() { _ = windows.CloseHandle(job) }()
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
	cmd.Cancel = func() error {
		err := cmd.Process.Kill() // It may not have joined the job yet.
		_ = windows.TerminateJobObject(job, 1)
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	join(job, cmd.Process)
	return cmd.Wait()
}

// join adds a process to a job object. If that fails, the process still does its work.
func join(job windows.Handle, p *os.Process) {
	_ = p.WithHandle(func(h uintptr) { _ = windows.AssignProcessToJobObject(job, windows.Handle(h)) })
}

// lifetime is a job object whose processes end when Windows closes this process's handles.
var lifetime = sync.OnceValues(func() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&killOnClose)), uint32(unsafe.Sizeof(killOnClose)))
	return job, err
})

// killOnClose is global because it is passed by its address as an integer, and a stack may move.
var killOnClose = windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{
	BasicLimitInformation: windows.JOBOBJECT_BASIC_LIMIT_INFORMATION{
		LimitFlags: windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
	},
}

// StartBound starts a command that the system ends if this process is killed.
func StartBound(cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	if job, err := lifetime(); err == nil {
		join(job, cmd.Process)
	}
	return nil
}
