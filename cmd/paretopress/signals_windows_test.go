package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"

	"golang.org/x/sys/windows"
)

// Windows cannot suspend a process by a signal, so sending these fails.
const freeze, thaw = syscall.Signal(-1), syscall.Signal(-1)

// Ctrl-C reaches all processes of a console, so each program gets an invisible one of its own.
var processAttributes = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}

// ctrlCFor holds the id of a process. If it is set, this binary only presses Ctrl-C for that one.
const ctrlCFor = "PARETOPRESS_TEST_CTRL_C"

// pressCtrlC needs a helper process, since the sender must join the console of p.
func pressCtrlC(p *os.Process) error {
	helper := exec.Command(binary)
	helper.Env = append(os.Environ(), fmt.Sprint(ctrlCFor, "=", p.Pid))
	helper.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS}
	if out, err := helper.CombinedOutput(); err != nil {
		return errors.Join(err, errors.New(string(out)))
	}
	return nil
}

func init() {
	pid, err := strconv.Atoi(os.Getenv(ctrlCFor))
	if err != nil {
		return
	}
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	if ok, _, err := windows.NewLazySystemDLL("kernel32.dll").NewProc("AttachConsole").Call(uintptr(pid)); ok == 0 {
		log.Fatal("AttachConsole: ", err)
	}
	if err := windows.GenerateConsoleCtrlEvent(windows.CTRL_C_EVENT, 0); err != nil {
		log.Fatal("GenerateConsoleCtrlEvent: ", err)
	}
	os.Exit(0)
}
