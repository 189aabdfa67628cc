package bank

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/safetensors"
)

// A shard is a safetensors file. Its metadata come first in the header and have two entries: the
// digest of the header, computed with zeros in place of the digest, and the description as JSON.
const (
	headerPrefix = `{"__metadata__":{"sha256":"`
	sumDigits    = 2 * sha256.Size
	maxHeader    = 16 << 20
	bodyAlign    = 64
)

// description is the JSON metadata of a shard.
type description struct {
	Version int           `json:"version"`
	Header  Header        `json:"bank"`
	Unit    string        `json:"unit"`
	Rows    int           `json:"rows"`
	Cols    int           `json:"cols"`
	Levels  []StoredLevel `json:"levels"` // by name, ascending
}

// StoredLevel describes a stored level of a unit.
type StoredLevel struct {
	Name    string `json:"name"`
	Form    string `json:"form"`              // format of the packed matrix
	Aliases []int  `json:"aliases,omitempty"` // integers that stand for the level in config files, ascending
	Bytes   int64  `json:"bytes"`             // size of its parts
	NNZ     int64  `json:"nnz"`               // number of stored weights
	Digest  string `json:"sha256"`            // digest of form, shape and parts
}

// shard is an open shard.
type shard struct {
	description
	path   string
	info   os.FileInfo
	parts  map[string][]packed.Part // by level
	cache  map[string]result        // results of checked levels, by level
	unmap  func() error
	length int64
}

// result is the outcome of checking a level.
type result struct {
	weights packed.Matrix
	err     error
}

// openShard maps the shard of a unit and checks its header.
func (b *Bank) openShard(unit string) (*shard, error) {
	path := b.path(unit)
	data, info, unmap, err := mapFile(path)
	if err != nil {
		return nil, fmt.Errorf("bank: %w", err)
	}
	s, err := parseShard(path, data)
	if err == nil {
		err = b.header.match(path, s.Header)
	}
	if err == nil && s.Unit != unit {
		err = corrupt(path, "it holds the unit %s", s.Unit)
	}
	if err != nil {
		unmap()
		return nil, err
	}
	s.info, s.unmap = info, unmap
	return s, nil
}

// parseShard reads the header of a shard. The parts refer to data.
func parseShard(path string, data []byte) (*shard, error) {
	if len(data) < 8 {
		return nil, corrupt(path, "%d bytes are too few for a shard", len(data))
	}
	size := binary.LittleEndian.Uint64(data)
	if size > maxHeader || size > uint64(len(data)-8) {
		return nil, corrupt(path, "header of %d bytes in a file of %d (truncated?)", size, len(data))
	}
	header := data[8 : 8+size]
	if !bytes.HasPrefix(header, []byte(headerPrefix)) || len(header) < len(headerPrefix)+sumDigits {
		return nil, corrupt(path, "not a shard of a bank")
	}
	if got, want := headerSum(header), string(header[len(headerPrefix):][:sumDigits]); got != want {
		return nil, corrupt(path, "its header has digest %s, want %s", short(got), short(want))
	}
	metadata, tensors, err := safetensors.Parse(data)
	if err != nil {
		return nil, corrupt(path, "%v", err)
	}
	s := &shard{path: path, parts: map[string][]packed.Part{}, cache: map[string]result{}, length: int64(len(data))}
	if err := json.Unmarshal([]byte(metadata["shard"]), &s.description); err != nil {
		return nil, corrupt(path, "description: %v", err)
	}
	if s.Version != version {
		return nil, fmt.Errorf("bank: %s: version %d of the format; this program reads version %d", path, s.Version, version)
	}
	if err := s.check(); err != nil {
		return nil, corrupt(path, "%v", err)
	}
	return s, s.place(tensors)
}

// check returns an error unless names are valid and in order and no two levels share an alias.
func (d *description) check() error {
	level := map[int]string{}
	for i, l := range d.Levels {
		if err := checkName("level", l.Name, levelSigns); err != nil {
			return err
		}
		if i > 0 && l.Name <= d.Levels[i-1].Name {
			return fmt.Errorf("level %s after %s", l.Name, d.Levels[i-1].Name)
		}
		for _, n := range l.Aliases {
			if other, ok := level[n]; ok {
				return fmt.Errorf("levels %s and %s have the same alias %d", other, l.Name, n)
			}
			level[n] = l.Name
		}
	}
	return nil
}

// place assigns the tensors to the levels.
func (s *shard) place(tensors []safetensors.Tensor) error {
	for _, t := range tensors {
		level, part, _ := strings.Cut(t.Name, "/")
		if s.level(level) == nil {
			return corrupt(s.path, "tensor %s belongs to no level", t.Name)
		}
		s.parts[level] = append(s.parts[level], packed.Part{Name: part, Type: t.Type, Shape: t.Shape, Data: t.Data})
	}
	return nil
}

// level returns the description of a level, or nil if the shard lacks it.
func (s *shard) level(name string) *StoredLevel {
	i, ok := slices.BinarySearchFunc(s.Levels, name, func(l StoredLevel, name string) int { return strings.Compare(l.Name, name) })
	if !ok {
		return nil
	}
	return &s.Levels[i]
}

// alias returns the level with the alias number.
func (s *shard) alias(number int) (string, bool) {
	for _, l := range s.Levels {
		if slices.Contains(l.Aliases, number) {
			return l.Name, true
		}
	}
	return "", false
}

// weights returns a level. The first call checks it.
func (s *shard) weights(l *StoredLevel) (packed.Matrix, error) {
	r, ok := s.cache[l.Name]
	if !ok {
		r.weights, r.err = s.unpack(l)
		s.cache[l.Name] = r
	}
	return r.weights, r.err
}

// unpack returns the matrix stored in the parts of a level, and checks it against the description.
func (s *shard) unpack(l *StoredLevel) (packed.Matrix, error) {
	w, err := packed.Unpack(l.Form, s.Rows, s.Cols, s.parts[l.Name])
	if err != nil {
		return nil, corrupt(s.path, "level %s: %v", l.Name, err)
	}
	if got := digest(w); got != l.Digest {
		return nil, corrupt(s.path, "level %s has digest %s, want %s", l.Name, short(got), short(l.Digest))
	}
	if w.Bytes() != l.Bytes || w.NNZ() != l.NNZ {
		return nil, corrupt(s.path, "level %s has %d bytes and %d weights, want %d and %d", l.Name, w.Bytes(), w.NNZ(), l.Bytes, l.NNZ)
	}
	return w, nil
}

// digest returns the digest of a packed matrix: form, shape and parts.
func digest(w packed.Matrix) string {
	h := sha256.New()
	rows, cols := w.Shape()
	fmt.Fprintf(h, "%s %d %d\n", w.Format(), rows, cols)
	for _, p := range w.Parts() {
		fmt.Fprintf(h, "%s %s %d\n", p.Name, p.Type, len(p.Data))
		h.Write(p.Data)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// headerSum returns the digest of a header, computed with zeros in place of the digest.
func headerSum(header []byte) string {
	h := sha256.New()
	h.Write(header[:len(headerPrefix)])
	io.WriteString(h, strings.Repeat("0", sumDigits))
	h.Write(header[len(headerPrefix)+sumDigits:])
	return hex.EncodeToString(h.Sum(nil))
}
