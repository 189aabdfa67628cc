package bank

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/packed"
)

// statesDir has an object for each window that waits to enter a block: little-endian float32
// numbers, followed by a SHA-256 digest of the bank's ID, the object's name and the numbers.
const statesDir = "states/"

// States holds the hidden states of calibration windows on their way from the worker of one block
// to the worker of the next. They are temporary, and losing them only costs time.
type States struct {
	objects Remote
	bank    string
}

// States returns the bank's hidden states. They are in its [Remote] if shared is set and it has
// one, and otherwise in its directory.
func (b *Bank) States(shared bool) States {
	if shared && b.remote != nil {
		return States{b.remote.Remote, b.header.ID()}
	}
	return States{directory(b.dir), b.header.ID()}
}

func blockPrefix(block int) string { return fmt.Sprintf("%06d-", block) }

func stateObject(block, window int) string {
	return fmt.Sprintf("%s%s%06d", statesDir, blockPrefix(block), window)
}

func (s States) digest(name string, numbers []byte) []byte {
	h := sha256.New()
	h.Write([]byte(s.bank + " " + name)) // never fails
	h.Write(numbers)
	return h.Sum(nil)
}

// Put stores the state with which a window enters a block.
func (s States) Put(block, window int, state []float32) error {
	name := stateObject(block, window)
	data := packed.F32.AppendFloats(make([]byte, 0, 4*len(state)+sha256.Size), state)
	if err := s.objects.Put(name, append(data, s.digest(name, data)...)); err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	return nil
}

// Get fills in the state with which a window enters a block. The error wraps [ErrNotFound] if there
// is none. A damaged state, or one of another length, is removed and counts as absent.
func (s States) Get(block, window int, state []float32) error {
	name := stateObject(block, window)
	data, err := s.objects.Get(name)
	if err != nil {
		return err
	}
	size := 4 * len(state)
	if len(data) == size+sha256.Size && bytes.Equal(data[size:], s.digest(name, data[:size])) {
		packed.F32.Decode(state, data[:size])
		return nil
	}
	if err := s.objects.Remove(name); err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	return fmt.Errorf("%w: %s was damaged", ErrNotFound, name)
}

// RemoveBlock removes the states that enter a block.
func (s States) RemoveBlock(block int) error { return s.remove(blockPrefix(block)) }

// RemoveAll removes the states of all blocks.
func (s States) RemoveAll() error { return s.remove("") }

func (s States) remove(prefix string) error {
	names, err := s.objects.List(statesDir)
	for _, name := range names {
		if err == nil && strings.HasPrefix(name, prefix) {
			err = s.objects.Remove(statesDir + name)
		}
	}
	if err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	return nil
}

// directory is a [Remote] in a local directory. It lists only the files of one subdirectory.
type directory string

func (d directory) path(name string) string { return filepath.Join(string(d), name) }

func (d directory) List(prefix string) (names []string, err error) {
	entries, err := hidden.ReadDir(d.path(prefix))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (d directory) Get(name string) ([]byte, error) {
	data, err := durable.ReadFile(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNotFound, d.path(name))
	}
	return data, err
}

func (d directory) Put(name string, data []byte) error { return durable.Write(d.path(name), data) }

func (d directory) Remove(name string) error { return durable.RemoveAll(d.path(name)) }
