package codec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// noKeys stands for no keys in [Keys.IDs].
const noKeys = "none"

// IDs names the keys without giving them away, for [Keys.Fits] in another process.
func (k *Keys) IDs() string {
	ids := []string{cmp.Or(k.first, noKeys)}
	if k.plain && k.Encrypt() {
		ids = append(ids, noKeys)
	}
	for id := range k.all {
		if id != k.first {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids[1:])
	return strings.Join(ids, ",")
}

// Fits returns an error if this process and one whose keys have these [Keys.IDs] could not read
// each other's payloads. Without ids it returns nil.
func (k *Keys) Fits(ids string) error {
	theirs := strings.Split(ids, ",")
	switch {
	case ids == "" || slices.Contains(theirs, cmp.Or(k.first, noKeys)) && (theirs[0] == noKeys || k.all[theirs[0]] != nil):
		return nil
	case ids == noKeys:
		return fmt.Errorf("it was started without %s or %s, which are set here", Variable, FileVariable)
	case !k.Encrypt():
		return fmt.Errorf("it encrypts jobs: set %s or %s as it was set there (the key's id is %q)", Variable, FileVariable, theirs[0])
	}
	return fmt.Errorf("it encrypts jobs with another key (its id is %q)", theirs[0])
}
