// Package runtest creates and runs small jobs for the tests of evalworker and its subpackages.
package runtest
