package refine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
)

// streams is the file with the hidden states of the text, which may be larger than memory. The
// engine changes it in place, so a copy is saved after each block. That holds the number of the
// next block, the states and a checksum.
type streams struct {
	*os.File
	saved string
	bytes int64
}

var checksums = crc32.MakeTable(crc32.Castagnoli)

// savedStates is the name of the file that [streams.save] writes.
const savedStates = "states"

// hasSavedStates reports whether a directory has saved states, without verifying them.
func hasSavedStates(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, savedStates))
	return err == nil
}

// openStreams returns the states before a block that is not after the given one: those that were
// saved in a folder if they are sound, or else none, for block 0.
func openStreams(dir string, latest int, bytes int64) (s *streams, block int, err error) {
	s = &streams{saved: filepath.Join(dir, savedStates), bytes: bytes}
	if err = os.MkdirAll(dir, 0o755); err == nil {
		err = durable.Sweep(dir, 0)
	}
	if err == nil {
		s.File, err = os.CreateTemp(dir, "states-")
	}
	if err != nil {
		return nil, 0, fmt.Errorf("refine: %w", err)
	}
	// A crash leaves its file, and so does an attempt that counts as dead but still works. That one
	// keeps what it has open.
	others, _ := fs.Glob(os.DirFS(dir), "states-*") // the pattern is sound
	for _, name := range others {
		if name != filepath.Base(s.Name()) {
			_ = os.Remove(filepath.Join(dir, name)) // the folder goes in the end
		}
	}
	if block, err = s.restore(); err != nil || block > latest {
		block = 0
	}
	return s, block, nil
}

// restore copies the saved states, and returns the block that they are before.
func (s *streams) restore() (int, error) {
	f, err := os.Open(s.saved)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // opened for reading only
	var block, want uint32
	sum := crc32.New(checksums)
	if err := binary.Read(io.TeeReader(f, sum), binary.LittleEndian, &block); err != nil {
		return 0, err
	}
	if _, err := io.CopyN(io.MultiWriter(s.File, sum), f, s.bytes); err != nil {
		return 0, err
	}
	if err := binary.Read(f, binary.LittleEndian, &want); err != nil || want != sum.Sum32() {
		return 0, errors.New("the saved states are damaged")
	}
	return int(block), nil
}

// save saves the states as those before a block.
func (s *streams) save(block int) error {
	err := durable.WriteFrom(s.saved, func(w io.Writer) error {
		sum := crc32.New(checksums)
		if err := binary.Write(io.MultiWriter(w, sum), binary.LittleEndian, uint32(block)); err != nil {
			return err
		}
		if _, err := io.CopyBuffer(io.MultiWriter(w, sum), io.NewSectionReader(s.File, 0, s.bytes), make([]byte, 1<<20)); err != nil {
			return err
		}
		return binary.Write(w, binary.LittleEndian, sum.Sum32())
	})
	if err != nil {
		return fmt.Errorf("refine: %w", err)
	}
	return nil
}

// close removes the file, and the saved states too if they are of no more use.
func (s *streams) close(done bool) error {
	err := s.Close()
	_ = os.Remove(s.Name()) // another attempt may have
	if done {
		err = errors.Join(err, durable.RemoveAll(filepath.Dir(s.saved)))
	}
	return err
}
