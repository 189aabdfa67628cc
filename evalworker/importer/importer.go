// Package importer imports matrices that other tools have compressed into a bank, so that a search
// can use them. It reads quantized tensors from GGUF files, and safetensors files whose matrices
// are named by module and level.
//
// Package space adds the imported levels to a search, and package level names them.
package importer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Result describes an import.
type Result struct {
	Name   string `json:"name"`
	Bank   string `json:"bank"` // folder
	ID     string `json:"id"`
	Units  int    `json:"units"`  // matrices of the model that have a level
	Levels int    `json:"levels"` // of all of them
	Bytes  int64  `json:"bytes"`  // that the bank stores
}

// file is a file to import.
type file struct {
	path   string
	digest string // of all that its levels and their names depend on
	// read calls put with each matrix.
	read func(put putFunc) error
}

// putFunc takes a level of a matrix of the model.
type putFunc func(m model.Module, l level.Level, w packed.Matrix) error

// Import stores the matrices of some files as levels of the model ck, in the bank called name in a
// folder of banks. A path is a .safetensors file, a folder of these, or a GGUF file.
//
// The bank appears whole or not at all. If it is there already, it must have been made of the same
// files, and only its damage is mended. Errors are one line that names the file and the tensor.
func Import(ctx context.Context, ck *model.Checkpoint, folder, name string, paths []string, report payload.Reporter) (Result, error) {
	if _, err := level.ImportedBytes(name, "0", 1); err != nil {
		return Result{}, fmt.Errorf("--name %q: want 1 to 64 letters, digits, - and _", name)
	}
	files, err := open(ctx, ck, name, paths)
	if err != nil {
		return Result{}, err
	}
	header, err := headerOf(ck, files)
	if err != nil {
		return Result{}, err
	}
	out := Result{Name: name, Bank: filepath.Join(folder, name), ID: header.ID()}
	if _, err := os.Stat(out.Bank); err == nil {
		if b, err := bank.Open(out.Bank); err != nil || b.Header() != header {
			return Result{}, fmt.Errorf("%s exists already, with other contents: give another --name, or remove it", out.Bank)
		}
		return out, out.store(ctx, ck, out.Bank, header, files, report)
	}
	tmp, discard, err := durable.Stage(out.Bank)
	if err != nil {
		return Result{}, err
	}
	defer discard()
	staged := filepath.Join(tmp, name)
	if err := out.store(ctx, ck, staged, header, files, report); err != nil {
		return Result{}, err
	}
	return out, durable.Move(staged, out.Bank, false)
}

// open returns the files at some paths.
func open(ctx context.Context, ck *model.Checkpoint, name string, paths []string) (files []file, err error) {
	for _, path := range paths {
		some, err := filesAt(path)
		if err != nil {
			return nil, err
		}
		for _, path := range some {
			openFile := openGGUF
			if filepath.Ext(path) == safetensorsExt {
				openFile = openSafetensors
			}
			f, err := openFile(ck, name, path)
			if err := errors.Join(err, ctx.Err()); err != nil {
				return nil, err
			}
			files = append(files, f)
		}
	}
	return files, nil
}

// filesAt returns a path itself or, of a folder, its safetensors files.
func filesAt(path string) (paths []string, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, err
	}
	entries, err := hidden.ReadDir(path)
	for _, e := range entries {
		if filepath.Ext(e.Name()) == safetensorsExt {
			paths = append(paths, filepath.Join(path, e.Name()))
		}
	}
	if err == nil && paths == nil {
		err = fmt.Errorf("%s has no %s files: name GGUF files one by one, and convert others first", path, safetensorsExt)
	}
	return paths, err
}

// headerOf returns the header of the bank of some files, in whatever order they are.
func headerOf(ck *model.Checkpoint, files []file) (bank.Header, error) {
	var digests []string
	for _, f := range files {
		digests = append(digests, f.digest)
	}
	slices.Sort(digests)
	digest, err := ck.Digest()
	return bank.ImportHeader(digest, durable.Digest(fmt.Append(nil, digests))), err
}

// store puts the matrices of the files into the bank in dir, and counts them.
func (r *Result) store(ctx context.Context, ck *model.Checkpoint, dir string, h bank.Header, files []file, report payload.Reporter) (err error) {
	b, err := bank.Create(dir, h)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	from := map[string]map[level.Level]string{} // the file of each level, by unit
	for i, f := range files {
		err := f.read(func(m model.Module, l level.Level, w packed.Matrix) error {
			report(payload.Progress{Done: int64(i), Total: int64(len(files)), Unit: "files", Note: m.Name})
			if from[m.Name] == nil {
				from[m.Name] = map[level.Level]string{}
			}
			if other, twice := from[m.Name][l]; twice {
				return fmt.Errorf("%s has the level %v of %s too: import them under two names", other, l, m.Name)
			}
			from[m.Name][l] = f.path
			if err := errors.Join(ctx.Err(), resembles(ck, m, w)); err != nil {
				return err
			}
			e := bank.Entry{Level: l.String(), Weights: w}
			if n, ok := l.Number(); ok {
				e.Aliases = []int{n}
			}
			r.Units, r.Levels, r.Bytes = len(from), r.Levels+1, r.Bytes+w.Bytes()
			return b.Put(m.Name, []bank.Entry{e})
		})
		if err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
	}
	return nil
}

// leastSlope is the smallest ⟨W,Ŵ⟩/⟨Ŵ,Ŵ⟩ of a level Ŵ of a matrix W. It is about 1 after pruning
// and rounding, and about 0 for unrelated weights. Rounding reaches this limit only with errors
// that have three times the power of the weights.
const leastSlope = 0.25

// resembles returns an error unless some rows of w are a compressed form of the model's. This finds
// weights of other models, transposed matrices, and rows in another order.
func resembles(ck *model.Checkpoint, m model.Module, w model.Weights) error {
	dense, err := model.Dense(ck, m.Name)
	if err != nil {
		return err
	}
	var product, squares float64
	own := level.GridSample(dense).Data
	for i, x := range level.GridSample(w).Data {
		product += float64(float64(x) * float64(own[i]))
		squares += float64(float64(x) * float64(x))
	}
	if product < leastSlope*squares {
		return fmt.Errorf("its weights of %s do not resemble the model's: they are another model's, or in another order", m.Name)
	}
	return nil
}
