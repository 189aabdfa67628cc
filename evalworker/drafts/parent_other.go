//go:build !linux

package drafts

import "os/exec"

// endWithParent does nothing: only Linux can end a child together with a parent that is killed.
func endWithParent(*exec.Cmd) {}
