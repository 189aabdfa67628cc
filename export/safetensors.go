package export

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/safetensors"
)

// array is a tensor to be written. write writes its bytes and is called once.
type array struct {
	name  string
	dtype string // safetensors' name
	shape []int
	write func(w io.Writer) error
	file  string // if not empty, the array goes into this file and not into the model's shards
	tight bool   // Its entry in the header is not padded, so its size is not known beforehand.
}

// byFile groups arrays by their field file.
func byFile(arrays []array) map[string][]array {
	files := map[string][]array{}
	for _, a := range arrays {
		files[a.file] = append(files[a.file], a)
	}
	return files
}

// entry returns the header's entry of the array.
func (a array) entry() safetensors.Entry {
	return safetensors.Entry{Name: a.name, Type: a.dtype, Shape: a.shape}
}

// bytes returns the size of the array.
func (a array) bytes() int64 { return a.entry().Bytes() }

// shards splits arrays, in their order, into files of at most limit bytes; a larger array gets a
// file of its own.
func shards(arrays []array, limit int64) [][]array {
	var out [][]array
	var size int64
	for _, a := range arrays {
		if len(out) == 0 || size+a.bytes() > limit {
			out, size = append(out, nil), 0
		}
		last := len(out) - 1
		out[last], size = append(out[last], a), size+a.bytes()
	}
	return out
}

// writeWeights writes arrays to dir as model.safetensors or, if they exceed limit bytes, as
// model-00001-of-0000N.safetensors with an index. It calls done with the size of each array after
// writing it; an error of done ends the writing.
func writeWeights(dir, format string, arrays []array, limit int64, done func(int64) error) error {
	files := byFile(arrays)
	parts := shards(files[""], limit)
	delete(files, "")
	index := struct {
		Metadata struct {
			Total int64 `json:"total_size"`
		} `json:"metadata"`
		Map map[string]string `json:"weight_map"`
	}{Map: map[string]string{}}
	for i, part := range parts {
		name := "model.safetensors"
		if len(parts) > 1 {
			name = fmt.Sprintf("model-%05d-of-%05d.safetensors", i+1, len(parts))
		}
		files[name] = part
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		part := files[name]
		for _, a := range part {
			index.Metadata.Total += a.bytes()
			index.Map[a.name] = name
		}
		if err := writeSafetensors(filepath.Join(dir, name), format, part, done); err != nil {
			return err
		}
	}
	if len(parts) == 1 {
		return nil
	}
	data, err := json.MarshalIndent(index, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "model.safetensors.index.json"), append(data, '\n'), 0o644)
}

// headerRoom is the space in a header for the metadata. Like the space of each entry it is a
// multiple of 8 bytes, the alignment of arrays.
const headerRoom = 32

// safetensorsHeader returns the header of a file, padded with spaces to the maximum size of its
// entries, so that the size of a file is the sum of what its arrays add.
func safetensorsHeader(format string, arrays []array) []byte {
	room := headerRoom
	entries := make([]safetensors.Entry, len(arrays))
	for i, a := range arrays {
		entries[i] = a.entry()
		if !a.tight {
			room += a.room()
		}
	}
	return safetensors.Header(map[string]string{"format": format}, entries, room, 8)
}

// room returns the space for the array's entry in a header.
func (a array) room() int { return a.entry().MaxHeaderBytes() }

// storedBytes returns what arrays add to the size of their file.
func storedBytes(arrays ...array) (n int64) {
	for _, a := range arrays {
		n += int64(a.room()) + a.bytes()
	}
	return n
}

// fileBytes returns the size of a file of arrays.
func fileBytes(arrays []array) int64 { return 8 + headerRoom + storedBytes(arrays...) }

// writeSafetensors writes one file.
func writeSafetensors(path, format string, arrays []array, done func(int64) error) (err error) {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() {
		if e := f.Close(); err == nil {
			err = e
		}
	}()
	w := &counter{w: bufio.NewWriterSize(f, 1<<20)}
	if _, err := w.Write(safetensorsHeader(format, arrays)); err != nil {
		return err
	}
	for _, a := range arrays {
		from := w.n
		if err := a.write(w); err != nil {
			return err
		}
		if n := w.n - from; n != a.bytes() {
			return fmt.Errorf("tensor %s of type %s and shape %v has %d bytes", a.name, a.dtype, a.shape, n)
		}
		if err := done(a.bytes()); err != nil {
			return err
		}
	}
	return w.w.Flush()
}
