//go:build unix

// Use Go's resolver even when cgo is on: the resolver of a statically linked glibc loads libraries
// that only match the machine it was built on. Windows keeps its own, which knows about VPNs.
//
//go:debug netdns=go

package main
