package export

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// GGUFOptions are the options of [GGUF].
type GGUFOptions struct {
	// Dense is the type of matrices that are not stored in a quantized type of ggml: f16, bf16, or
	// empty for the one that represents all their values exactly. If neither does, empty means f16
	// if the values are in its range.
	Dense string
	// LargeInputs names the units that are written in bf16 instead of f16. llama.cpp converts the inputs
	// of an f16 matrix to f16, and the inputs of these would overflow.
	LargeInputs map[string]bool
	// Simulated writes levels that no type of ggml stores, such as sparse ones, as 16-bit numbers.
	// The file then computes what was evaluated, but is as large as a dense one.
	Simulated bool
	// Untied writes a tied head as a separate tensor.
	Untied bool
	// Split is the largest size of a file in bytes; 0: any. A model that does not fit is written as
	// several, which llama.cpp loads from the first: for model.gguf, model-00001-of-00003.gguf and
	// so on.
	Split int64
	// Name is the name of the model in the file. A model that comes from a GGUF file keeps its
	// name.
	Name string
	// Within, if above 0, is a size in bytes that Name must not push the file over: it is left out
	// then. Searches count bytes without a name, since they do not know it. If the file fits only
	// without its sampling settings, they are left out with a note.
	Within int64
	// Progress, if not nil, is called with the number of bytes written so far and the size of the
	// file; an error that it returns ends the writing.
	Progress func(done, total int64) error
}

// GGUFResult describes a file that was written.
type GGUFResult struct {
	Files        []string // paths of what was written: one file, or the parts in order
	Digests      []string // SHA-256 of each file
	Bytes        int64    // of all files
	Architecture string   // llama.cpp's name
	Tensors      []Tensor // in the order of the file
	Rounded      []string // units with weights that were rounded to 16 bits, and tensors that are no units
	Notes        []string // for the user of the file, a line each
}

// Tensor is a tensor of a file.
type Tensor struct {
	Name   string // in the file
	Unit   string // linear module, model.embed_tokens or lm_head; empty for other tensors
	Module string // name of the unit in the exported model, whose blocks are renumbered
	Level  string // of the unit
	Type   string // ggml's name
	Shape  []int  // as in Hugging Face's files, outermost dimension first
	Bytes  int64  // without padding
}

// minSplit is the smallest value of GGUFOptions.Split: names of parts have five digits.
const minSplit = 10_000

// GGUF writes a candidate of a model as a GGUF file of version 3 for llama.cpp. There must be no
// file at path. A unit whose level is in a type of ggml ([packed.GGML]) keeps its blocks. Units
// that the candidate does not name keep their type if the checkpoint is a GGUF file, and are in 16
// bits otherwise; norms and biases are float32. Dropped blocks are left out and the others
// renumbered; a model that lacks single sub-blocks is written with llama.cpp's architecture deci.
//
// In the [model.Config.GGUFLayout], tensors that do not change are copied in their order, and a
// model in several files is written to as many unless o.Split is set.
//
// If no type or architecture of llama.cpp can represent a unit, the error names the unit and the
// nearest type that loads. The format: https://github.com/ggml-org/ggml/blob/master/docs/gguf.md
func GGUF(path string, ck *model.Checkpoint, cand model.Variant, o GGUFOptions) (GGUFResult, error) {
	if err := CheckVacant(path); err != nil {
		return GGUFResult{}, err
	}
	f, err := plan(ck, cand, o)
	if err != nil {
		return GGUFResult{}, err
	}
	before := f.mainType()
	for _, t := range f.tensors {
		if t.decide != nil {
			t.kind = t.decide()
		}
	}
	if after := f.mainType(); after != before {
		f.meta.Set("general.file_type", fileTypes[after])
	}
	if o.Within > 0 && f.size() > o.Within && ck.GGUFPath() == "" { // A GGUF source keeps its keys.
		f.shorten(o.Within)
	}
	return createAll(path, f.split(o.Split), o.Progress)
}

// layOut lays out the files of a candidate, for their sizes.
func layOut(ck *model.Checkpoint, cand model.Variant, o GGUFOptions) ([]*file, error) {
	f, err := plan(ck, cand, o)
	if err != nil {
		return nil, err
	}
	return f.split(o.Split), nil
}

// create writes the file to path, where there is none.
func (f *file) create(path string, progress func(done, total int64) error) (GGUFResult, error) {
	res := GGUFResult{Bytes: f.size(), Architecture: f.arch}
	if err := durable.CheckSpace(path, res.Bytes); err != nil {
		return res, fmt.Errorf("export: %w", err)
	}
	digest := sha256.New()
	err := durable.Create(path, func(w io.Writer) (err error) {
		res.Rounded, err = f.write(hashingWriter{w, digest}, progress)
		return err
	})
	if errors.Is(err, fs.ErrExist) {
		return res, fmt.Errorf("export: %s was created while the file was being written: it was not replaced", path)
	}
	if err != nil {
		return res, fmt.Errorf("export: %w", err)
	}
	res.Files, res.Digests = []string{path}, []string{hex.EncodeToString(digest.Sum(nil))}
	for _, t := range f.tensors {
		res.Tensors = append(res.Tensors, Tensor{Name: t.name, Unit: t.unit, Module: t.module, Level: t.level, Type: t.kind.String(), Shape: t.shape, Bytes: t.bytes()})
	}
	res.Notes = f.notes(len(res.Rounded))
	return res, nil
}

// hashingWriter hashes data on a second thread while it writes the data.
type hashingWriter struct {
	w      io.Writer
	digest hash.Hash
}

func (h hashingWriter) Write(p []byte) (int, error) {
	var hashing sync.WaitGroup
	defer hashing.Wait()
	hashing.Go(func() { h.digest.Write(p) })
	return h.w.Write(p)
}

// noPictures is a note about files of models that also read pictures.
const noPictures = "The vision encoder is left out, so this file handles only text. llama.cpp loads " +
	"the encoder from a separate file, which convert_hf_to_gguf.py --mmproj writes from " +
	"the Hugging Face checkpoint; the mmproj file of any GGUF version of the model works too."

// notes returns the differences between the file and the candidate.
func (f *file) notes(rounded int) (notes []string) {
	if rounded > 0 {
		are := "tensors are"
		if rounded == 1 {
			are = "tensor is"
		}
		notes = append(notes, fmt.Sprintf("%d %s rounded to 16 bits.", rounded, are))
	}
	if n := f.config.SlidingWindow; n > 0 && slices.Contains([]string{"llama", model.GGUFDeci, "qwen2", "qwen3"}, f.arch) {
		notes = append(notes, fmt.Sprintf("Attention has a window of %d positions, which architecture %s of llama.cpp ignores: results differ beyond it.", n, f.arch))
	}
	if f.blind {
		notes = append(notes, noPictures)
	}
	return append(notes, f.warnings...)
}

// CheckVacant returns an error unless nothing is at path.
func CheckVacant(path string) error {
	_, err := os.Lstat(path)
	switch {
	case err == nil:
		return fmt.Errorf("export: %s exists already: remove it, or give another path", path)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("export: %w", err)
	}
	return nil
}

// write writes the file, and returns the units that were rounded; of what is no unit, the tensors.
func (f *file) write(w io.Writer, progress func(done, total int64) error) (rounded []string, err error) {
	out := &counter{w: bufio.NewWriterSize(w, 1<<20), total: f.size(), progress: progress}
	if _, err := out.Write(f.header()); err != nil {
		return nil, err
	}
	for _, t := range f.tensors {
		from := out.n
		lost, err := t.content.write(out, t.kind)
		if err != nil {
			return nil, err
		}
		if lost {
			rounded = append(rounded, cmp.Or(t.unit, t.name))
		}
		if got := out.n - from; got != t.bytes() {
			return nil, fmt.Errorf("export: tensor %s of type %s has %d bytes, want %d", t.name, t.kind, got, t.bytes())
		}
		if _, err := out.Write(make([]byte, gguf.Padded(t.bytes())-t.bytes())); err != nil {
			return nil, err
		}
	}
	return rounded, out.w.Flush()
}

// counter counts what is written to a file, and reports it if progress is not nil.
type counter struct {
	w        *bufio.Writer
	n, total int64
	reported int64 // bytes at the last call of progress
	progress func(done, total int64) error
}

// reportEvery is the number of bytes between two calls of progress.
const reportEvery = 8 << 20

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	if err == nil && c.progress != nil && (c.n-c.reported >= reportEvery || c.n == c.total) {
		c.reported = c.n
		err = c.progress(c.n, c.total)
	}
	return n, err
}
