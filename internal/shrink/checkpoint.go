package shrink

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
)

// header is the first line of a checkpoint, as JSON. The state of each parameter follows as
// little-endian float32 in the order of the tensors' names, and then the CRC-32 of all that.
type header struct {
	progress
	Gates []gates
}

// intactCRC is the CRC-32 of any data that ends with its own CRC-32.
const intactCRC = 0x2144df1c

func (t *trainer) eachArray(use func([]float32) error) error {
	for _, name := range trainedTensors(t.config) {
		for _, array := range t.parameters[name].state() {
			if err := use(*array); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *trainer) save(path string) error {
	return durable.WriteFrom(path, func(file io.Writer) error {
		sum := crc32.NewIEEE()
		w := io.MultiWriter(file, sum)
		if err := json.NewEncoder(w).Encode(header{t.progress, t.gates}); err != nil {
			return err
		}
		if err := t.eachArray(func(x []float32) error { return binary.Write(w, binary.LittleEndian, x) }); err != nil {
			return err
		}
		return binary.Write(file, binary.LittleEndian, sum.Sum32())
	})
}

// restore brings a new trainer to the state of a checkpoint. It ignores a missing or damaged file,
// because repeating the stage gives the same model.
func (t *trainer) restore(path string) error {
	f, err := durable.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // It is only read.
	sum := crc32.NewIEEE()
	size, err := io.Copy(sum, f)
	if err != nil || sum.Sum32() != intactCRC {
		return err
	}
	if err := t.read(bufio.NewReader(io.NewSectionReader(f, 0, size))); err != nil {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("cannot resume from %s (%w): delete it to repeat the stage", path, err))
	}
	return nil
}

var errOtherModel = errors.New("it belongs to another model")

func (t *trainer) read(r *bufio.Reader) error {
	var h header
	line, err := r.ReadBytes('\n')
	if err := errors.Join(err, json.Unmarshal(line, &h)); err != nil {
		return err
	}
	if len(h.Gates) != len(t.gates) {
		return errOtherModel
	}
	kept := make([][]int, len(h.Gates))
	for i, all := range h.Gates {
		for _, g := range all {
			if g.Origin >= len(t.gates[i]) {
				return errOtherModel
			}
			t.gates[i][g.Origin] = g
			kept[i] = append(kept[i], g.Origin)
		}
	}
	if err := t.keep(kept); err != nil {
		return err
	}
	t.progress = h.progress
	if err := t.eachArray(func(x []float32) error { return binary.Read(r, binary.LittleEndian, x) }); err != nil {
		return err
	}
	return t.engine.Reload(t.view)
}
