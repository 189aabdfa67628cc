//go:build !unix

package command

import "os/exec"

func killGroup(*exec.Cmd) {}
