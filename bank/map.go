package bank

import (
	"os"

	"github.com/paretopress/paretopress/internal/machine"
)

// mapFile maps a file read-only, or reads it if it cannot be mapped.
func mapFile(path string) (data []byte, info os.FileInfo, unmap func() error, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, nil, err
	}
	defer f.Close()
	if info, err = f.Stat(); err != nil {
		return nil, nil, nil, err
	}
	if n := int(info.Size()); n > 0 && int64(n) == info.Size() {
		if data, unmap, err := machine.Map(f, n); err == nil {
			return data, info, unmap, nil
		}
	}
	data, err = os.ReadFile(path)
	return data, info, func() error { return nil }, err
}
