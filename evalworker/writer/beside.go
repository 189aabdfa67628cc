package writer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// CheckBeside returns an error if something that no export wrote is where the model card of the GGUF
// file at path belongs, or where its adapter belongs if it will have one.
func CheckBeside(path string, adapter bool) error {
	in := Input{Format: FormatGGUF, Out: path}
	taken := func(path string) bool {
		_, err := os.Lstat(path)
		return err == nil
	}
	switch ours := isCard(in.card()); {
	case !ours && taken(in.card()):
		return fmt.Errorf("%s, where the model card belongs, was not written by paretopress: "+
			"move it away, or give another --out", in.card())
	case !ours && adapter && taken(in.adapter()):
		return fmt.Errorf("%s, where the adapter belongs, may be yours: move it away, or give another --out", in.adapter())
	}
	return nil
}

// checkTensorTypes returns an error if the file of tensor types could not be written.
func (in Input) checkTensorTypes() error {
	if in.TensorTypes == "" {
		return nil
	}
	if slices.Contains(Beside(in.Out), filepath.Clean(in.TensorTypes)) {
		return fault.Job("writer: --tensor-types: %s is for the model's card or adapter; choose another path",
			in.TensorTypes)
	}
	if err := durable.Check(in.TensorTypes); err != nil {
		return fault.Job("writer: --tensor-types: %w; choose another path", err)
	}
	return nil
}

// checkParts returns an error if the parts of a split GGUF file may meet earlier ones. Their names
// hold their number, which is known only when they are written.
func (in Input) checkParts() error {
	if in.Format != FormatGGUF || in.Split == 0 || in.Force {
		return nil
	}
	dir, name := filepath.Split(in.Out)
	entries, _ := hidden.ReadDir(filepath.Clean(dir)) // It need not exist.
	for _, e := range entries {
		if prefix, _, _, ok := gguf.ParsePartName(e.Name()); ok && prefix == strings.TrimSuffix(name, ".gguf") {
			return fault.Job("writer: %s exists already: give another path, or --force to replace it", dir+e.Name())
		}
	}
	return nil
}

// checkFolderFiles returns an error if the files beside the weights of a checkpoint or an MLX model
// cannot be made, or if the user has a file under one of their names.
func (in Input) checkFolderFiles(ck *model.Checkpoint) error {
	if !in.IsFolder() || in.copies(ck) {
		return nil
	}
	names, err := export.FolderFiles(ck, in.Format == FormatMLX)
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	if _, err := os.Stat(in.Out); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	replaced, err := replacedIn(in.Out)
	if err != nil {
		return err
	}
	for i, name := range names {
		names[i] = filepath.FromSlash(name)
	}
	return ownFile(durable.Free(in.Out, replaced, names...))
}
