package machine

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
)

// windowsErrors has the numbers by which Windows reports what Unix reports by the keys. Package
// syscall defines the Unix names on Windows too, but no system call returns them. The source is
// https://learn.microsoft.com/windows/win32/debug/system-error-codes.
var windowsErrors = map[syscall.Errno][]syscall.Errno{
	syscall.EADDRINUSE:    {10048, 10013}, // WSAEADDRINUSE; WSAEACCES, for ports that Hyper-V reserves
	syscall.EADDRNOTAVAIL: {10049},        // WSAEADDRNOTAVAIL
	syscall.EDQUOT:        {1295},         // ERROR_DISK_QUOTA_EXCEEDED
	syscall.EINVAL:        {1, 87},        // ERROR_INVALID_FUNCTION, ERROR_INVALID_PARAMETER
	syscall.EIO:           {21, 23, 1117}, // ERROR_NOT_READY, ERROR_CRC, ERROR_IO_DEVICE
	syscall.ENOSPC:        {39, 112},      // ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL
	syscall.EROFS:         {19},           // ERROR_WRITE_PROTECT
	// ERROR_SHARING_VIOLATION, ERROR_DELETE_PENDING, ERROR_USER_MAPPED_FILE
	syscall.EBUSY: {32, 303, 1224},
}

// IsErrno reports whether err wraps one of the given Unix errors, or its equivalent on Windows.
func IsErrno(err error, wanted ...syscall.Errno) bool {
	wraps := func(e syscall.Errno) bool { return errors.Is(err, e) }
	return slices.ContainsFunc(wanted, func(e syscall.Errno) bool {
		return wraps(e) || runtime.GOOS == "windows" && slices.ContainsFunc(windowsErrors[e], wraps)
	})
}
