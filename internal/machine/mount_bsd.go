//go:build darwin || freebsd

package machine

import "golang.org/x/sys/unix"

func mountOf(path string) Mount {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return Mount{Path: path}
	}
	return Mount{Path: unix.ByteSliceToString(s.Mntonname[:]), Type: unix.ByteSliceToString(s.Fstypename[:])}
}
