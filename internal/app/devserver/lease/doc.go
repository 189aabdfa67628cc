// Package lease lets one process at a time serve a data directory: it holds the directory's lock
// and publishes the server's addresses for other processes.
//
//	if info, ok := lease.Lookup(dir); ok {
//		attach(info.Address)
//	}
//
// The lock is a kernel lock on the file "lock" in the directory, so that it ends with the process
// in any case. The file "server.json" holds the addresses. If a killed process leaves the file
// behind it is ignored, because nobody holds the lock. The server itself is in package devserver,
// which takes minutes to compile; clients need only this package.
package lease
