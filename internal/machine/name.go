package machine

import "os"

// Name returns the host name, or an empty string if the system does not say. It is for messages and
// records, so nothing fails without it.
func Name() string {
	name, _ := os.Hostname()
	return name
}
