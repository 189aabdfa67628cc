// Package machine asks the operating system about the machine: free disk space, memory and mapped
// files. Other packages ask here, so that they agree on every system.
package machine
