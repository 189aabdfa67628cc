package bank

import (
	"fmt"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
)

// lock waits until no other process or goroutine writes to the bank in dir. A writer holds the lock
// for one write, and loses it when its process ends.
func lock(dir string) (unlock func(), err error) {
	if unlock, err = durable.Lock(filepath.Join(dir, lockName)); err != nil {
		return nil, fmt.Errorf("bank: %w", err)
	}
	return unlock, nil
}
