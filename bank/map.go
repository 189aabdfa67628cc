package bank

import (
	"os"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/machine"
)

// mapFile maps a shard read-only. Writers replace a shard while others use its weights.
func mapFile(path string) (data []byte, info os.FileInfo, unmap func() error, err error) {
	f, err := durable.Open(path)
	if err != nil {
		return nil, nil, nil, err
	}
	defer func() { _ = f.Close() }()
	if info, err = f.Stat(); err != nil {
		return nil, nil, nil, err
	}
	n := int(info.Size())
	if n == 0 {
		return nil, info, func() error { return nil }, nil
	}
	data, unmap, err = machine.MapReplaceable(f, n)
	return data, info, unmap, err
}
