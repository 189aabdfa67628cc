package llama

import (
	"fmt"
	"slices"
)

// OlderThan reports whether the libraries are from before a version such as "0.7.0". A suffix does
// not count, since ordinary builds of a release call themselves "0.7.0-dev". Libraries whose
// version cannot be read are assumed to be recent.
func (l Library) OlderThan(version string) bool {
	own := versionNumbers(l.Version)
	return own != nil && slices.Compare(own, versionNumbers(version)) < 0
}

// versionNumbers returns the three numbers that a version begins with, or nil.
func versionNumbers(version string) []int {
	var major, minor, patch int
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); err != nil {
		return nil
	}
	return []int{major, minor, patch}
}
